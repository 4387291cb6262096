import { Problem } from '../../../src/core/model/problem.ts'
import type { Step } from '../../../src/core/model/step.ts'
import type { ActionContext } from '../../executor/action.ts'
import type { Lan } from '../../clients/lan.ts'
import { scriptProblem } from '../../host/script-problem.ts'
import { etcdState } from './etcd-quorum.ts'
import { hostState } from './host-state.ts'
import { awaitRegistration } from '../../cluster/registration.ts'
import { shellScript } from '../../host/shell-script.ts'

const SCRIPT_TIMEOUT_MS = 180_000

const REGISTER_AGAIN = shellScript('distributions/kubeadm/scripts/register-again.sh')
const INVALIDATE_JOIN = shellScript('distributions/kubeadm/scripts/invalidate-join.sh')

/**
 * Brings back a machine that has joined and whose Node somebody deleted: its kubelet is started again and registers the
 * node with the certificate it has. A worker whose kubelet cannot (its certificate has run out) is made ready for a new
 * join: the cluster has no pods on it, so a reset loses nothing. A control plane holds a member of etcd and is not reset,
 * unless etcd does not have it: after a restore its data is of a cluster that is no more.
 * @returns `back` when the Node is there again; `joins` when the host is to join, as a machine that never did.
 * @throws Problem `kubeadm.node-not-back` for a control plane whose kubelet does not come back.
 */
export async function rejoin(step: Step<'join-node'>, lan: Lan, context: ActionContext): Promise<'back' | 'joins'> {
  const { machine } = step.target
  const own = { FENCE: String(lan.fence), MARK: step.mark }
  if (step.role === 'control-plane' && !(await isMember(step, lan, context))) {
    context.progress('etcd does not have it as a member; it is reset and joins anew')
    await script(INVALIDATE_JOIN, own)
    return 'joins'
  }
  const restarted = await script(REGISTER_AGAIN, { ...own, NODE: machine, ROLE: step.role, TAINTS: taintWords(step) })
  if (!restarted.includes('member=yes')) return 'joins'
  context.progress('its Node was deleted; its kubelet registers it again')
  if (await awaitRegistration(machine, lan, context)) return 'back'
  if (step.role === 'control-plane')
    throw new Problem({
      code: 'kubeadm.node-not-back',
      what: `the Node of control plane ${machine} is gone, and its kubelet was started again but does not register it`,
      where: machine,
      remedy: `See \`journalctl -u kubelet\` on ${machine}, then comment \`/slipway apply\`.`,
      retry: 'later',
    })
  context.progress('its kubelet does not come back; it is reset and joins anew')
  await script(INVALIDATE_JOIN, own)
  return 'joins'

  async function script(text: string, parameters: Readonly<Record<string, string>>): Promise<string> {
    const result = await lan.remote.run(step.target, text, parameters, {
      timeoutMs: SCRIPT_TIMEOUT_MS,
      signal: context.signal,
    })
    if (result.exit === 0) return result.stdout
    throw scriptProblem(machine, `bringing ${machine} back into the cluster`, result, {
      code: 'kubeadm.rejoin',
      remedy: 'Mend what it names, then comment `/slipway apply` to go on with this step.',
    })
  }
}

/**
 * Whether etcd has the machine as a member. The other control planes say so: its own etcd, which would always say yes, is
 * not asked as long as there are others. A host that never joined needs no answer.
 */
async function isMember(step: Step<'join-node'>, lan: Lan, context: ActionContext): Promise<boolean> {
  const { machine } = step.target
  if (!(await hostState(step.target, step.mark, lan, context)).joined) return true
  const others = lan.spec.machines.filter(({ role, name }) => role === 'control-plane' && name !== machine)
  if (others.length === 0) return true
  const { members } = await etcdState({ ...lan, spec: { ...lan.spec, machines: others } }, context)
  return members.some(({ name }) => name === machine)
}

/** The taints that kubeadm would set, as kubectl wants them: `key=value:Effect`, with blanks between. */
function taintWords(step: Step<'join-node'>): string {
  const registration = step.config.find(({ kind }) => kind === 'JoinConfiguration')?.['nodeRegistration']
  const taints = typeof registration === 'object' && registration !== null && 'taints' in registration
  if (!taints || !Array.isArray(registration.taints)) return ''
  return registration.taints
    .map(({ key, value, effect }: { key: string; value?: string; effect: string }) => `${key}=${value ?? ''}:${effect}`)
    .join(' ')
}
