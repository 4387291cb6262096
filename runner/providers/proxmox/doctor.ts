import { isRecord } from '../../../src/core/base/records.ts'
import type { RunnerConfig } from '../../config.ts'
import type { Lan } from '../../lan/lan.ts'
import type { ProxmoxApi } from './api.ts'
import type { ClusterSpec, ProxmoxProvider, VirtualMachine } from '../../../src/core/spec/cluster-spec.ts'
import type { Finding } from '../../../src/core/health/finding.ts'
import { networkFindings } from './doctor/network.ts'
import { missingPrivileges, neededPrivileges } from './doctor/privileges.ts'
import { capacityFindings } from './inventory/capacity.ts'
import { proxmoxInventory } from './inventory/facts.ts'
import { proxmoxApi } from './connect.ts'
import { fallbackFindings, nodeFindings } from './doctor/nodes.ts'
import { storageFindings } from './doctor/storage.ts'
import type { Inventory } from '../../lan/provider.ts'
import { tagFindings } from './doctor/tags.ts'

/** A larger clock skew eventually breaks certificate and signature checks. */
const MAX_CLOCK_DIFFERENCE_S = 30

/** Checks that each Proxmox connection of a cluster is reachable and that its token has the required privileges. */
export async function proxmoxFindings(spec: ClusterSpec, lan: Lan, config: RunnerConfig): Promise<readonly Finding[]> {
  const findings: Finding[] = []
  for (const [name, provider] of Object.entries(spec.providers)) {
    const machines = spec.machines.filter((machine) => machine.kind === 'vm' && machine.provider === name)
    findings.push(...(await providerFindings(provider, machines as readonly VirtualMachine[], lan, config)))
  }
  // Reading the VMs would only fail again for a reason that is already reported.
  if (findings.length === 0 || spec.lifecycle === 'destroy' || findings.some(({ state }) => state === 'problem'))
    return findings
  const inventory = await proxmoxInventory(spec, lan)
  return [...findings, ...takenIdFindings(spec, inventory), ...capacityFindings(spec, inventory)]
}

async function providerFindings(
  provider: ProxmoxProvider,
  machines: readonly VirtualMachine[],
  lan: Lan,
  config: RunnerConfig,
): Promise<readonly Finding[]> {
  const about = `proxmox ${provider.connection}`
  const api = proxmoxApi(lan, provider.connection)
  const version = await api.version()
  const findings: Finding[] = [
    { about, state: 'fine', what: `Proxmox VE ${version} is reachable and has the expected certificate` },
  ]
  const nodes = [...new Set(machines.map((machine) => machine.node))]
  const membership = await nodeFindings(about, api, nodes)
  // Requests to a missing or offline node fail only after long retries.
  if (membership.some(({ state }) => state === 'problem')) return [...findings, ...membership]
  for (const [path, needed] of neededPrivileges(provider, machines)) {
    const missing = await missingPrivileges(api, path, needed)
    if (missing.length > 0)
      findings.push({
        about,
        state: 'problem',
        what: `the token lacks ${missing.join(' ')} on ${path.join(' or ')}`,
        remedy: `Grant a role with these privileges on ${path.at(-1)} to both the user and the token.`,
      })
  }
  findings.push(...(await networkFindings(about, api, provider, machines)))
  if (findings.length === 1)
    findings.push({ about, state: 'fine', what: 'the token has every privilege that this cluster needs' })
  findings.push(...membership, ...(await tagFindings(about, api, machines)))
  const connection = config.connections[provider.connection]
  if (connection?.kind === 'proxmox') findings.push(...(await fallbackFindings(about, api, connection)))
  for (const [node, here] of Map.groupBy(machines, (machine) => machine.node))
    findings.push(
      ...(await storageFindings(about, api, node, provider, here)),
      await clockFinding(about, api, node, lan),
    )
  const denied = nodes.filter((one) => !config.allow.nodes.includes(one))
  if (denied.length > 0)
    findings.push({
      about,
      state: 'warning',
      what: `${config.file} does not allow node ${denied.join(', ')}`,
      remedy: 'To allow it, add it to `allow.nodes`.',
    })
  return findings
}

/** Reports the VM IDs that belong to other VMs, including those that the token cannot see. */
function takenIdFindings(spec: ClusterSpec, inventory: Inventory): readonly Finding[] {
  return spec.machines.flatMap((machine): readonly Finding[] => {
    if (machine.kind !== 'vm') return []
    const { vm, hidden } = inventory.machineFacts(machine.name, undefined) ?? {}
    if (hidden !== true && (vm === undefined || vm.owner === 'this-cluster')) return []
    const holder = vm === undefined ? 'that the token cannot see' : "without this cluster's owner marker"
    return [
      {
        about: 'proxmox ids',
        state: 'problem',
        what: `ID ${machine.vmid} of ${machine.name} is taken by a VM ${holder}`,
        remedy: `Give ${machine.name} a free ID. If that VM is the machine, \`slipway apply ${spec.name} --dry-run\` says how to take it back.`,
      },
    ]
  })
}

async function clockFinding(about: string, api: ProxmoxApi, node: string, lan: Lan): Promise<Finding> {
  const response = await api.get(`/nodes/${node}/time`).catch(() => undefined)
  const seconds = isRecord(response) && typeof response['time'] === 'number' ? response['time'] : undefined
  if (seconds === undefined)
    return { about, state: 'not-looked-at', what: `the clock of ${node}: reading it needs Sys.Audit on /nodes/${node}` }
  const difference = Math.round(Math.abs(lan.clock.now() / 1000 - seconds))
  if (difference <= MAX_CLOCK_DIFFERENCE_S)
    return { about, state: 'fine', what: `the clock of ${node} matches the local clock` }
  return {
    about,
    state: 'warning',
    what: `the clock of ${node} differs from the local clock by ${difference} s`,
    remedy: 'Synchronize both clocks with the same NTP servers.',
  }
}
