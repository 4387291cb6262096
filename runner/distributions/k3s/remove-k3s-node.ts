import { ownerMark } from '../../../src/core/model/owner-mark.ts'
import { Problem } from '../../../src/core/model/problem.ts'
import type { SshTarget } from '../../../src/core/model/steps/host.ts'
import type { Step } from '../../../src/core/model/step.ts'
import type { ActionContext } from '../../executor/action.ts'
import type { Lan } from '../../clients/lan.ts'
import { virtualIp } from '../../host/node-network.ts'
import { scriptProblem } from '../../host/script-problem.ts'
import { kubeletAlive } from '../../cluster/kubelet-alive.ts'
import { assertRemainingServersHealthy } from './etcd-quorum.ts'
import { isK3sServer, leaveK3sEtcd } from './leave-etcd.ts'
import { shellScript } from '../../host/shell-script.ts'

const RESET_TIMEOUT_MS = 5 * 60_000

const NO_RESTART = shellScript('distributions/k3s/scripts/disable-restart.sh')
const REMOVE_NODE = shellScript('distributions/k3s/scripts/remove-node.sh')

/**
 * Takes a machine out of a K3s cluster: a server's etcd member first, then K3s off the machine, so that it cannot come
 * back by itself, then its Node.
 */
export async function removeK3sNode(step: Step<'remove-node'>, lan: Lan, context: ActionContext): Promise<void> {
  // K3s labels a server only a moment after its node shows.
  const server = step.role === 'control-plane' || (await isK3sServer(step.node, lan, context))
  if (server) {
    const answers = step.target !== undefined && (await onHost(step.target, NO_RESTART, lan, context))
    if (!answers) await requireStopped(step.node, lan, context)
    await leaveK3sEtcd(step.node, lan, context)
  }
  if (step.target !== undefined) await onHost(step.target, REMOVE_NODE, lan, context)
  await (await lan.kube()).delete({ apiVersion: 'v1', kind: 'Node', name: step.node })
  if (server) await assertRemainingServersHealthy(lan, context, step.node)
}

/**
 * A server that runs joins etcd anew as soon as its member is out. One that the spec keeps shall do so.
 * @throws Problem `k3s.server-runs`
 */
async function requireStopped(node: string, lan: Lan, context: ActionContext): Promise<void> {
  if (lan.spec.machines.some(({ name }) => name === node) || !(await kubeletAlive(node, lan, context))) return
  throw new Problem({
    code: 'k3s.server-runs',
    what: `K3s runs on ${node}, which the runner cannot log in to: it would join etcd again as soon as its member is out`,
    where: node,
    remedy: `As root on ${node}: systemctl disable --now k3s. Or switch it off for good. Then comment \`/slipway apply\`.`,
    retry: 'later',
  })
}

/** A machine that does not answer any more leaves all the same. @returns whether it answered. */
async function onHost(target: SshTarget, script: string, lan: Lan, context: ActionContext): Promise<boolean> {
  const { machine } = target
  try {
    const result = await lan.remote.run(
      target,
      script,
      {
        FENCE: String(lan.fence),
        MARK: ownerMark(lan.spec, machine),
        DIALED: target.address,
        VIP: virtualIp(lan.spec),
      },
      { timeoutMs: RESET_TIMEOUT_MS, signal: context.signal },
    )
    if (result.exit !== 0)
      throw scriptProblem(machine, `taking K3s off ${machine}`, result, {
        code: 'k3s.reset',
        remedy: `Log in on ${machine} and see what is wrong, then comment \`/slipway apply\`.`,
      })
    return true
  } catch (error) {
    if (!(error instanceof Problem) || error.code !== 'ssh.unreachable') throw error
    context.progress(`${machine} does not answer`)
    return false
  }
}
