import { unescape } from 'node:querystring'
import type { AccessSetting, VmAccessFacts } from '../../../src/core/model/facts/vm-access.ts'
import type { Step } from '../../../src/core/model/step.ts'
import { accessChanges, bareKey } from '../../../src/core/providers/proxmox/access.ts'
import type { ProxmoxProvider } from '../../../src/core/spec/cluster-spec.ts'
import { CLOUD_INIT_SETTINGS } from '../../../templates/machines/common/cloud-init.ts'
import { POD_RESOLV_CONF } from '../../../templates/machines/common/pod-dns.ts'
import type { Action } from '../../executor/action.ts'
import { runScript } from '../../host/run-script.ts'
import { shellScript } from '../../host/shell-script.ts'
import type { Lan } from '../../lan/lan.ts'
import type { ProxmoxVm } from './api.ts'
import { proxmoxApi } from './connect.ts'
import { existingVm, missingVm, ownedVm, vmPath } from './owned-vm.ts'
import { taskOptions } from './running-tasks.ts'

const SET_ACCESS = shellScript('providers/proxmox/scripts/set-access.sh')
/** Allows for waiting until a backup has unlocked the VM. */
const TIMEOUT_MS = 15 * 60_000
const SCRIPT_TIMEOUT_MS = 2 * 60_000
const MAX_ENTRIES = 100
/** What a spec can list. Any other line, such as one with options, is the user's. */
const KEY = /^(?:ssh|ecdsa|sk)-[\w@.-]{1,60} [A-Za-z0-9+/=]{1,2000}$/

const text = ({ config }: ProxmoxVm, key: string): string => (typeof config[key] === 'string' ? config[key] : '')
const keyLines = (vm: ProxmoxVm): readonly string[] => unescape(text(vm, 'sshkeys')).match(/\S.*/g) ?? []

/** `undefined` for a clone that still has its template's settings. */
export async function accessFacts(machine: string, vm: ProxmoxVm, lan: Lan): Promise<VmAccessFacts | undefined> {
  const listed = lan.spec.machines.find(({ name }) => name === machine)
  const provider = listed?.kind === 'vm' ? lan.spec.providers[listed.provider] : undefined
  const runnerKey = bareKey((await lan.keys.site()).publicKey)
  const present = keyLines(vm)
    .map(bareKey)
    .filter((key) => KEY.test(key))
  if (provider === undefined || (!present.includes(runnerKey) && lan.keys.hostKey(machine) === undefined))
    return undefined
  const record = lan.keys.vmAccess(machine)
  const { keys: known = provider.authorizedKeys.map(bareKey), unfinished = [] } = record ?? {}
  // The runner that creates a VM lists its own key last.
  const otherKey = present.slice(-1).find((key) => key !== runnerKey && !known.includes(key))
  const keys = new Set([...present, ...(unfinished.includes('authorizedKeys') ? known : [])])
  const searchDomain = text(vm, 'searchdomain').slice(0, 253)
  const isInherited = provider.template !== undefined && (provider.searchDomain ?? record?.searchDomain) === undefined
  const spec = lan.keys.baselineSpec()
  return {
    keys: [...keys].filter((key) => key !== runnerKey && key !== otherKey).slice(0, MAX_ENTRIES),
    runnerKey,
    ...(otherKey !== undefined && { otherKey }),
    nameservers: (text(vm, 'nameserver').match(/[\da-f.:]{2,45}/gi) ?? []).slice(0, MAX_ENTRIES),
    ...(searchDomain !== '' && !isInherited && { searchDomain }),
    ...(unfinished.length > 0 && { unfinished }),
    ...(record === undefined && { earlier: spec === undefined ? {} : { spec } }),
  }
}

/**
 * Records the settings that a VM has or is getting.
 * @param unfinished - The settings that the guest may not have yet.
 */
export function recordAccess(
  { machine, authorizedKeys, searchDomain }: Pick<ProxmoxProvider, AccessSetting> & { readonly machine: string },
  lan: Lan,
  unfinished: readonly AccessSetting[] = [],
  removedKeys: readonly string[] = [],
): void {
  lan.keys.recordVmAccess(machine, { keys: [...authorizedKeys.map(bareKey), ...removedKeys], searchDomain, unfinished })
}

async function compare(step: Step<'set-vm-access'>, vm: ProxmoxVm | undefined, lan: Lan) {
  const observed = vm && (await accessFacts(step.machine, vm, lan))
  if (observed === undefined) throw missingVm(step)
  return { observed, ...accessChanges(step, observed) }
}

export const setVmAccess: Action<'set-vm-access', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan) {
    const { settings } = await compare(step, await ownedVm(proxmoxApi(lan, step.connection), step), lan)
    return settings.length === 0 ? 'done' : 'needed'
  },
  async apply(step, lan, context) {
    const api = proxmoxApi(lan, step.connection)
    const vm = await existingVm(api, step, lan.clock, context)
    const { observed, settings, removed } = await compare(step, vm, lan)
    const keys = [...new Set(step.authorizedKeys.map(bareKey))].filter((key) => key !== observed.runnerKey)
    // First, so that the next plan finishes or undoes an interrupted change, even if the spec was reverted.
    recordAccess(step, lan, settings, removed)
    await runScript(lan, step.target, SET_ACCESS, {
      timeoutMs: SCRIPT_TIMEOUT_MS,
      signal: context.signal,
      mark: step.mark,
      parameters: {
        MODE: 'apply',
        SETTINGS: settings.join(' '),
        LOGIN: step.target.user,
        ADDRESS: step.target.address,
        RUNNER_KEY: observed.runnerKey,
        KEYS: keys.join('\n'),
        REMOVED_KEYS: removed.join('\n'),
        NAMESERVERS: step.nameservers.join(' '),
        OLD_NAMESERVERS: observed.nameservers.join(' '),
        SEARCH: step.searchDomain ?? '',
        OLD_SEARCH: observed.searchDomain ?? '',
        POD_RESOLV_CONF,
        CLOUD_INIT_FILE: CLOUD_INIT_SETTINGS.path,
        CLOUD_INIT: CLOUD_INIT_SETTINGS.content,
      },
      lastLine: /^settled apply$/m,
      failure: {
        operation: `changing the SSH keys or DNS settings of ${step.machine}`,
        code: 'host.access',
        remedy: 'Fix the reported error on the machine. Until then, a removed key may still work.',
        next: 'apply',
      },
    })
    const kept = keyLines(vm).filter((line) => ![...keys, ...removed].includes(bareKey(line)))
    const search = step.searchDomain === undefined ? { delete: 'searchdomain' } : { searchdomain: step.searchDomain }
    const config = {
      ...(settings.includes('authorizedKeys') && { sshkeys: encodeURIComponent([...keys, ...kept].join('\n')) }),
      ...(settings.includes('nameservers') && { nameserver: step.nameservers.join(' ') }),
      ...(settings.includes('searchDomain') && search),
      digest: vm.config['digest'],
    }
    await api.change('PUT', `${vmPath(vm)}/config`, config, taskOptions(lan, context))
    // cloud-init reads the drive again after an upgrade of Python, and a reboot from within the guest keeps the old one.
    await api.change('PUT', `${vmPath(vm)}/cloudinit`, {}, taskOptions(lan, context))
    recordAccess(step, lan)
  },
}
