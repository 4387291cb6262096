import type { Step } from '../../../src/core/model/step.ts'
import { isJoined } from '../../host/is-joined.ts'
import type { ActionContext } from '../../executor/action.ts'
import { runScript } from '../../host/run-script.ts'
import type { Lan } from '../../lan/lan.ts'
import { awaitKubelet } from '../../host/kubelet-alive.ts'
import { awaitServers, assertServersHealthy } from './etcd-quorum.ts'
import { shellScript } from '../../host/shell-script.ts'

const KUBE_VIP_TIMEOUT_MS = 8 * 60_000
/** A kubelet renews its Lease every ten seconds. */
export const AGENT_BACK_WITHIN_MS = 3 * 60_000

const SYNC_KUBE_VIP = shellScript('distributions/k3s/scripts/sync-kube-vip.sh')

type Preparation = Step<'prepare-host'>

/**
 * Runs work that may restart K3s on a cluster member, and returns only when the member is back, so that a bad setting
 * stops the run there. A server's etcd member is down meanwhile, so all other servers must be healthy first.
 */
export async function guardK3sRestart(
  step: Preparation,
  lan: Lan,
  context: ActionContext,
  work: () => Promise<void>,
): Promise<void> {
  const { target, recipe } = step
  if (recipe.runtime.kind !== 'k3s' || !(await isJoined(target, lan, context))) return await work()
  if (recipe.runtime.role === 'agent') {
    await work()
    return await awaitKubelet(target.machine, lan, context, AGENT_BACK_WITHIN_MS)
  }
  await assertServersHealthy(lan, context, target.machine)
  await syncKubeVip('before', step, lan, context)
  await work()
  await syncKubeVip('after', step, lan, context)
  await awaitServers(lan, context)
}

/** Any restart of K3s renews the certificates that expire within 120 days. */
async function syncKubeVip(
  phase: 'before' | 'after',
  { target, mark }: Preparation,
  lan: Lan,
  { signal }: ActionContext,
): Promise<void> {
  if (lan.spec.endpoint.keptBy !== 'kube-vip') return
  await runScript(lan, target, SYNC_KUBE_VIP, {
    timeoutMs: KUBE_VIP_TIMEOUT_MS,
    signal,
    mark,
    parameters: { PHASE: phase },
    failure: {
      operation: `checking kube-vip on ${target.machine}`,
      code: 'k3s.kube-vip',
      remedy: `Check \`k3s crictl ps --all --name kube-vip\` on ${target.machine}.`,
      next: 'apply',
    },
  })
}
