import { isRecord } from '../../../../src/core/base/records.ts'
import type { ProxmoxApi } from '../api.ts'
import type { Finding } from '../../../../src/core/health/finding.ts'
import type { ProxmoxProvider, VirtualMachine } from '../../../../src/core/spec/cluster-spec.ts'
import { missingPrivileges } from './privileges.ts'

/** A network that the token must be allowed to attach a VM to. */
interface Attachment {
  readonly node: string
  readonly bridge: string
  readonly vlan: string | undefined
  /** What the bridge is for, as the finding names it. */
  readonly usedBy: string
}

/** Checks `SDN.Use` for the provider's bridge with each node and VLAN, and for the template's bridges, which a clone needs too. */
export async function networkFindings(
  about: string,
  api: ProxmoxApi,
  provider: ProxmoxProvider,
  machines: readonly VirtualMachine[],
): Promise<readonly Finding[]> {
  const { bridge } = provider
  const networks = new Map(machines.map(({ node, vlan = provider.vlan }) => [`${node}/${vlan}`, { node, vlan }]))
  const attachments = [
    ...[...networks.values()].map(({ node, vlan }) => ({
      node,
      bridge,
      vlan: vlan?.toString(),
      usedBy: `the VMs on ${node}`,
    })),
    ...(await templateAttachments(api, provider)),
  ]
  const findings: Finding[] = []
  for (const attachment of attachments) findings.push(...(await check(about, api, attachment)))
  return findings
}

async function templateAttachments(api: ProxmoxApi, { template }: ProxmoxProvider): Promise<readonly Attachment[]> {
  const vm = template === undefined ? undefined : await api.findVm(template)
  if (vm === undefined) return []
  return Object.entries(vm.config).flatMap(([key, value]) => {
    const bridge = /(?:^|,)bridge=([^,]+)/.exec(String(value))?.[1]
    if (!/^net\d+$/.test(key) || bridge === undefined) return []
    const vlan = /(?:^|,)tag=(\d+)/.exec(String(value))?.[1]
    return [{ node: vm.node, bridge, vlan, usedBy: `${key} of template ${vm.vmid}` }]
  })
}

/**
 * An ordinary bridge is in the zone `localnetwork`, and a VNet in its own. `SDN.Use` does not let a token read a VNet's zone,
 * so every zone that its ACLs name is tried.
 * @see check_vnet_access in PVE/GuestHelpers.pm
 */
async function check(about: string, api: ProxmoxApi, attachment: Attachment): Promise<readonly Finding[]> {
  const { node, bridge, vlan, usedBy } = attachment
  const pathIn = (zone: string): string => `/sdn/zones/${zone}/${bridge}${vlan === undefined ? '' : `/${vlan}`}`
  const type = await interfaceType(api, node, bridge)
  // The placeholder zone matches an ACL on `/sdn/zones` or above.
  const zones = type === 'vnet' ? ['ZONE', ...(await sdnZones(api))] : ['localnetwork']
  if ((await missingPrivileges(api, zones.map(pathIn), ['SDN.Use'])).length > 0)
    return [
      {
        about,
        state: 'problem',
        what: `the token lacks SDN.Use on "${bridge}", which is needed for ${usedBy}`,
        remedy: `Grant it on ${pathIn('localnetwork')} for a bridge, or on ${pathIn('ZONE')} for an SDN VNet.`,
      },
    ]
  if (type !== undefined) return []
  // Only a warning: Proxmox does not list bridges that are defined outside /etc/network/interfaces.
  return [
    {
      about,
      state: 'warning',
      what: `${node} does not list "${bridge}", which is needed for ${usedBy}`,
      remedy: `Check that the bridge exists on ${node}. If it is an SDN VNet, grant SDN.Use on ${pathIn('ZONE')}.`,
    },
  ]
}

/** A node lists only the bridges and VNets that the token has access to. */
async function interfaceType(api: ProxmoxApi, node: string, bridge: string): Promise<unknown> {
  const rows = await api.get(`/nodes/${node}/network?type=any_bridge`)
  const found: unknown = Array.isArray(rows) ? rows.find((row) => isRecord(row) && row['iface'] === bridge) : undefined
  return isRecord(found) ? found['type'] : undefined
}

async function sdnZones(api: ProxmoxApi): Promise<readonly string[]> {
  const permissions = await api.get('/access/permissions')
  const paths = isRecord(permissions) ? Object.keys(permissions) : []
  const zones = paths.flatMap((path) => /^\/sdn\/zones\/([^/]+)/.exec(path)?.[1] ?? [])
  return [...new Set(zones)].filter((zone) => zone !== 'localnetwork')
}
