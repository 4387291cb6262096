import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { DAY, storageCluster, type StorageCluster } from './storage-cluster.ts'

const HELM = {
  labels: { 'app.kubernetes.io/managed-by': 'Helm' },
  annotations: { 'meta.helm.sh/release-name': 'shop' },
}
const CNPG = {
  labels: { 'cnpg.io/cluster': 'db' },
  ownerReferences: [{ apiVersion: 'postgresql.cnpg.io/v1', kind: 'Cluster', name: 'db' }],
}

test('recreates the namespace and the claim with its labels and annotations, and clears the expiry', async () => {
  const site = storageCluster()
  const name = await site.release('data', { metadata: HELM })
  site.remove(site.find('Namespace', 'shop'))
  expect(site.volume(name).metadata.annotations['slipway.dev/claim']).not.toContain('bind-completed')
  expect(await site.restore(name)).toEqual({ outcome: 'restored', claim: 'shop/data' })
  expect(site.claim('data')).toMatchObject({ metadata: HELM, spec: { volumeName: name } })
  expect(site.find('Namespace', 'shop')).toBeDefined()
  expect(site.volume(name).metadata.annotations['slipway.dev/retention']).not.toContain('expiresAt')
  expect(await site.restore(name)).toMatchObject({ outcome: 'already-bound' })
})

test('creates another namespace only when confirmed', async () => {
  const site = storageCluster()
  const name = await site.release('data')
  const to = { namespace: 'shpo' }
  const before = structuredClone(site.volume(name))
  expect(await site.restore(name, { to })).toEqual({ outcome: 'declined', claim: 'shpo/data' })
  expect([site.find('Namespace', 'shpo'), site.volume(name)]).toEqual([undefined, before])
  expect(await site.restore(name, { to, confirmNamespace: async () => true })).toMatchObject({ outcome: 'restored' })
})

test('replaces a new claim only when confirmed, and keeps its volume for the full period', async () => {
  const site = storageCluster()
  const name = await site.release('data')
  const displaced = site.bind('renamed', { metadata: HELM })
  site.addPod('shop', 'renamed')
  site.addPod('other', 'other')
  const to = { name: 'renamed' }
  expect(await site.restore(name, { to, confirm: async () => false })).toMatchObject({ outcome: 'declined' })
  expect([site.policy(displaced), site.volume(name).status.phase]).toEqual(['Delete', 'Released'])
  expect(await site.restore(name, { to })).toEqual({ outcome: 'restored', claim: 'shop/renamed', displaced })
  expect(site.claim('renamed')).toMatchObject({ metadata: HELM, spec: { volumeName: name } })
  expect(site.all('Pod').map(({ metadata }) => metadata.name)).toEqual(['other'])
  await site.pass()
  const expiresAt = new Date(site.time.runner + 7 * DAY).toISOString()
  expect(await site.released()).toMatchObject([{ name: displaced, expiresAt }])
})

test('restores a volume that the user set to Retain, without making it or the displaced one expire', async () => {
  const site = storageCluster()
  const retain = (name: string): string =>
    site.edit(site.volume(name), { spec: { persistentVolumeReclaimPolicy: 'Retain' } }).metadata.name
  const name = retain(site.bind('data'))
  site.deleteClaim('data')
  const displaced = retain(site.bind('data'))
  await site.restore(name)
  site.deleteClaim('data')
  await site.pass()
  site.advance(30 * DAY)
  await site.pass()
  expect([name, displaced].map(site.policy)).toEqual(['Retain', 'Retain'])
})

test.each<[string, string, (site: StorageCluster) => unknown]>([
  [
    'a larger claim',
    'mismatch',
    (site) => site.bind('data', { spec: { resources: { requests: { storage: '2Gi' } } } }),
  ],
  ['another class', 'mismatch', (site) => site.bind('data', { spec: { storageClassName: 'nfs' } })],
  ['another access mode', 'mismatch', (site) => site.bind('data', { spec: { accessModes: ['ReadWriteMany'] } })],
  ['a removed node', 'mismatch', (site) => site.remove(site.find('Node', 'w-1'))],
  ['a pod for another node', 'mismatch', (site) => site.addPod('shop', 'data', { nodeSelector: { disk: 'ssd' } })],
  ["an operator's new claim", 'operator-owned', (site) => site.bind('data', { metadata: CNPG })],
  [
    'a terminating namespace',
    'in-use',
    (site) => site.edit(site.find('Namespace', 'shop'), { metadata: { deletionTimestamp: '2026-11-21T14:00:00Z' } }),
  ],
])('refuses %s before it changes anything', async (_, code, change) => {
  const site = storageCluster()
  const name = await site.release('data')
  change(site)
  const state = () => [site.all('PersistentVolume'), site.all('PersistentVolumeClaim')]
  const before = state()
  await expect(site.restore(name)).rejects.toMatchObject({ code: `volume.${code}` })
  expect(state()).toEqual(before)
})

test('refuses to take a volume from its claim', async () => {
  const site = storageCluster()
  const name = site.bind('data')
  await site.pass()
  await expect(site.restore(name, { to: { name: 'other' } })).rejects.toMatchObject({ code: 'volume.in-use' })
})

test("restores an operator's volume only under another name, and without its labels", async () => {
  const site = storageCluster()
  const name = await site.release('db-1', { metadata: CNPG })
  await expect(site.restore(name)).rejects.toMatchObject({ code: 'volume.operator-owned' })
  await site.restore(name, { to: { name: 'rescue' } })
  expect(site.claim('rescue').metadata.labels).toEqual({})
})

test('loses no volume when it is interrupted, and races with the engine and the controllers', async () => {
  const event = fc.constantFrom('nothing', 'nothing', 'controllers', 'controllers', 'engine', 'interrupt')
  await fc.assert(
    fc.asyncProperty(
      fc.constantFrom('absent', 'pending', 'bound'),
      fc.array(event, { maxLength: 60, size: 'max' }),
      async (start, events) => {
        const site = storageCluster()
        const name = await site.release('data', { metadata: HELM })
        const engine = (): void => {
          if (site.claim('data') === undefined) site.addClaim('data', { metadata: HELM })
          const { status, metadata } = site.claim('data')
          if (status?.phase === 'Bound' && metadata.deletionTimestamp === undefined) site.addPod('shop', 'data')
        }
        if (start !== 'absent') engine()
        if (start === 'bound') site.reconcile()
        const seen = new Set<string>()
        const queue = [...events]
        const interrupted = new Error('interrupted')
        site.beforeRequest = () => {
          const next = queue.shift()
          if (next === 'controllers') site.reconcile()
          if (next === 'engine') engine()
          for (const volume of site.all('PersistentVolume')) seen.add(volume.metadata.name)
          if (next === 'interrupt') throw interrupted
        }
        for (let isDone = false; !isDone;)
          isDone = await site.restore(name).then(
            () => true,
            (error: unknown) => (error === interrupted ? false : Promise.reject(error)),
          )
        site.reconcile()
        expect(site.claim('data')).toMatchObject({ metadata: HELM, spec: { volumeName: name } })
        expect([...seen].map(site.policy)).toEqual([...seen].map(() => 'Retain'))
      },
    ),
    { numRuns: 200 },
  )
})

test('does not delete a claim whose volume was provisioned after the volumes were listed', async () => {
  for (let point = 1; point <= 30; point++) {
    const site = storageCluster()
    const name = await site.release('data')
    let requests = 0
    let late: string | undefined
    // The provisioner had started before the reservation, so it does not see it.
    site.beforeRequest = () => {
      if (++requests !== point || site.claim('data') !== undefined) return
      const reserved = site.volume(name)
      site.remove(reserved)
      late = site.bind('data')
      site.store(reserved)
    }
    await site.restore(name)
    expect([point, site.policy(late ?? name)]).toEqual([point, 'Retain'])
  }
})
