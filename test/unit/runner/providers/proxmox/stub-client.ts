import type { Lan } from '../../../../../runner/lan/lan.ts'
import type { Connector } from '../../../../../runner/lan/connector.ts'
import type { ProxmoxApi } from '../../../../../runner/providers/proxmox/api.ts'

/** A `Lan.providerClient` that returns `api` for every connection. */
export function stubClient(api: ProxmoxApi): Lan['providerClient'] {
  return <Client>(_connector: Connector<Client>) => api as Client
}
