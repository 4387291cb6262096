import * as z from 'zod'
import { Problem } from '../../../src/core/base/problem.ts'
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
export type ProxmoxNode = z.output<typeof Nodes>[number]
const NodeStorage = z.object({
  storage: z.string(),
  content: z.string().transform((list) => list.split(',').filter((type) => type !== '' && type !== 'none')),
  enabled: flag,
  active: flag,
  avail: z.number().default(0),
})
export type NodeStorage = z.output<typeof NodeStorage>

/** Every node of the Proxmox cluster, whatever the token's privileges. */
export async function readNodes(api: ProxmoxApi): Promise<readonly ProxmoxNode[]> {
  return Nodes.parse(await api.get('/nodes'))
}

/** Sorted names. A node whose status is `unknown` is a member, and only its pvestatd is silent. */
export function offlineNodes(nodes: readonly ProxmoxNode[]): readonly string[] {
  return nodes.flatMap(({ node, status }) => (status === 'offline' ? [node] : [])).toSorted()
}

/** The storages that the token can see, including disabled ones. */
export async function readStorages(api: ProxmoxApi, node: string): Promise<readonly NodeStorage[]> {
  return z.array(NodeStorage).parse(await api.get(`/nodes/${node}/storage`))
}

/** For a request that the token may lack the privilege for. The client has already repeated it if it failed in passing. */
export async function ifReadable<T>(request: Promise<T>): Promise<T | undefined> {
  try {
    return await request
  } catch (error) {
    if (error instanceof Problem) return undefined
    throw error
  }
}
