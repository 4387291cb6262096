import { Problem } from '../../../src/core/model/problem.ts'
import type { Step } from '../../../src/core/model/step.ts'
import type { Action, ActionContext } from '../../executor/action.ts'
import { readKubeconfig } from '../../clients/kubeconfig.ts'
import type { Lan } from '../../clients/lan.ts'
import { assertVipFree } from '../../host/free-vip.ts'
import { assertNoExistingCluster } from '../../cluster/second-cluster.ts'
import { k3sState } from './k3s-state.ts'
import { addressOf, START_TIMEOUT_MS, startK3s } from './start-k3s.ts'
import { initTokens } from './tokens.ts'

/** kube-vip has to be pulled and win its election before the shared address answers. */
const ENDPOINT_WITHIN_MS = 5 * 60_000
const LOOK_AGAIN_MS = 2_000

export const initK3s: Action<'init-k3s', Lan> = {
  timeoutMs: START_TIMEOUT_MS + ENDPOINT_WITHIN_MS,
  async check(step, lan, context) {
    const state = await k3sState(step, lan, context)
    const kept = lan.keys.kubeconfig()
    const opens = kept !== undefined && readKubeconfig(kept).server === addressOf(step.endpoint)
    return state.joined && state.ready && opens ? 'done' : 'needed'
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
        what: `${step.target.machine} gave no administrator's kubeconfig after K3s had started`,
        remedy: `See /etc/rancher/k3s/k3s.yaml on ${step.target.machine}.`,
        retry: 'later',
      })
    await saveCredentials(admin, step, lan, context)
  },
}

/**
 * Keeps the administrator's credentials once they open the API. Everything that follows dials the cluster's own address: with
 * one that is wrong, and kept, the cluster would count as silent for ever, whatever the file says later.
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

/** It may come up a moment after the server. */
async function awaitEndpoint({ endpoint }: Step<'init-k3s'>, lan: Lan, context: ActionContext): Promise<void> {
  const until = lan.clock.now() + ENDPOINT_WITHIN_MS
  const at = `${endpoint.host}:${endpoint.port}`
  for (;;) {
    try {
      await (await lan.kube()).version()
      return
    } catch (error) {
      if (!(error instanceof Problem) || error.retry === 'never') throw error
      if (lan.clock.now() > until)
        throw new Problem(
          {
            code: 'k3s.endpoint',
            what: `K3s runs, but nothing answers for it at ${at}: ${error.what}`,
            remedy:
              'See who keeps the address of the endpoint (`k3s kubectl -n kube-system get pods`), then comment `/slipway apply`.',
            retry: 'later',
          },
          { cause: error },
        )
      context.progress(`waiting for ${at}`)
      await lan.clock.sleep(LOOK_AGAIN_MS, context.signal)
    }
  }
}
