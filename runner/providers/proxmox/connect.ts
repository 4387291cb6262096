import type { Lan } from '../../lan/lan.ts'
import type { Connector } from '../../lan/connector.ts'
import type { ProxmoxApi } from './api.ts'
import { proxmoxClient } from './client.ts'

const connector: Connector<ProxmoxApi> = {
  kind: 'proxmox',
  open: (name, connection, dial, clock) =>
    connection.kind === 'proxmox' ? proxmoxClient(name, connection, dial, clock) : undefined,
}

/**
 * The API client for a Proxmox connection in `runner.yaml`.
 * @throws Problem `runner.no-connection`
 */
export function proxmoxApi(lan: Lan, connection: string): ProxmoxApi {
  return lan.providerClient(connector, connection)
}
