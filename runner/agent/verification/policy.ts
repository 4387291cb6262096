import type { DiskFacts, Facts, VmFacts } from '../../../src/core/model/facts.ts'
import type { Plan } from '../../../src/core/model/plan.ts'
import { getOwn } from '../../../src/core/planner/context.ts'
import { Problem } from '../../../src/core/model/problem.ts'
import type { ClusterSpec } from '../../../src/core/spec/cluster-spec.ts'
import { IMPACTS, type PlannedStep, type Step, type StepKind } from '../../../src/core/model/step.ts'
import type { RunnerConfig } from '../../config.ts'

/** What counts against `allow.destroys`, and is let or denied by it alone. */
const DESTROYS: readonly StepKind[] = ['destroy-vm', 'reset-host']

/**
 * Holds a plan against `runner.yaml`. Deny by default: what a list does not name is refused.
 * @param facts - What the plan was made from: they say where the VMs and disks are that exist.
 * @returns every refusal, so that the file is edited once; empty when the plan may run.
 */
export function policyProblems(
  plan: Plan,
  facts: Facts,
  repository: string | undefined,
  config: RunnerConfig,
): readonly Problem[] {
  const refusals = [...clusterRefusals(plan.cluster, repository, config)]
  const { allow } = config
  for (const planned of plan.steps)
    refusals.push(...stepRefusals(planned, facts, config).map((why) => `${planned.id}: ${why}`))
  const destroyed = plan.steps.filter(({ step }) => DESTROYS.includes(step.kind)).length
  if (destroyed > allow.destroys)
    refusals.push(`it destroys ${destroyed} machines, \`allow.destroys\` is ${allow.destroys}`)
  return refusals.map((why) => denied(`this runner's policy denies the plan: ${why}`, config))
}

/**
 * Holds a cluster against `runner.yaml` before anything of it is looked at: looking means logging in on its machines.
 * @returns every refusal; empty when the runner may reach all of it.
 */
export function siteProblems(
  { name, machines }: Pick<ClusterSpec, 'name' | 'machines'>,
  repository: string,
  config: RunnerConfig,
): readonly Problem[] {
  const hosts = machines
    .filter(({ address }) => !allowedHost(address, config.allow.hosts))
    .map((machine) => `${machine.name}: ${machine.address} is not in \`allow.hosts\``)
  return [...clusterRefusals(name, repository, config), ...hosts].map((why) =>
    denied(`this runner's policy keeps it away from ${name}: ${why}`, config),
  )
}

function clusterRefusals(cluster: string, repository: string | undefined, config: RunnerConfig): readonly string[] {
  const refusals: string[] = []
  if (repository !== undefined && !config.repositories.includes(repository))
    refusals.push(`repository "${repository}" is not in \`repositories\``)
  if (!config.clusters.includes('*') && !config.clusters.includes(cluster))
    refusals.push(`cluster "${cluster}" is not in \`clusters\``)
  return refusals
}

function denied(what: string, { file }: RunnerConfig): Problem {
  return new Problem({
    code: 'runner.denied',
    what,
    where: file,
    remedy: `If this is meant, allow it in ${file} on the runner.`,
    retry: 'later',
  })
}

function stepRefusals(
  { step, impact }: PlannedStep,
  facts: Facts,
  { allow, connections }: RunnerConfig,
): readonly string[] {
  const refusals: string[] = []
  if (allow.steps !== 'all' && !allow.steps.includes(step.kind))
    refusals.push(`steps of kind ${step.kind} are not in \`allow.steps\``)
  if (IMPACTS.indexOf(impact) > IMPACTS.indexOf(allow.impact) && !DESTROYS.includes(step.kind))
    refusals.push(`its impact is ${impact}, \`allow.impact\` is ${allow.impact}`)
  const need = (value: string | undefined, list: readonly string[], name: string): void => {
    if (value !== undefined && !list.includes(value)) refusals.push(`${value} is not in \`allow.${name}\``)
  }
  if ('connection' in step) {
    const kind = step.kind === 'join-tailnet' ? 'tailnet' : 'proxmox'
    const known = Object.hasOwn(connections, step.connection) ? connections[step.connection] : undefined
    if (known?.kind !== kind) refusals.push(`there is no connection "${step.connection}" of kind ${kind}`)
  }
  if ('vmid' in step && step.vmid !== undefined && !isListed(step.vmid, allow.vmids))
    refusals.push(`VM id ${step.vmid} is not in \`allow.vmids\``)
  if ('node' in step && (step.kind === 'create-vm' || step.kind === 'fetch-image'))
    need(step.node, allow.nodes, 'nodes')
  if (step.kind === 'fetch-image') need(step.storage, allow.storages, 'storages')
  const vm = existingVm(step, facts)
  need(vm?.node, allow.nodes, 'nodes')
  for (const storage of changedStorages(step, vm?.disks ?? [])) need(storage, allow.storages, 'storages')
  if (step.kind === 'create-vm') {
    need(step.storage, allow.storages, 'storages')
    if (step.source.kind === 'image') need(step.source.storage, allow.storages, 'storages')
    else if (!isListed(step.source.vmid, allow.templates))
      refusals.push(`template ${step.source.vmid} is not in \`allow.templates\``)
    need(step.bridge, allow.bridges, 'bridges')
    if (step.vlan !== undefined && !allow.vlans.includes(step.vlan))
      refusals.push(`VLAN ${step.vlan} is not in \`allow.vlans\``)
    need(step.pool, allow.pools, 'pools')
    if (!allowedHost(step.address.split('/')[0] ?? '', allow.hosts))
      refusals.push(`${step.address} is not in \`allow.hosts\``)
  }
  const address = addressOf(step)
  if (address !== undefined && !allowedHost(address, allow.hosts)) refusals.push(`${address} is not in \`allow.hosts\``)
  return [...new Set(refusals)]
}

/** The VM that a step changes, where it was seen: somebody may have moved it since it was made. */
function existingVm(step: Step, { machines, strays }: Facts): Pick<VmFacts, 'node' | 'disks'> | undefined {
  if (!('vmid' in step && 'machine' in step)) return undefined
  const stray = strays.find(({ connection, vmid }) => connection === step.connection && vmid === step.vmid)
  const vm = getOwn(machines, step.machine)?.vm
  return stray ?? (vm?.vmid === step.vmid ? vm : undefined)
}

/** Storages on which a step adds, enlarges or deletes disks of a VM that has these. */
function changedStorages(step: Step, disks: readonly DiskFacts[]): readonly string[] {
  // A device of the node that is handed through by its path lies on none.
  const storageOf = ({ volume }: DiskFacts): string | readonly [] => /^([^/:]+):/.exec(volume)?.[1] ?? []
  if (step.kind === 'destroy-vm') return disks.flatMap(storageOf)
  if (step.kind === 'resize-vm')
    return disks
      .slice(0, 1)
      .filter(({ sizeGiB }) => sizeGiB < step.diskGiB)
      .flatMap(storageOf)
  if (step.kind !== 'attach-disks') return []
  return step.disks.flatMap(({ purpose, storage }) => {
    const present = disks.find((disk) => disk.purpose === purpose)
    return present === undefined ? storage : storageOf(present)
  })
}

function addressOf(step: Step): string | undefined {
  return 'target' in step ? step.target?.address : undefined
}

/** @param ranges - `400-449` or a single id. */
function isListed(id: number, ranges: readonly string[]): boolean {
  return ranges.some((range) => {
    const [from, to = from] = range.split('-').map(Number)
    return from !== undefined && to !== undefined && id >= from && id <= to
  })
}

/** Whether an IPv4 address or name is listed itself or lies in a listed CIDR. */
export function allowedHost(host: string, list: readonly string[]): boolean {
  return list.some((entry) => {
    const [network, bits] = entry.split('/')
    if (bits === undefined) return entry === host
    const [a, b] = [ipv4(host), ipv4(network ?? '')]
    const length = Number(bits)
    if (a === undefined || b === undefined || !(length >= 0 && length <= 32)) return false
    const mask = length === 0 ? 0 : (0xffffffff << (32 - length)) >>> 0
    return (a & mask) >>> 0 === (b & mask) >>> 0
  })
}

function ipv4(text: string): number | undefined {
  const parts = text.split('.')
  if (parts.length !== 4 || !parts.every((part) => /^\d{1,3}$/.test(part) && Number(part) <= 255)) return undefined
  return parts.reduce((value, part) => value * 256 + Number(part), 0)
}
