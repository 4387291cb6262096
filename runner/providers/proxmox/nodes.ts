import * as z from 'zod'
import type { ProxmoxApi } from './api.ts'

const flag = z.coerce.number().default(1).transform(Boolean)

/** The memory figures are absent without Sys.Audit on the node. */
const Nodes = z.array(
  z.object({
    node: z.string(),
    status: z.string(),
    maxmem: z.number().default(0),
    mem: z.number().default(0),
    maxcpu: z.number().optional(),
  }),
)
const NodeStorage = z.object({
  storage: z.string(),
  content: z.string().transform((list) => list.split(',').filter((type) => type !== '' && type !== 'none')),
  enabled: flag,
  active: flag,
  avail: z.number().default(0),
})
export type NodeStorage = z.output<typeof NodeStorage>

/** Every node of the Proxmox cluster, whatever the token's privileges. */
export async function readNodes(api: ProxmoxApi): Promise<z.output<typeof Nodes>> {
  return Nodes.parse(await api.get('/nodes'))
}

/** The storages that the token can see, including disabled ones. */
export async function readStorages(api: ProxmoxApi, node: string): Promise<readonly NodeStorage[]> {
  return z.array(NodeStorage).parse(await api.get(`/nodes/${node}/storage`))
}
