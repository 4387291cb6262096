import { Problem } from '../../../src/core/base/problem.ts'
import type { Step } from '../../../src/core/model/step.ts'
import type { ActionContext } from '../../executor/action.ts'
import { runScript } from '../../host/run-script.ts'
import { withoutMachines } from '../../cluster/quorum-gate.ts'
import { allControlPlanes } from '../../lan/control-planes.ts'
import type { Lan } from '../../lan/lan.ts'
import { etcdState } from './etcd-quorum.ts'
import { hostState } from './host-state.ts'
import { awaitRegistration } from '../../cluster/registration.ts'
import { shellScript } from '../../host/shell-script.ts'

const SCRIPT_TIMEOUT_MS = 180_000

const REGISTER_AGAIN = shellScript('distributions/kubeadm/scripts/register-again.sh')
const INVALIDATE_JOIN = shellScript('distributions/kubeadm/scripts/invalidate-join.sh')

/**
 * Recovers a joined machine whose Node was deleted, by restarting its kubelet, which registers the Node again.
 * A worker whose kubelet cannot do that, for example with an expired certificate, is marked for a reset and a new join.
 * That loses nothing, because the cluster has no pods on it. A control plane is reset only if it is not an etcd member,
 * as after a restore, when its data belongs to a cluster that no longer exists.
 * @returns `registered` if the Node exists again, `needs-join` if the host must join.
 * @throws Problem `kubeadm.node-not-back` if a control plane's kubelet does not register.
 */
export async function rejoin(
  step: Step<'join-node'>,
  lan: Lan,
  context: ActionContext,
): Promise<'registered' | 'needs-join'> {
  const { machine } = step.target
  if (step.role === 'control-plane' && !(await isMember(step, lan, context))) {
    context.progress('not an etcd member; resetting the host to join again')
    await run(INVALIDATE_JOIN)
    return 'needs-join'
  }
  const restarted = await run(REGISTER_AGAIN, { NODE: machine, ROLE: step.role, TAINTS: taintArguments(step) })
  if (!restarted.includes('member=yes')) return 'needs-join'
  context.progress('the Node was deleted; waiting for the kubelet to register it again')
  if (await awaitRegistration(machine, lan, context)) return 'registered'
  if (step.role === 'control-plane')
    throw new Problem({
      code: 'kubeadm.node-not-back',
      what: `the Node of control plane ${machine} was deleted, and its restarted kubelet did not register it again`,
      where: machine,
      remedy: `Check \`journalctl -u kubelet\` on ${machine}.`,
      next: 'apply',
      retry: 'later',
    })
  context.progress('the kubelet did not register; resetting the host to join again')
  await run(INVALIDATE_JOIN)
  return 'needs-join'

  function run(script: string, parameters: Readonly<Record<string, string>> = {}): Promise<string> {
    return runScript(lan, step.target, script, {
      timeoutMs: SCRIPT_TIMEOUT_MS,
      signal: context.signal,
      mark: step.mark,
      parameters,
      failure: {
        operation: `rejoining ${machine}`,
        code: 'kubeadm.rejoin',
        remedy: 'Fix the reported error.',
        next: 'apply',
      },
    })
  }
}

/**
 * False if the other control planes do not list the machine as an etcd member. Its own etcd would always list it, so
 * that is never queried. True without a query if the host never joined or is the only control plane.
 */
async function isMember(step: Step<'join-node'>, lan: Lan, context: ActionContext): Promise<boolean> {
  const { machine } = step.target
  if (!(await hostState(step.target, step.mark, lan, context)).joined) return true
  const others = withoutMachines(lan, [machine])
  if (allControlPlanes(others).length === 0) return true
  const { members } = await etcdState(others, context)
  return members.some(({ name }) => name === machine)
}

/** The taints that kubeadm would set, as space-separated kubectl arguments: `key=value:Effect`. */
function taintArguments(step: Step<'join-node'>): string {
  const registration = step.config.find(({ kind }) => kind === 'JoinConfiguration')?.['nodeRegistration']
  const taints = typeof registration === 'object' && registration !== null && 'taints' in registration
  if (!taints || !Array.isArray(registration.taints)) return ''
  return registration.taints
    .map(({ key, value, effect }: { key: string; value?: string; effect: string }) => `${key}=${value ?? ''}:${effect}`)
    .join(' ')
}
