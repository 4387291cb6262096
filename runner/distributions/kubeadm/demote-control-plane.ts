import { isProblem } from '../../../src/core/base/problem.ts'
import { isReady } from '../../../src/core/model/conditions.ts'
import type { Step } from '../../../src/core/model/step.ts'
import { pending, waitFor } from '../../clients/wait-for.ts'
import { markLeaving, unmarkLeaving } from '../../cluster/node-mark.ts'
import type { Action, ActionContext } from '../../executor/action.ts'
import { EXIT } from '../../host/exit-status.ts'
import { runScript, tryScript } from '../../host/run-script.ts'
import { shellScript } from '../../host/shell-script.ts'
import { targetOf } from '../../host/ssh-target.ts'
import { virtualIp } from '../../host/virtual-ip.ts'
import type { Lan } from '../../lan/lan.ts'
import { etcdState } from './etcd-quorum.ts'
import { isEtcdMember, leaveEtcd } from './leave-etcd.ts'
import { formatEndpoint } from '../../../src/core/model/steps/endpoint.ts'

const TIMEOUT_MS = 20 * 60_000
/** A new node is Ready once it has pulled the CNI's images. */
const READY_WITHIN_MS = 10 * 60_000
const SCRIPT_TIMEOUT_MS = 6 * 60_000
const ENDPOINT_UNSERVED = 'kubeadm.endpoint-unserved'

const AWAIT_VIP = shellScript('distributions/kubeadm/scripts/kube-vip/await-running.sh')
const STOP_API_SERVER = shellScript('distributions/kubeadm/scripts/static-pods/stop-api-server.sh')
const MOVE_LEADER = shellScript('distributions/kubeadm/scripts/etcd/move-leader.sh')

type Demotion = Step<'demote-control-plane'>

export const demoteControlPlane: Action<'demote-control-plane', Lan> = {
  timeoutMs: TIMEOUT_MS,
  check: async ({ node }, lan, context) => ((await isEtcdMember(node, lan, context)) ? 'needed' : 'done'),
  async apply(step, lan, context) {
    await awaitSuccessor(step, lan, context)
    await leaveEtcd(step.node, lan, context, async () => {
      await stopApiServer(step, lan, context)
      await handOverLeadership(step, lan, context)
    })
  },
}

/** Waits until a new control plane can take the old one's pods and its virtual IP. Both need images that take a while. */
async function awaitSuccessor({ node }: Demotion, lan: Lan, context: ActionContext): Promise<void> {
  const machines = lan.spec.machines.filter(({ role }) => role === 'control-plane')
  const successor = await waitFor(lan.clock, { ...context, withinMs: READY_WITHIN_MS }, async () => {
    const nodes = await (await lan.kube()).list('v1', 'Node')
    const ready = nodes.filter(isReady)
    return (
      machines.find(({ name }) => ready.some(({ metadata }) => metadata.name === name)) ??
      pending('waiting for a new control plane to be Ready', {
        code: 'kube.node-not-back',
        what: `no new control plane became Ready, so ${node} was not changed`,
        remedy: `Check \`journalctl -u kubelet\` and the CNI's pod on ${machines[0]?.name}.`,
        next: 'apply',
      })
    )
  })
  if (virtualIp(lan.spec) === '') return
  await runScript(lan, targetOf(successor, lan), AWAIT_VIP, {
    timeoutMs: SCRIPT_TIMEOUT_MS,
    signal: context.signal,
    failure: {
      operation: `waiting for kube-vip on ${successor.name}`,
      code: 'kubeadm.kube-vip',
      remedy: `Check \`kubectl -n kube-system describe pod kube-vip-${successor.name}\`.`,
      next: 'apply',
    },
  })
}

/** @throws Problem `kubeadm.endpoint-unserved` after starting it again, if the endpoint does not respond without it. */
async function stopApiServer({ node, target, mark }: Demotion, lan: Lan, context: ActionContext): Promise<void> {
  const endpoint = formatEndpoint(lan.spec.endpoint)
  await markLeaving(node, lan)
  context.progress(`stopping the API server on ${node}`)
  await runScript(lan, target, STOP_API_SERVER, {
    timeoutMs: SCRIPT_TIMEOUT_MS,
    signal: context.signal,
    mark,
    parameters: { ENDPOINT: endpoint },
    exits: {
      [EXIT.ENDPOINT_UNSERVED]: {
        code: ENDPOINT_UNSERVED,
        remedy: `Make ${endpoint} reach the new control plane: add it to your load balancer or DNS record, or check its kube-vip pod.`,
        next: 'apply',
      },
    },
    failure: {
      operation: `stopping the API server on ${node}`,
      code: 'kubeadm.demote',
      remedy: `Log in to ${node} and fix the reported error.`,
      next: 'apply',
    },
  }).catch(async (error: unknown) => {
    if (isProblem(error, ENDPOINT_UNSERVED)) await unmarkLeaving(node, lan)
    throw error
  })
}

/** Without this, writes would pause until the other members have noticed that their leader is gone. */
async function handOverLeadership({ node, target, mark }: Demotion, lan: Lan, context: ActionContext): Promise<void> {
  const { members } = await etcdState(lan, context, node)
  const leads = members.some(({ name, id, leader = '0' }) => name === node && BigInt(leader).toString(16) === id)
  const successor = members.find(({ name, healthy }) => healthy && lan.spec.machines.some((one) => one.name === name))
  if (!leads || successor === undefined) return
  context.progress(`making ${successor.name} the etcd leader`)
  const options = { timeoutMs: SCRIPT_TIMEOUT_MS, signal: context.signal, mark, parameters: { MEMBER: successor.id } }
  const { exit } = await tryScript(lan, target, MOVE_LEADER, options)
  if (exit !== 0) context.progress('etcd did not move its leader, and elects one after the removal')
}
