import { describe, expect, test } from 'vitest'
import { DAY_MS } from '../../../src/core/base/duration.ts'
import { expire, type ExpiryContext, whyNotPurgeable } from '../../../src/core/volumes/expire.ts'
import { releasedVolumes } from '../../../src/core/volumes/facts.ts'
import { type Claim, type Mark, type Volume, volumePatch } from '../../../src/core/volumes/objects.ts'
import { isAtRisk, protect, VERIFY_NAMESPACE, weaken } from '../../../src/core/volumes/protect.ts'
import { nextRestoreAction, type RestoreState } from '../../../src/core/volumes/restore.ts'
import { readStorage } from '../../../src/core/volumes/storage.ts'

const day = (count: number): number => Date.UTC(2026, 10, 1) + count * DAY_MS
const iso = (count: number): string => new Date(day(count)).toISOString()
const WEEK = { days: 7, exemptClasses: [] }
const TARGET = { namespace: 'shop', name: 'data' }
const BINDING = { storageClass: 'local-path', attributesClass: '', volumeMode: 'Filesystem', deleting: false }
const TEMPLATE = { labels: {}, annotations: {}, accessModes: ['ReadWriteOnce'], request: '1Gi' }
const CLAIM: Claim = {
  ...BINDING,
  ...TARGET,
  uid: 'c1',
  phase: 'Bound',
  volumeName: 'pv-1',
  ephemeral: false,
  template: TEMPLATE,
}
const BOUND: Volume = {
  ...BINDING,
  name: 'pv-1',
  resourceVersion: '1',
  phase: 'Bound',
  reclaimPolicy: 'Retain',
  provisioned: true,
  size: '1Gi',
  accessModes: ['ReadWriteOnce'],
  claimRef: { ...TARGET, uid: 'c1' },
  node: undefined,
  storage: readStorage('pv-1', { hostPath: { path: '/data/pv-1' } }),
  createdAt: day(-30),
  phaseSince: day(0),
  mark: { days: 7 },
  template: TEMPLATE,
}
const period = (from: number, to: number) => ({ claimUid: 'c1', since: iso(from), expiresAt: iso(to) })
const STAMP: Mark = { days: 7, released: period(0, 7) }
const RELEASED: Volume = { ...BOUND, phase: 'Released', mark: STAMP }

describe('expiry', () => {
  const on = (count: number, change: Partial<ExpiryContext> = {}): ExpiryContext => ({
    claims: [],
    volumes: [],
    clocks: { earliest: day(count), latest: day(count) },
    days: 0,
    epoch: undefined,
    history: {},
    restartedAt: 0,
    purgeAfterMs: DAY_MS,
    ...change,
  })
  const stamped = (mark: Mark) => ({ kind: 'stamp', mark })

  test('an unrelated claim does not delay a purge', () => {
    expect(
      expire(RELEASED, on(7, { claims: [{ ...CLAIM, name: 'other', uid: 'c2', volumeName: 'pv-2' }] }))?.kind,
    ).toBe('due')
  })

  describe('with a new claim of the same name', () => {
    const claims = [{ ...CLAIM, uid: 'c2', volumeName: 'pv-2' }]
    const second = (createdAt: number): Volume => ({
      ...BOUND,
      name: 'pv-2',
      createdAt,
      storage: readStorage('pv-2', { hostPath: { path: '/data/pv-2' } }),
    })
    const mark: Mark = { days: 7, released: { ...period(0, 7), shared: true } }

    test.each([
      ['on an empty volume', { claims, volumes: [RELEASED, second(day(1))] }],
      ['that is pending', { claims: [{ ...CLAIM, uid: 'c2', volumeName: undefined }], volumes: [RELEASED] }],
    ])('a claim %s holds the purge back, and is reported', (_, state) => {
      expect(expire(RELEASED, on(99, state))).toEqual(stamped(mark))
      expect(expire({ ...RELEASED, mark }, on(99, state))).toBeUndefined()
      expect(releasedVolumes(state.volumes, [], state.claims)).toMatchObject([{ name: 'pv-1', succeeded: true }])
      expect(whyNotPurgeable(RELEASED, state)).toBeUndefined()
    })

    test('the period starts again when that claim is deleted', () => {
      expect(expire({ ...RELEASED, mark }, on(99))).toEqual(stamped({ days: 7, released: period(99, 106) }))
    })

    test('the volume that a restore has displaced expires, and so does a short-lived one', () => {
      expect(expire(RELEASED, on(7, { claims, volumes: [second(day(-60))] }))?.kind).toBe('due')
      const brief: Mark = { days: 7, released: { ...period(0, 1), shortLived: true } }
      expect(expire({ ...RELEASED, mark: brief }, on(7, { claims, volumes: [second(day(1))] }))?.kind).toBe('due')
    })
  })

  test.each<[string, Partial<Volume>, readonly Claim[]]>([
    ['that Slipway did not retain', { mark: undefined }, []],
    ['that is being deleted', { deleting: true }, []],
    ['that is bound', { phase: 'Bound' }, []],
    ['whose reclaim failed', { phase: 'Failed' }, []],
    ['that is reserved', { claimRef: { ...TARGET, uid: undefined } }, []],
    ['whose claim exists', {}, [{ ...CLAIM, volumeName: undefined }]],
    ['that another claim names', {}, [{ ...CLAIM, uid: 'c2' }]],
  ])('never purges a volume %s', (_, change, claims) => {
    expect(whyNotPurgeable({ ...RELEASED, ...change }, { claims, volumes: [] })).toBeDefined()
    expect(expire({ ...RELEASED, ...change }, on(99, { claims }))).toBeUndefined()
  })

  test("does not purge an expired volume while the cluster's clock is unknown", () => {
    expect(expire(RELEASED, on(99))?.kind).toBe('due')
    expect(expire(RELEASED, on(99, { clocks: { earliest: undefined, latest: day(99) } }))).toBeUndefined()
  })

  test('does not purge an expired volume whose storage cannot be told from that of another', () => {
    const iscsi = (name: string, lun: number) => ({ name, storage: readStorage(name, { iscsi: { lun } }) })
    const mark: Mark = { days: 7, released: { ...period(0, 7), shared: true } }
    const volume = { ...RELEASED, ...iscsi('pv-1', 1), mark }
    expect(expire(volume, on(99, { volumes: [volume, { ...BOUND, ...iscsi('pv-2', 2) }] }))).toBeUndefined()
  })

  test('a longer period moves the expiry later, and a shorter one changes nothing', () => {
    expect(expire(RELEASED, on(8, { days: 30 }))).toEqual(stamped({ days: 30, released: period(0, 30) }))
    expect(expire(RELEASED, on(6, { days: 3 }))).toBeUndefined()
  })

  test('does not start a period for a bound volume', () => {
    expect(expire(BOUND, on(1))).toBeUndefined()
  })

  test('records once that a purge was started by hand', () => {
    const deleting = { ...RELEASED, reclaimPolicy: 'Delete' }
    expect(expire(deleting, on(1))?.kind).toBe('purged-by-hand')
    expect(expire({ ...deleting, mark: { ...STAMP, purgeStartedAt: iso(1) } }, on(2))).toBeUndefined()
  })

  test('starts a new period for a volume whose purge was undone', () => {
    const rescued = { ...RELEASED, mark: { ...STAMP, purgeStartedAt: iso(7) } }
    expect(expire(rescued, on(8))).toEqual(stamped({ days: 7, released: period(8, 15) }))
  })

  test('starts the period by the latest clock', () => {
    const expected = stamped({ days: 7, released: period(3, 10) })
    expect(expire({ ...RELEASED, mark: { days: 7 } }, on(1, { clocks: { earliest: day(1), latest: day(3) } }))).toEqual(
      expected,
    )
    expect(expire({ ...RELEASED, mark: { days: 7 }, phaseSince: day(3) }, on(1))).toEqual(expected)
  })

  test('gives the full period to a volume with a negative lifetime, or one that took part in a restore', () => {
    const released = period(0, 7)
    expect(expire({ ...RELEASED, mark: { days: 7 }, createdAt: day(1) }, on(0))).toEqual(stamped({ days: 7, released }))
    const mark = { days: 7, fullPeriod: true } as const
    expect(expire({ ...RELEASED, mark, createdAt: day(0) }, on(0))).toEqual(stamped({ ...mark, released }))
  })
})

describe('protection', () => {
  test('skips volumes that are released, or belong to `slipway verify`', () => {
    const exposed = { ...BOUND, reclaimPolicy: 'Delete', mark: undefined }
    expect(isAtRisk(exposed, undefined, undefined)).toBe(true)
    expect(isAtRisk({ ...exposed, phase: 'Released' }, CLAIM, WEEK)).toBe(false)
    const claimRef = { namespace: VERIFY_NAMESPACE, name: 'test', uid: 'c1' }
    expect(isAtRisk({ ...exposed, claimRef }, CLAIM, WEEK)).toBe(false)
  })

  test.each<[string, Volume, Claim | undefined]>([
    ['that is released', RELEASED, CLAIM],
    ['whose claim is gone although its phase is still Bound', { ...BOUND, mark: STAMP }, undefined],
    ['that the user retained', { ...BOUND, mark: undefined }, CLAIM],
  ])('a change of the settings does not reach a volume %s', (_, volume, claim) => {
    expect(weaken(volume, claim, undefined)).toBeUndefined()
    expect(protect(volume, claim, { ...WEEK, days: 30 })).toBeUndefined()
  })

  test('a shorter period keeps the volume retained, and never lengthens its own', () => {
    const restored = { ...BOUND, mark: { days: 7, fullPeriod: true } } as const
    expect(weaken(restored, CLAIM, { ...WEEK, days: 3 })).toEqual(
      volumePatch(BOUND, { mark: { days: 3, fullPeriod: true } }),
    )
    for (const days of [7, 8]) expect(weaken(BOUND, CLAIM, { ...WEEK, days })).toBeUndefined()
  })

  test('removes the mark of a volume that was set to Delete while retention is off', () => {
    expect(protect({ ...BOUND, reclaimPolicy: 'Delete' }, CLAIM, undefined)).toEqual(
      volumePatch(BOUND, { mark: null, template: null }),
    )
  })
})

describe('restore', () => {
  const RESERVED: Volume = { ...RELEASED, phase: 'Available', claimRef: { ...TARGET, uid: undefined } }
  const NEW_CLAIM: Claim = { ...CLAIM, uid: 'c2', volumeName: 'pv-2' }
  const DISPLACED: Volume = { ...BOUND, name: 'pv-2', claimRef: { ...TARGET, uid: 'c2' } }
  const SAVED: Volume = { ...DISPLACED, mark: { days: 7, fullPeriod: true } }
  const next = (change: Partial<RestoreState>) =>
    nextRestoreAction({
      cluster: 'home',
      volume: RESERVED,
      target: TARGET,
      volumes: [],
      claims: [],
      retention: WEEK,
      nodes: [],
      namespace: { apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'shop' } },
      pods: [],
      ...change,
    })

  test('is done only when both the claim and the volume are bound', () => {
    expect(next({ volume: BOUND, claims: [CLAIM] }).kind).toBe('done')
    expect(next({ volume: BOUND, claims: [{ ...CLAIM, phase: 'Pending' }] }).kind).toBe('wait')
    expect(next({ volume: { ...BOUND, phase: 'Available' }, claims: [CLAIM] }).kind).toBe('wait')
  })

  test.each<[string, Partial<RestoreState>, string]>([
    [
      'a claim that another volume is reserved for',
      { volume: RELEASED, volumes: [{ ...RESERVED, name: 'pv-2' }] },
      'volume.in-use',
    ],
    ["a pod's ephemeral claim", { claims: [{ ...NEW_CLAIM, ephemeral: true }] }, 'volume.mismatch'],
    [
      'a volume whose node is gone',
      { volume: { ...RESERVED, node: 'w-1' }, nodes: [{ apiVersion: 'v1', kind: 'Node', metadata: { name: 'w-2' } }] },
      'volume.mismatch',
    ],
  ])('refuses %s', (_, change, code) => {
    expect(next(change)).toMatchObject({ kind: 'refuse', problem: { code } })
  })

  test('of two volumes that are reserved for one claim, the first by name goes on', () => {
    const volumes = [RESERVED, { ...RESERVED, name: 'pv-2' }]
    expect(volumes.map((volume) => next({ volume, volumes }).kind)).toEqual(['create', 'refuse'])
  })

  test('moves a reservation to the target, and gives the volume the full period', () => {
    const volume = { ...RESERVED, claimRef: { ...TARGET, name: 'other', uid: undefined } }
    const patch = volumePatch(volume, { reserveFor: TARGET, template: TEMPLATE, mark: { ...STAMP, fullPeriod: true } })
    expect(next({ volume })).toMatchObject({ kind: 'patch', patch })
  })

  test("stores the new claim's labels before it deletes that claim", () => {
    const claims = [{ ...NEW_CLAIM, template: { ...TEMPLATE, labels: { app: 'shop' } } }]
    expect(next({ claims, volumes: [SAVED] })).toMatchObject({ kind: 'patch', volume: 'pv-1' })
  })

  test('gives an already protected volume the full period before it displaces it', () => {
    const patch = volumePatch(DISPLACED, {
      reclaimPolicy: 'Retain',
      mark: { days: 30, fullPeriod: true },
      template: TEMPLATE,
    })
    const retention = { ...WEEK, days: 30 }
    expect(next({ claims: [NEW_CLAIM], volumes: [DISPLACED], retention })).toMatchObject({ volume: 'pv-2', patch })
  })

  test('deletes a claim only if its own volume was seen retained, or is lost', () => {
    expect(next({ claims: [NEW_CLAIM], volumes: [SAVED] }).kind).toBe('delete')
    expect(next({ claims: [{ ...NEW_CLAIM, phase: 'Lost' }] }).kind).toBe('delete')
    for (const other of [
      { ...SAVED, name: 'pv-3' },
      { ...SAVED, claimRef: { ...TARGET, uid: 'c3' } },
    ])
      expect(next({ claims: [NEW_CLAIM], volumes: [other] }).kind).toBe('wait')
  })

  test('deletes only the pods that block the deletion of the claim', () => {
    const volumes = [{ emptyDir: {} }, { persistentVolumeClaim: { claimName: 'data' } }]
    const pod = (name: string, spec: object, metadata = {}) => ({
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { name, namespace: TARGET.namespace, ...metadata },
      spec: { volumes, ...spec },
    })
    const others = [pod('pending', {}), pod('ending', { nodeName: 'w-1' }, { deletionTimestamp: iso(0) })]
    const state = { claims: [{ ...NEW_CLAIM, deleting: true }], volumes: [SAVED] }
    expect(next({ ...state, pods: [...others, pod('running', { nodeName: 'w-1' })] })).toMatchObject({
      objects: [{ name: 'running' }],
    })
    expect(next({ ...state, pods: others }).kind).toBe('wait')
  })

  test.each([
    ['512Mi', '512Mi'],
    ['1024Mi', '1024Mi'],
    ['2Gi', '1Gi'],
  ])('recreates a claim that requested %s with %s, for this volume', (request, storage) => {
    const volume = { ...RESERVED, attributesClass: 'fast', template: { ...TEMPLATE, request } }
    expect(next({ volume })).toMatchObject({
      object: { spec: { resources: { requests: { storage } }, volumeName: 'pv-1', volumeAttributesClassName: 'fast' } },
    })
  })
})
