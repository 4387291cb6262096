import { Problem } from '../../src/core/model/problem.ts'
import { ownerMark } from '../../src/core/model/owner-mark.ts'
import type { Step } from '../../src/core/model/step.ts'
import type { SshTarget } from '../../src/core/model/steps/host.ts'
import type { Action, ActionContext } from '../executor/action.ts'
import { LOOK_FOR_OWNER, markIn, trustsAnotherCa } from '../facts/cluster-ca.ts'
import type { Lan } from '../clients/lan.ts'
import { GUARD } from '../host/fence.ts'
import { isLeaving, markLeaving } from './node-mark.ts'
import { HAND_BACK } from '../host/restore-system.ts'
import { isK3sServer } from '../distributions/k3s/leave-etcd.ts'
import { removeK3sNode } from '../distributions/k3s/remove-k3s-node.ts'
import { virtualIp } from '../host/node-network.ts'
import { scriptProblem } from '../host/script-problem.ts'
import { RESET_KUBEADM } from '../distributions/kubeadm/reset-script.ts'
import { kubeletAlive } from './kubelet-alive.ts'
import { assertRemainingQuorum } from '../distributions/kubeadm/etcd-quorum.ts'
import { isEtcdMember, leaveEtcd } from '../distributions/kubeadm/leave-etcd.ts'

const TIMEOUT_MS = 10 * 60_000
const LOOK_TIMEOUT_MS = 60_000

const RESET = `
set -eu
${GUARD}
# A join that was given up may still run there.
exec 9> /var/lib/slipway/kubeadm.lock
flock -w 240 9 || { echo "kubeadm is still running on this host" >&2; exit 1; }
if [ "$owner" = "$MARK" ]; then
  ${RESET_KUBEADM}
  ${HAND_BACK}
  rm -f /var/lib/slipway/cluster
fi
`

export const removeNode: Action<'remove-node', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan, context) {
    const node = await (await lan.kube()).get({ apiVersion: 'v1', kind: 'Node', name: step.node })
    if (node !== undefined || (await isMarked(step, lan, context))) return 'needed'
    const isMember =
      lan.spec.kubernetes.distribution === 'k3s'
        ? step.role === 'control-plane' && (await isK3sServer(step.node, lan, context))
        : await isEtcdMember(step.node, lan, context)
    return isMember ? 'needed' : 'done'
  },
  async apply(planned, lan, context) {
    await requireGone(planned, lan, context)
    const step = await withOwnTarget(planned, lan, context)
    if (lan.spec.kubernetes.distribution === 'k3s') return await removeK3sNode(step, lan, context)
    const left = await leaveEtcd(step.node, lan, context, () => markLeaving(step.node, lan))
    if (step.target !== undefined) {
      const { target } = step
      try {
        // The kubelet is stopped by the reset before its node goes, or it would register itself again.
        const result = await lan.remote.run(
          target,
          RESET,
          { FENCE: String(lan.fence), MARK: ownerMark(lan.spec, target.machine), VIP: virtualIp(lan.spec) },
          { timeoutMs: 5 * 60_000, signal: context.signal },
        )
        if (result.exit !== 0)
          throw scriptProblem(target.machine, `resetting ${target.machine}`, result, {
            code: 'kubeadm.reset',
            remedy: `Log in on ${target.machine} and see what is wrong, then comment \`/slipway apply\`.`,
          })
      } catch (error) {
        if (!(error instanceof Problem) || error.code !== 'ssh.unreachable') throw error
        context.progress(`${target.machine} does not answer; its node is removed all the same`)
      }
    }
    if (left) await assertRemainingQuorum(lan, context, step.node)
    await (await lan.kube()).delete({ apiVersion: 'v1', kind: 'Node', name: step.node })
  },
}

/** Whether the machine has something of the cluster, though its node is gone. One that does not answer is left as it is. */
async function isMarked({ target }: Step<'remove-node'>, lan: Lan, context: ActionContext): Promise<boolean> {
  const said = target === undefined ? undefined : await look(target, lan, context)
  if (target === undefined || said === undefined || trustsAnotherCa(said, lan)) return false
  return markIn(said) === ownerMark(lan.spec, target.machine)
}

/** The step without its machine when that is a node of another cluster by now, which is nobody's to reset. */
async function withOwnTarget(
  step: Step<'remove-node'>,
  lan: Lan,
  context: ActionContext,
): Promise<Step<'remove-node'>> {
  const { target, ...rest } = step
  const said = target === undefined ? undefined : await look(target, lan, context)
  if (said === undefined || !trustsAnotherCa(said, lan)) return step
  context.progress(`${step.node} is a node of another cluster by now, and stays as it is`)
  return rest
}

/** What a machine says of whose it is; `undefined` when it does not answer. */
async function look(target: SshTarget, lan: Lan, { signal }: ActionContext): Promise<string | undefined> {
  try {
    return (await lan.remote.run(target, LOOK_FOR_OWNER, {}, { timeoutMs: LOOK_TIMEOUT_MS, signal })).stdout
  } catch (error) {
    if (error instanceof Problem && error.code === 'ssh.unreachable') return undefined
    throw error
  }
}

/**
 * A machine that the spec keeps is taken out because it is lost, or because it was on its way out already. Any other one that
 * lives has a VM that is not shown.
 */
async function requireGone({ node }: Step<'remove-node'>, lan: Lan, context: ActionContext): Promise<void> {
  if (!lan.spec.machines.some(({ name, kind }) => name === node && kind === 'vm')) return
  const seen = await (await lan.kube()).get({ apiVersion: 'v1', kind: 'Node', name: node })
  if ((seen !== undefined && isLeaving(seen)) || !(await kubeletAlive(node, lan, context))) return
  throw new Problem({
    code: 'kube.node-alive',
    what: `${node} was to be taken out because Proxmox shows no VM of it, but its kubelet is alive`,
    where: node,
    remedy: "Let the runner's token see that VM: put it into its pool again. Then comment `/slipway plan`.",
    retry: 'later',
  })
}
