import type { RunnerConfig } from '../../config.ts'
import type { Lan } from '../../lan/lan.ts'
import type { ProxmoxApi } from './api.ts'
import { isRecord } from '../../../src/core/model/conditions.ts'
import type { ClusterSpec, ProxmoxProvider, VirtualMachine } from '../../../src/core/spec/cluster-spec.ts'
import type { Finding } from '../../../src/core/model/finding.ts'
import { networkFindings } from './doctor/network.ts'
import { missingPrivileges, neededPrivileges } from './doctor/privileges.ts'
import { capacityFindings } from './capacity.ts'
import { proxmoxInventory } from './facts.ts'
import { proxmoxApi } from './connect.ts'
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
  return [...findings, ...capacityFindings(spec, await proxmoxInventory(spec, lan))]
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
  const nodes = [...new Set(machines.map((machine) => machine.node))]
  findings.push(...(await networkFindings(about, api, provider, machines)))
  if (findings.length === 1)
    findings.push({ about, state: 'fine', what: 'the token has every privilege that this cluster needs' })
  findings.push(...(await tagFindings(about, api, machines)))
  findings.push(await imageStorage(about, api, provider))
  for (const node of nodes) findings.push(await clockFinding(about, api, node, lan))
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

async function imageStorage(about: string, api: ProxmoxApi, provider: ProxmoxProvider): Promise<Finding> {
  const { imageStorage: storage, storage: disks } = provider
  const content = await api.storageContent(disks)
  if (content.length > 0 && !content.includes('images'))
    return {
      about,
      state: 'problem',
      what: `storage "${disks}" does not allow VM disks`,
      remedy: `Run as root on a node: pvesm set ${disks} --content ${[...content, 'images'].join(',')}`,
    }
  if (provider.template !== undefined) return { about, state: 'fine', what: `storage "${disks}" allows VM disks` }
  const images = await api.storageContent(storage)
  if (images.includes('import'))
    return { about, state: 'fine', what: `storages "${disks}" and "${storage}" allow VM disks and imported images` }
  return {
    about,
    state: 'problem',
    what:
      images.length === 0
        ? `storage "${storage}" does not exist, or the token cannot see it`
        : `storage "${storage}" does not allow the content type "import"`,
    remedy: `Run as root on a node: pvesm set ${storage} --content ${[...images, 'import'].join(',')}`,
  }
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
