import type { DiskFacts, Facts, VmFacts } from '../../../src/core/model/facts.ts'
import type { Step } from '../../../src/core/model/step.ts'
import { getOwn } from '../../../src/core/planner/context.ts'
import type { RunnerConfig } from '../../config.ts'

/** Checks the VM IDs, nodes, storages, templates, networks and pools that a step uses against `runner.yaml`. */
export function allowListViolations(step: Step, facts: Facts, allow: RunnerConfig['allow']): readonly string[] {
  const violations: string[] = []
  const check = (value: string | undefined, list: readonly string[], name: string): void => {
    if (value !== undefined && !list.includes(value)) violations.push(`${value} is not in \`allow.${name}\``)
  }
  if ('vmid' in step && step.vmid !== undefined && !isListed(step.vmid, allow.vmids))
    violations.push(`VM id ${step.vmid} is not in \`allow.vmids\``)
  if ('node' in step && (step.kind === 'create-vm' || step.kind === 'fetch-image'))
    check(step.node, allow.nodes, 'nodes')
  if (step.kind === 'fetch-image') check(step.storage, allow.storages, 'storages')
  const vm = existingVm(step, facts)
  check(vm?.node, allow.nodes, 'nodes')
  for (const storage of changedStorages(step, vm?.disks ?? [])) check(storage, allow.storages, 'storages')
  if (step.kind === 'create-vm') {
    check(step.storage, allow.storages, 'storages')
    if (step.source.kind === 'image') check(step.source.storage, allow.storages, 'storages')
    else if (!isListed(step.source.vmid, allow.templates))
      violations.push(`template ${step.source.vmid} is not in \`allow.templates\``)
    check(step.bridge, allow.bridges, 'bridges')
    if (step.vlan !== undefined && !allow.vlans.includes(step.vlan))
      violations.push(`VLAN ${step.vlan} is not in \`allow.vlans\``)
    check(step.pool, allow.pools, 'pools')
  }
  return violations
}

/** The VM that a step changes, at its observed location. A user may have migrated it since its creation. */
function existingVm(step: Step, { machines, strays }: Facts): Pick<VmFacts, 'node' | 'disks'> | undefined {
  if (!('vmid' in step && 'machine' in step)) return undefined
  const stray = strays.find(({ connection, vmid }) => connection === step.connection && vmid === step.vmid)
  const vm = getOwn(machines, step.machine)?.vm
  return stray ?? (vm?.vmid === step.vmid ? vm : undefined)
}

/** The storages on which a step adds, grows or deletes disks, given the VM's current disks. */
function changedStorages(step: Step, disks: readonly DiskFacts[]): readonly string[] {
  // A device that is passed through by path is on no storage.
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

/** @param ranges - `400-449` or a single id. */
function isListed(id: number, ranges: readonly string[]): boolean {
  return ranges.some((range) => {
    const [from, to = from] = range.split('-').map(Number)
    return from !== undefined && to !== undefined && id >= from && id <= to
  })
}
