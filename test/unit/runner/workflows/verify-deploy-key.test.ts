import { expect, test } from 'vitest'
import type { Lan } from '../../../../runner/lan/lan.ts'
import { rotateDeployKey } from '../../../../runner/workflows/rotate/rotate-deploy-key.ts'
import { flux } from '../../../../flux/index.ts'
import { newSshKey, sshFingerprint } from '../../../../src/secrets/ssh-key.ts'
import { sampleSpec } from '../../renderers/sample.ts'

const REQUESTED = 'reconcile.fluxcd.io/requestedAt'
const SWITCH = Date.parse('2026-11-21T12:00:00.000Z')
const stamp = new Date(SWITCH).toISOString()
const { signal } = new AbortController()

/** A GitRepository whose controller handles a request within a second. */
async function site(annotation: string | undefined, handled: string) {
  const deployKey = await newSshKey('home')
  let now = SWITCH
  let patches = 0
  const source = {
    apiVersion: 'source.toolkit.fluxcd.io/v1',
    kind: 'GitRepository',
    metadata: { name: 'flux-system', annotations: annotation === undefined ? {} : { [REQUESTED]: annotation } },
    status: { lastHandledReconcileAt: handled, conditions: [{ type: 'Ready', status: 'True' }] },
  }
  const controller = { works: true }
  const lan = {
    spec: sampleSpec('flux'),
    engine: flux,
    keys: { deployKey: async () => deployKey },
    clock: {
      now: () => now,
      async sleep(ms: number) {
        now += ms
        const asked = (source.metadata.annotations as Record<string, string>)[REQUESTED]
        if (controller.works && asked !== undefined) source.status.lastHandledReconcileAt = asked
      },
    },
    kube: async () => ({
      get: async ({ kind }: { readonly kind: string }) => (kind === 'GitRepository' ? source : undefined),
      async patch(target: { readonly kind: string }, patch: { metadata: { annotations: Record<string, string> } }) {
        if (target.kind !== 'GitRepository') return
        patches += 1
        Object.assign(source.metadata.annotations, patch.metadata.annotations)
      },
    }),
    // This action uses nothing else of the LAN.
  } as unknown as Lan
  const fingerprint = await sshFingerprint(deployKey.publicKey)
  return {
    controller,
    patches: () => patches,
    pass: (ms: number) => void (now += ms),
    verify: () => rotateDeployKey({ act: 'verify', fingerprint, stamp, signal }, lan),
  }
}

test("accepts another client's fetch request that replaced ours", async () => {
  const { verify, patches } = await site('2026-11-21T12:00:01+01:00', 'before')
  expect(await verify()).toEqual({ kind: 'fetched' })
  expect(patches()).toBe(0)
})

test('repeats a lost fetch request only after some minutes', async () => {
  const { verify, patches, pass } = await site(undefined, 'before')
  expect(await verify()).toEqual({ kind: 'waiting' })
  expect(patches()).toBe(0)
  pass(300_000)
  expect(await verify()).toEqual({ kind: 'fetched' })
  expect(patches()).toBe(1)
})

test('keeps waiting for an engine that handles no requests', async () => {
  const { verify, controller, pass } = await site(stamp, 'before')
  controller.works = false
  expect(await verify()).toEqual({ kind: 'waiting' })
  pass(300_000)
  expect(await verify()).toEqual({ kind: 'waiting' })
})
