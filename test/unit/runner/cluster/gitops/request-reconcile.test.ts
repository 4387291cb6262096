import { expect, test } from 'vitest'
import { argocd } from '../../../../../argocd/index.ts'
import { requestReconcile } from '../../../../../runner/cluster/gitops/request-reconcile.ts'
import type { KubeApi, ObjectRef } from '../../../../../runner/clients/kube-api.ts'
import type { Lan } from '../../../../../runner/lan/lan.ts'
import { sampleSpec } from '../../../renderers/sample.ts'

const REFRESH = 'argocd.argoproj.io/refresh'

/** A root Application whose controller compares for `lookMs` and then clears any refresh request. */
function site(lookMs: number) {
  let now = 0
  let annotations: Record<string, string> = {}
  const looks: number[] = []
  const pass = (ms: number): void => {
    now += ms
    const began = looks.at(-1)
    if (began !== undefined && annotations[REFRESH] !== undefined && now >= began + lookMs) annotations = {}
  }
  const kube = {
    get: async ({ name }: ObjectRef) => (name === 'slipway' ? { metadata: { name, annotations } } : undefined),
    async patch(_: ObjectRef, patch: { readonly metadata: { readonly annotations: Record<string, string> } }) {
      if (annotations[REFRESH] === undefined) looks.push(now)
      annotations = { ...patch.metadata.annotations }
    },
  } as unknown as KubeApi
  const clock = { now: () => now, sleep: async (ms: number) => pass(ms) }
  const lan = { engine: argocd, spec: sampleSpec('argocd'), clock } as unknown as Lan
  return { looks, pass, now: () => now, ask: () => requestReconcile(lan, kube, 'now') }
}

test("waits for Argo CD's pending refresh, which would otherwise clear the new request", async () => {
  const { ask, looks, pass } = site(3_000)
  await ask()
  pass(1_000)
  await ask()
  expect(looks).toEqual([0, 3_000])
})

test('stops waiting for a refresh that hangs', async () => {
  const { ask, now } = site(600_000)
  await ask()
  await ask()
  expect(now()).toBeLessThan(60_000)
})
