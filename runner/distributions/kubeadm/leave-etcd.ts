import { Problem } from '../../../src/core/model/problem.ts'
import type { ActionContext } from '../../executor/action.ts'
import type { Lan } from '../../clients/lan.ts'
import { etcdState, removeMember, assertRemainingQuorum } from './etcd-quorum.ts'

/**
 * Whether etcd counts on a machine. Only etcd knows: a Node may have been deleted, or not be marked as a control plane yet.
 */
export async function isEtcdMember(name: string, lan: Lan, context: ActionContext): Promise<boolean> {
  const { members } = await etcdState(lan, context, name)
  return members.some((member) => member.name === name)
}

/**
 * Has etcd let go of a machine's member, if there is one, while it still runs: of two, the other one could let nobody go once
 * this one is stopped. kubeadm's own reset would take it out as well, but goes on when it cannot; it finds it gone.
 * @param begins - Called right before it goes.
 * @returns whether there was one.
 * @throws Problem `etcd.quorum`, `etcd.last-member`, `etcd.member-remove`, `etcd.silent`.
 */
export async function leaveEtcd(
  name: string,
  lan: Lan,
  context: ActionContext,
  begins?: () => Promise<void>,
): Promise<boolean> {
  if (!(await isEtcdMember(name, lan, context))) return false
  const { members } = await assertRemainingQuorum(lan, context, name)
  if (members.every((member) => member.name === name))
    throw new Problem({
      code: 'etcd.last-member',
      what: `${name} is the only member of etcd: without it there is no cluster`,
      remedy: 'Let another control plane join first, or set `lifecycle: destroy`.',
      retry: 'never',
    })
  await begins?.()
  for (const member of members.filter((one) => one.name === name)) {
    context.progress(`etcd lets go of its member ${name}`)
    await removeMember(lan, context, member)
  }
  return true
}
