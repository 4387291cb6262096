import type { VmFacts } from '../../../src/core/model/facts.ts'
import { Problem } from '../../../src/core/base/problem.ts'
import { tagChanges } from '../../../src/core/providers/proxmox/tags.ts'
import { monotonicNow } from '../../../src/ports/clock.ts'
import type { Lan } from '../../lan/lan.ts'
import type { Action } from '../../executor/action.ts'
import type { ProxmoxVm } from './api.ts'
import { ProxmoxApiError } from './client.ts'
import { proxmoxApi } from './connect.ts'
import { existingVm, missingVm, ownedVm, vmPath } from './owned-vm.ts'

const TIMEOUT_MS = 5 * 60_000
/** Starts the line in a VM's notes that lists the tags that Slipway added from the spec. */
const RECORD = 'slipway-tags='
const MAX_TAGS = 500

/** A VM's tags as Proxmox stores them. It returns a single numeric tag as a number. */
export function tagList({ config: { tags } }: ProxmoxVm): readonly string[] {
  return typeof tags === 'string' || typeof tags === 'number'
    ? String(tags)
        .split(/[;, ]+/)
        .filter((tag) => tag !== '')
    : []
}

export function tagFacts(vm: ProxmoxVm): NonNullable<VmFacts['tags']> {
  const valid = (tags: readonly string[]) =>
    tags
      .map((tag) => tag.toLowerCase())
      .filter((tag) => /^[\w+.-]{1,128}$/.test(tag))
      .slice(0, MAX_TAGS)
  const record = vm.description.split('\n').find(isRecordLine)?.trim() ?? RECORD
  return { present: valid(tagList(vm)), managed: valid(record.slice(RECORD.length).split(';')) }
}

export function isRecordLine(line: string): boolean {
  return line.trim().startsWith(RECORD)
}

export const tagVm: Action<'tag-vm', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan) {
    const vm = await ownedVm(proxmoxApi(lan, step.connection), step)
    if (vm === undefined) throw missingVm(step)
    const { add, remove } = tagChanges(step.tags, tagFacts(vm))
    return add.length + remove.length === 0 ? 'done' : 'needed'
  },
  async apply(step, lan, context) {
    const api = proxmoxApi(lan, step.connection)
    const vm = await existingVm(api, step, lan.clock, context)
    const observed = tagFacts(vm)
    const { add, remove } = tagChanges(step.tags, observed)
    const managed = step.tags.filter((tag) => add.includes(tag) || observed.managed.includes(tag))
    const notes = vm.description.split('\n').filter((line) => !isRecordLine(line))
    // One request changes the tags and their record. With the digest, it fails if a user edited the VM meanwhile.
    const config = {
      tags: [...tagList(vm).filter((tag) => !remove.includes(tag.toLowerCase())), ...add].join(';'),
      description: [...notes, ...(managed.length === 0 ? [] : [`${RECORD}${managed.join(';')}`])].join('\n'),
      digest: vm.config['digest'],
    }
    const options = { timeoutMs: context.deadline - monotonicNow(lan.clock), signal: context.signal }
    try {
      // PUT is synchronous, so a denial arrives as a 403 and not as a failed task.
      await api.change('PUT', `${vmPath(vm)}/config`, config, options)
    } catch (error) {
      if (!(error instanceof ProxmoxApiError) || error.status !== 403) throw error
      // Proxmox may have saved the new record as a pending change before it denied the tags.
      await api.change('PUT', `${vmPath(vm)}/config`, { revert: 'description' }, options).catch(() => undefined)
      throw new Problem({
        code: 'proxmox.tag-denied',
        what: `the token may not change the tags of VM ${step.vmid}: ${error.what}`,
        where: step.machine,
        remedy: 'Allow the tags under Datacenter → Options → User Tag Access, or change `tags` in the spec.',
        retry: 'later',
      })
    }
  },
}
