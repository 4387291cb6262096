import { Problem } from '../../../src/core/model/problem.ts'
import type { ActionContext } from '../../executor/action.ts'
import type { Lan } from '../../clients/lan.ts'
import { LEAVES_K3S_ETCD } from '../../cluster/node-mark.ts'
import { k3sServers, assertRemainingServersHealthy } from './etcd-quorum.ts'

/** K3s says so when that is done, with the member's name. */
const REMOVED = 'etcd.k3s.cattle.io/removed-node-name'
/** The controller looks at every change of a Node; etcd itself takes a moment. */
const REMOVED_WITHIN_MS = 2 * 60_000
const LOOK_AGAIN_MS = 2_000

/**
 * Has etcd let go of a server's member while the server still runs, so that of two members none is missing meanwhile.
 * @throws Problem `etcd.quorum`, `etcd.last-member`, `etcd.member-remove`.
 * @see https://github.com/k3s-io/k3s/blob/master/pkg/etcd/member_controller.go
 */
export async function leaveK3sEtcd(name: string, lan: Lan, context: ActionContext): Promise<void> {
  const servers = await assertRemainingServersHealthy(lan, context, name)
  if (servers.length === 0)
    throw new Problem({
      code: 'etcd.last-member',
      what: `${name} is the only server: without it there is no cluster`,
      remedy: 'Let another server join first, or set `lifecycle: destroy`.',
      retry: 'never',
    })
  const kube = await lan.kube()
  const ref = { apiVersion: 'v1', kind: 'Node', name }
  const until = lan.clock.now() + REMOVED_WITHIN_MS
  for (;;) {
    const annotations = (await kube.get(ref))?.metadata.annotations
    // Its Node is gone, and with it K3s has taken the member out.
    if (annotations === undefined || (annotations[REMOVED] ?? '') !== '') return
    if (annotations[LEAVES_K3S_ETCD] !== 'true')
      await kube.patch(ref, { metadata: { annotations: { [LEAVES_K3S_ETCD]: 'true' } } })
    if (lan.clock.now() > until)
      throw new Problem({
        code: 'etcd.member-remove',
        what: `etcd did not let go of its member ${name}`,
        where: name,
        remedy: `See \`journalctl -u k3s\` on another server and the annotations of node ${name}, then comment \`/slipway apply\`.`,
        retry: 'later',
      })
    context.progress(`etcd lets go of its member ${name}`)
    await lan.clock.sleep(LOOK_AGAIN_MS, context.signal)
  }
}

/** Whether the cluster still counts a server of that name. */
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
    what: `${machine} is a server of the cluster, and etcd would lose a member with its VM`,
    where: machine,
    remedy: 'Comment `/slipway plan`: a new plan takes it out of etcd first.',
    retry: 'later',
  })
}
