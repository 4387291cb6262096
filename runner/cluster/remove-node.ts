import { Problem } from '../../src/core/model/problem.ts'
import { ownerMark } from '../../src/core/model/owner-mark.ts'
import type { Step } from '../../src/core/model/step.ts'
import type { SshTarget } from '../../src/core/model/steps/host.ts'
import type { Action, ActionContext } from '../executor/action.ts'
import { LOOK_FOR_OWNER, markIn, trustsAnotherCa } from '../facts/cluster-ca.ts'
import type { Lan } from '../clients/lan.ts'
import { isLeaving } from './node-mark.ts'
import { distributionOf } from '../distributions/registry.ts'
import { kubeletAlive } from './kubelet-alive.ts'

const TIMEOUT_MS = 10 * 60_000
const LOOK_TIMEOUT_MS = 60_000

export const removeNode: Action<'remove-node', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan, context) {
    const node = await (await lan.kube()).get({ apiVersion: 'v1', kind: 'Node', name: step.node })
    if (node !== undefined || (await isMarked(step, lan, context))) return 'needed'
    return (await distributionOf(lan.spec).nodes.hasEtcdMember(step, lan, context)) ? 'needed' : 'done'
  },
  async apply(planned, lan, context) {
    await requireGone(planned, lan, context)
    const step = await withOwnTarget(planned, lan, context)
    await distributionOf(lan.spec).nodes.remove(step, lan, context)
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
