import { Problem } from '../../../src/core/base/problem.ts'
import type { Step } from '../../../src/core/model/step.ts'
import { pending, waitFor } from '../../clients/wait-for.ts'
import type { Action, ActionContext } from '../../executor/action.ts'
import { endpointUrl, readKubeconfig } from '../../clients/kubeconfig.ts'
import type { Lan } from '../../lan/lan.ts'
import { assertVipFree } from '../../host/virtual-ip.ts'
import { assertNoExistingCluster } from '../../cluster/existing-cluster.ts'
import { k3sState } from './k3s-state.ts'
import { START_TIMEOUT_MS, startK3s } from './start-k3s.ts'
import { initTokens } from './tokens.ts'

/** kube-vip must be pulled and win its leader election before the virtual IP responds. */
const ENDPOINT_WITHIN_MS = 5 * 60_000

export const initK3s: Action<'init-k3s', Lan> = {
  timeoutMs: START_TIMEOUT_MS + ENDPOINT_WITHIN_MS,
  async check(step, lan, context) {
    const state = await k3sState(step, lan, context)
    const stored = lan.keys.kubeconfig()
    const matchesEndpoint = stored !== undefined && readKubeconfig(stored).server === endpointUrl(step.endpoint)
    return state.joined && state.ready && matchesEndpoint ? 'done' : 'needed'
  },
  async apply(step, lan, context) {
    const { joined, marked } = await k3sState(step, lan, context)
    if (!joined) await assertNoExistingCluster(step, marked, lan)
    if (!joined && !marked) await assertVipFree(lan)
    const tokens = await initTokens(step, lan, context)
    context.progress('starting the first server')
    const admin = await startK3s(step, { role: 'server', tokens, restart: false }, lan, context)
    if (!admin.includes('certificate-authority-data'))
      throw new Problem({
        code: 'k3s.no-kubeconfig',
        what: `${step.target.machine} returned no admin kubeconfig after K3s started`,
        remedy: `Check /etc/rancher/k3s/k3s.yaml on ${step.target.machine}.`,
        retry: 'later',
      })
    await saveCredentials(admin, step, lan, context)
  },
}

/**
 * Stores the admin kubeconfig only if it reaches the API. All later steps use the endpoint in it, so a stored wrong one
 * would make the cluster look unreachable even after the spec is corrected.
 */
export async function saveCredentials(
  admin: string,
  step: Step<'init-k3s'>,
  lan: Lan,
  context: ActionContext,
): Promise<void> {
  const before = lan.keys.kubeconfig()
  lan.keys.recordKubeconfig(admin)
  try {
    await awaitEndpoint(step, lan, context)
  } catch (error) {
    if (before === undefined) lan.keys.forgetKubeconfig()
    else lan.keys.recordKubeconfig(before)
    throw error
  }
}

/** The endpoint may come up shortly after the server. */
async function awaitEndpoint({ endpoint }: Step<'init-k3s'>, lan: Lan, context: ActionContext): Promise<void> {
  const at = `${endpoint.host}:${endpoint.port}`
  await waitFor(lan.clock, { ...context, withinMs: ENDPOINT_WITHIN_MS }, async () => {
    try {
      return await (await lan.kube()).version()
    } catch (error) {
      if (!(error instanceof Problem) || error.retry === 'never') throw error
      return pending(`waiting for ${at}`, {
        code: 'k3s.endpoint',
        what: `K3s is running, but its API is unreachable at ${at}: ${error.what}`,
        remedy: 'Check kube-vip or the load balancer behind the endpoint (`k3s kubectl -n kube-system get pods`).',
        next: 'apply',
      })
    }
  })
}
