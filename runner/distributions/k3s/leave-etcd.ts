import { Problem } from '../../../src/core/base/problem.ts'
import { pending, waitFor } from '../../clients/wait-for.ts'
import type { ActionContext } from '../../executor/action.ts'
import type { Lan } from '../../lan/lan.ts'
import { K3S_REMOVE_MEMBER_ANNOTATION } from '../../cluster/node-mark.ts'
import { k3sServers, assertRemainingServersHealthy } from './etcd-quorum.ts'

/** K3s sets this annotation to the member's name once it has removed the member. */
const REMOVED = 'etcd.k3s.cattle.io/removed-node-name'
/** K3s's controller reacts to every Node change, but etcd needs a moment. */
const REMOVED_WITHIN_MS = 2 * 60_000

/**
 * Removes a server's etcd member while the server still runs, so that a two-member cluster keeps quorum.
 * @throws Problem `etcd.quorum`, `etcd.last-member`, `etcd.member-remove`.
 * @see https://github.com/k3s-io/k3s/blob/master/pkg/etcd/member_controller.go
 */
export async function leaveK3sEtcd(name: string, lan: Lan, context: ActionContext): Promise<void> {
  const servers = await assertRemainingServersHealthy(lan, context, name)
  if (servers.length === 0)
    throw new Problem({
      code: 'etcd.last-member',
      what: `cannot remove ${name}: it is the only server`,
      remedy: 'Add another server first, or set `lifecycle: destroy`.',
      retry: 'never',
    })
  await waitFor(lan.clock, { ...context, withinMs: REMOVED_WITHIN_MS }, async () => {
    if (await requestRemoval(name, lan)) return undefined
    return pending(`removing etcd member ${name}`, {
      code: 'etcd.member-remove',
      what: `K3s did not remove etcd member ${name}`,
      where: name,
      remedy: `Check \`journalctl -u k3s\` on another server and the annotations of node ${name}.`,
      next: 'apply',
    })
  })
}

/**
 * Returns true once the member is removed. A server exits when it is, so the API fails until the others have elected an
 * etcd leader and taken over the endpoint.
 */
async function requestRemoval(name: string, lan: Lan): Promise<boolean> {
  const kube = await lan.kube()
  const ref = { apiVersion: 'v1', kind: 'Node', name }
  try {
    const annotations = (await kube.get(ref))?.metadata.annotations
    // K3s also removes the member when the Node is deleted.
    if (annotations === undefined || (annotations[REMOVED] ?? '') !== '') return true
    if (annotations[K3S_REMOVE_MEMBER_ANNOTATION] !== 'true')
      await kube.patch(ref, { metadata: { annotations: { [K3S_REMOVE_MEMBER_ANNOTATION]: 'true' } } })
  } catch (error) {
    if (!(error instanceof Problem) || error.retry !== 'now') throw error
  }
  return false
}

/** True if the cluster still lists a server with this name. */
export async function isK3sServer(name: string, lan: Lan, context: ActionContext): Promise<boolean> {
  return (await k3sServers(lan, context)).some((server) => server.name === name)
}

/**
 * A running server rejoins etcd as soon as its member is removed, so only a `remove-node` step, which stops it, may do that.
 * @throws Problem `k3s.server-stays`
 */
export async function assertNotServer(machine: string, lan: Lan, context: ActionContext): Promise<void> {
  if (!(await isK3sServer(machine, lan, context))) return
  throw new Problem({
    code: 'k3s.server-stays',
    what: `cannot destroy ${machine}: it is still a K3s server and etcd member`,
    where: machine,
    remedy: 'It must leave etcd first, which a new plan includes.',
    next: 'plan',
    retry: 'later',
  })
}
