// Takes `authorizedKeys`, `nameservers` and `searchDomain` to existing VMs.
import { listNames } from '../../base/name-list.ts'
import type { AccessSetting, VmAccessFacts } from '../../model/facts/vm-access.ts'
import { digestSpec } from '../../model/plan.ts'
import { planAwaitHost } from '../../planning/await-host.ts'
import { isMember, isRepairOnly, type PlanContext } from '../../planning/context.ts'
import type { PlanDraft } from '../../planning/draft.ts'
import type { ProxmoxProvider } from '../../spec/cluster-spec.ts'
import { isInPlace, isPartiallyCreated, type VmView } from './vm-view.ts'

interface AccessChanges {
  readonly settings: readonly AccessSetting[]
  readonly added: readonly string[]
  readonly removed: readonly string[]
}

/** The type and the base64 of a public key, without its comment. */
export function bareKey(line: string): string {
  return line.trim().split(/\s+/, 2).join(' ')
}

export function accessChanges(desired: Pick<ProxmoxProvider, AccessSetting>, observed: VmAccessFacts): AccessChanges {
  const keys = [...new Set(desired.authorizedKeys.map(bareKey))]
  const added = keys.filter((key) => key !== observed.runnerKey && !observed.keys.includes(key))
  const removed = observed.keys.filter((key) => !keys.includes(key))
  const settings = new Set(observed.unfinished)
  if (added.length + removed.length > 0) settings.add('authorizedKeys')
  if (desired.nameservers.join() !== observed.nameservers.join()) settings.add('nameservers')
  if (desired.searchDomain !== observed.searchDomain) settings.add('searchDomain')
  return { settings: [...settings], added, removed }
}

interface PendingAccess extends AccessChanges {
  /** `earlier`: the difference may predate this release, whose installation must change nothing by itself. */
  readonly waitsFor: 'earlier' | 'host' | 'api' | undefined
}

function pendingAccess(context: PlanContext, view: VmView): PendingAccess | undefined {
  if (!isInPlace(view) || view.vm.access === undefined) return undefined
  const { provider, host, skipped, vm } = view
  const changes = accessChanges(provider, view.vm.access)
  // `create-vm` corrects the DNS settings of a VM that never came up.
  if (!changes.settings.some((one) => one === 'authorizedKeys' || !isPartiallyCreated(view))) return undefined
  const { earlier } = view.vm.access
  if (earlier !== undefined && (earlier.spec === undefined || earlier.spec === digestSpec(context.spec)))
    return { ...changes, waitsFor: 'earlier' }
  // The plan starts a VM that is stopped.
  if (skipped || (vm.running && host.state === 'unknown')) return { ...changes, waitsFor: 'host' }
  return { ...changes, waitsFor: isRepairOnly(context) ? 'api' : undefined }
}

/** Comes before the host is prepared, which needs a DNS server that works. */
export function planAccess(context: PlanContext, draft: PlanDraft, view: VmView): void {
  const pending = pendingAccess(context, view)
  if (pending === undefined || pending.waitsFor !== undefined) return
  const { machine, provider, mark, target, host } = view
  const { connection, authorizedKeys, nameservers, searchDomain } = provider
  const settings = { authorizedKeys, nameservers, ...(searchDomain !== undefined && { searchDomain }) }
  if (host.state !== 'present') planAwaitHost(draft, view)
  draft.add({
    id: `set-vm-access/${machine.name}`,
    step: { kind: 'set-vm-access', connection, machine: machine.name, vmid: machine.vmid, mark, target, ...settings },
    machine: machine.name,
    impact: isMember(view) ? 'live' : 'nothing',
    summary: describeChanges(provider, pending),
  })
}

function describeChanges({ nameservers, searchDomain }: ProxmoxProvider, changes: AccessChanges): string {
  const keys = [
    ...changes.added.map((key) => `add SSH key ${keyEnd(key)}`),
    ...changes.removed.map((key) => `remove SSH key ${keyEnd(key)}`),
  ]
  const phrases = {
    authorizedKeys: keys.join(', ') || 'finish changing the SSH keys',
    nameservers: `use the DNS servers ${nameservers.join(' ')}`,
    searchDomain: searchDomain === undefined ? 'drop the search domain' : `use the search domain ${searchDomain}`,
  }
  return changes.settings.map((setting) => phrases[setting]).join(', ')
}

const keyEnd = (key: string): string => `…${key.slice(-12)}`

/** One note for each thing that there is to say, with the VMs that it concerns. */
export function accessNotes(context: PlanContext, views: readonly VmView[]): readonly string[] {
  const all = views.flatMap((view) => notesOf(context, view).map((note) => ({ note, name: view.machine.name })))
  return [...Map.groupBy(all, ({ note }) => note('')).values()].flatMap(
    (same) => same[0]?.note(listNames(same.map(({ name }) => name))) ?? [],
  )
}

function notesOf(context: PlanContext, view: VmView): readonly ((names: string) => string)[] {
  const otherKey = view.vm?.access?.otherKey
  const notes: ((names: string) => string)[] = []
  if (otherKey !== undefined && !view.provider.authorizedKeys.map(bareKey).includes(otherKey))
    notes.push(
      (names) =>
        `The SSH key ${keyEnd(otherKey)} stays on ${names}, because it may be another runner's. List it in \`authorizedKeys\`, or remove it from \`~/.ssh/authorized_keys\` and from the cloud-init settings in Proxmox`,
    )
  const pending = pendingAccess(context, view)
  if (pending === undefined) return notes
  const { waitsFor, settings, removed } = pending
  const when = {
    earlier: 'with the next change to the spec, such as a new comment on a key',
    host: 'by the next plan that can log in there',
    api: 'when the API is back',
  }
  const warning = removed.length === 0 ? '' : `. Until then, a removed SSH key still works there`
  if (waitsFor !== undefined)
    notes.push(
      (names) =>
        `${waitsFor === 'earlier' ? 'Host fixes' : 'Changes'} are pending on ${names} (${describeChanges(view.provider, pending)}). They are applied ${when[waitsFor]}${warning}`,
    )
  else if (removed.length > 0 && view.vm?.running === false)
    notes.push((names) => `A removed SSH key still works on ${names} until the run has started the VM and logged in`)
  if (waitsFor === undefined && isMember(view) && settings.some((setting) => setting !== 'authorizedKeys'))
    notes.push(
      (names) =>
        `Running pods on ${names} keep the old DNS settings, and CoreDNS keeps forwarding to the old servers. After the run, restart it with \`kubectl -n kube-system rollout restart deployment coredns\`, and likewise node-local-dns and pods that use the node's DNS`,
    )
  return notes
}
