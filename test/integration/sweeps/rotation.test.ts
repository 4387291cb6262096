import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { selectCases } from '../../support/breadth.ts'
import { ALL } from '../../support/wide-run.ts'
import { restoreKeys } from '../../../runner/backup/restore-keys.ts'
import { crashKindsFor, SEQUENTIAL, CONCURRENT, sweepCrashPoints } from './crash-injector.ts'
import { CLEAN, rotationEnvironment } from './rotation-environment.ts'
import type { BackupContents } from '../../../runner/lan/backup.ts'

/** The items to try in one environment: all of them, or a sample that differs per environment. */
function part<T>(list: readonly T[], site: number, size: number): readonly T[] {
  return ALL ? list : Array.from({ length: size }, (_, at) => list[(site * size + at) % list.length]!)
}

const SITES = [
  ['flux', 'github'],
  ['argocd', 'gitlab'],
  ['fleet', 'github'],
  ['flux', 'gitlab'],
  ['argocd', 'github'],
  ['fleet', 'gitlab'],
] as const

const LOSSES = [
  ['a registration', { forge: { timeoutAfterEffect: { calls: [1], match: 'POST' } } }],
  ['a removal', { forge: { timeoutAfterEffect: { calls: [1], match: 'DELETE' } } }],
  ['a refused removal', { forge: { serverError: { calls: [1], match: 'DELETE' } } }],
  ['a change of the Secret', { lan: { kube: { timeoutAfterEffect: { calls: [1], match: 'PATCH' } } } }],
  ['the request to fetch', { lan: { kube: { timeoutAfterEffect: { calls: [3], match: 'PATCH' } } } }],
  ['a fetch', { lan: { kube: { gitUnreachable: { calls: [1, 2] } } } }],
] as const

const NUMBERED = selectCases(SITES, 3).map(([engine, forge], at) => [engine, forge, at] as const)

/**
 * The forge always accepts the key in the cluster's Secret, and one key remains at the end, wherever the app, runner,
 * forge or network fails.
 */
describe.each(NUMBERED)('a deploy key of %s on %s', CONCURRENT, (engine, forge, at) => {
  let site: Awaited<ReturnType<typeof rotationEnvironment>>
  let undisturbed: Awaited<ReturnType<typeof site.rotate>>
  /** Tests that do not depend on the crash point run in one environment, or in all for an exhaustive sweep. */
  const once = selectCases([0, 1, 2, 3, 4, 5], 1).includes(at) ? [`${engine} on ${forge}`] : []
  beforeAll(async () => {
    site = await rotationEnvironment(engine, forge)
    undisturbed = await site.rotate()
  }, SEQUENTIAL.timeout)
  afterAll(() => site?.[Symbol.asyncDispose]())

  test('is rotated when nothing fails', SEQUENTIAL, async () => {
    expect(undisturbed.gaps).toEqual([])
    expect(undisturbed.looks).toBeGreaterThan(10)
    expect(await site.end()).toEqual(CLEAN)
  })

  test.each(crashKindsFor(SITES, engine, forge))('is rotated even if %s', SEQUENTIAL, async (_, kind) => {
    const places = await sweepCrashPoints(kind, async (place) => {
      site.breaker.set(place)
      const { gaps, struck } = await site.rotate()
      site.breaker.set(undefined)
      expect({ place, gaps, ...(await site.end()) }).toEqual({ place, gaps: [], ...CLEAN })
      return struck
    })
    expect(places).toBeGreaterThan(0)
  })

  test.each(part(LOSSES, at, selectCases([1, 2], 1).length))(
    'is rotated even if the response to %s is lost',
    SEQUENTIAL,
    async (_, faults) => {
      await site.setFaults(faults)
      const { gaps } = await site.rotate()
      await site.setFaults({})
      expect(gaps).toEqual([])
      expect(await site.end()).toEqual(CLEAN)
    },
  )

  test.each(once)(
    'of %s that is restored from a backup older than a rotation is registered again by the next plan',
    SEQUENTIAL,
    async () => {
      const folder = `clusters/${site.repo.id}/home`
      const names = ['deploy-key', 'deploy-key.pub', 'registered-key', 'kubeconfig']
      const saved = new Map(
        names.map((name) => [`${folder}/${name}`, Buffer.from(site.keys.read(`${folder}/${name}`)!)]),
      )
      const before = await site.delivered()
      await site.rotate()
      expect(await site.delivered()).not.toBe(before)

      // The runner's state is lost, and the cluster is restored from the same backup.
      for (const name of names) site.keys.remove(`${folder}/${name}`)
      const manifest = { repository: site.repo.id, cluster: 'home' } as BackupContents['manifest']
      const contents: BackupContents = { manifest, keystore: saved, node: new Map() }
      expect(restoreKeys(site.keys, site.repo.id, contents).written).toHaveLength(3)
      expect((await site.facts()).gitops?.deployKey?.registered ?? false).toBe(false)
      expect(await site.apply()).toEqual(expect.arrayContaining(['register-deploy-key/home', `point-engine/${engine}`]))
      expect(await site.delivered()).toBe(before)
      expect((await site.facts()).gitops?.deployKey?.registered).toBe(true)
      expect(await site.registered()).toContain(before.split(' ').slice(0, 2).join(' '))

      // The next rotation removes the newer key, whose private key is lost.
      const { gaps } = await site.rotate()
      expect(gaps).toEqual([])
      expect(await site.end()).toEqual(CLEAN)
    },
  )

  test.each(once)(
    'of %s becomes RSA when the merged spec requests it, even though no job ran',
    SEQUENTIAL,
    async () => {
      expect(await site.delivered()).toMatch(/^ssh-ed25519 /)
      await site.mergeSpec((text) => text.replace('gitops: { ', 'gitops: { keyType: rsa-4096, '))
      expect(await site.delivered()).toMatch(/^ssh-ed25519 /)
      const { gaps } = await site.rotate()
      expect(gaps).toEqual([])
      expect(await site.end()).toEqual(CLEAN)
      expect(await site.delivered()).toMatch(/^ssh-rsa /)
    },
  )
})
