import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { argocd } from '../../../argocd/index.ts'
import { fleet } from '../../../fleet/index.ts'
import { flux } from '../../../flux/index.ts'
import type { KubeObject } from '../../../src/core/model/component.ts'
import { describeKeyAge, deployKeyRows } from '../../../src/core/report/rotation/key-table.ts'
import { rotationSection } from '../../../src/core/report/rotation/deploy-key.ts'
import {
  advanceRotation,
  deployKeyTitle,
  dueAt,
  nextAction,
  type RecordedKey,
  type Rotation,
  type RotationEvent,
} from '../../../src/core/rotation/deploy-key.ts'
import { sampleSpec } from '../renderers/sample.ts'
import { statusFrom } from '../../support/engine-status.ts'

const AT = '2026-11-21T12:00:00.000Z'
const key = (id: string): RecordedKey => ({
  id,
  title: deployKeyTitle('home', `SHA256:key-${id}`),
  publicKey: `ssh-ed25519 ${id}`,
  fingerprint: `SHA256:key-${id}`,
  registeredAt: '2026-08-01T00:00:00.000Z',
})
const asked: Rotation = {
  id: 'r1',
  cluster: 'home',
  cause: { kind: 'person', login: 'ada', pull: 7 },
  askedAt: AT,
  old: [key('1')],
  oldGone: false,
  state: 'asked',
}
const EVENTS: readonly RotationEvent[] = [
  { kind: 'minted', publicKey: 'ssh-ed25519 2', fingerprint: 'SHA256:key-2' },
  { kind: 'registered', key: key('2') },
  { kind: 'delivered', fingerprint: 'SHA256:key-2', stamp: AT, at: AT },
  { kind: 'verified', fingerprint: 'SHA256:key-2', at: AT },
  { kind: 'old-removed', at: AT },
  { kind: 'forgotten', fingerprint: 'SHA256:key-2', at: AT },
]
function after(events: readonly RotationEvent[], from: Rotation = asked): Rotation {
  return events.reduce<Rotation>(advanceRotation, from)
}

describe('a deploy key rotation', () => {
  test('passes through each state, alternating between app and runner', () => {
    const moves = EVENTS.map((_, at) => {
      const rotation = after(EVENTS.slice(0, at))
      const move = nextAction(rotation)
      return `${rotation.state}: ${move.by}${move.by === 'nobody' ? '' : ` ${move.act}`}`
    })
    expect(moves).toEqual([
      'asked: runner mint',
      'minted: app register',
      'added: runner deliver',
      'delivered: runner verify',
      'verified: app remove-old',
      'removed: runner forget',
    ])
    expect(after(EVENTS)).toMatchObject({ state: 'done', oldGone: true, fresh: { id: '2' } })
    expect(nextAction(after(EVENTS))).toEqual({ by: 'nobody' })
  })

  test('removes the old key only after a fetch with the new one, in any order of events', () => {
    const others: readonly RotationEvent[] = [
      { kind: 'verified', fingerprint: 'SHA256:key-3', at: AT },
      { kind: 'delivered', fingerprint: 'SHA256:key-1', stamp: AT, at: AT },
      { kind: 'minted', publicKey: 'ssh-ed25519 1', fingerprint: 'SHA256:key-1' },
      { kind: 'trouble', problem: { code: 'x', what: 'something', retry: 'later' }, at: AT },
    ]
    fc.assert(
      fc.property(fc.array(fc.constantFrom(...EVENTS, ...others), { maxLength: 40 }), (events) => {
        let verified = false
        let rotation: Rotation = asked
        for (const event of events) {
          const move = nextAction(rotation)
          const next = advanceRotation(rotation, event)
          verified ||= next.state === 'verified'
          const removes = move.by === 'app' && move.act === 'remove-old'
          expect({ verified, removes, gone: next.oldGone }).toEqual(
            verified ? { verified, removes, gone: next.oldGone } : { verified, removes: false, gone: false },
          )
          expect(advanceRotation(next, event).state).toBe(next.state)
          rotation = next
        }
      }),
    )
  })

  test('removes a compromised key first in any state, then continues', () => {
    for (let at = 0; at < 4; at += 1) {
      const hurried = after([
        ...EVENTS.slice(0, at),
        { kind: 'compromised', cause: { kind: 'compromise', login: 'ada' } },
      ])
      expect(nextAction(hurried)).toEqual({ by: 'app', act: 'remove-old' })
      const cut = advanceRotation(hurried, { kind: 'old-removed', at: AT })
      expect(cut).toMatchObject({ state: hurried.state, oldGone: true })
      expect(after(EVENTS.slice(at), cut)).toMatchObject({ state: 'done', oldGone: true })
    }
  })

  test('records a failure once, with its start time, and clears it on progress', () => {
    const problem = { code: 'forge.unavailable', what: 'the forge is silent', remedy: 'Wait.', retry: 'later' } as const
    const first = advanceRotation(after(EVENTS.slice(0, 3)), { kind: 'trouble', problem, at: AT })
    const again = advanceRotation(first, { kind: 'trouble', problem, at: '2026-11-21T12:05:00.000Z' })
    expect(again).toBe(first)
    expect(rotationSection(first)).toContain('✖ the forge is silent. The current key is still valid')
    expect(rotationSection(first)).toContain('**Next:** Wait.')
    expect(advanceRotation(first, EVENTS[3]!)).not.toHaveProperty('trouble')
  })
})

test('shows completed and next stages in the comment', () => {
  expect(rotationSection(after(EVENTS.slice(0, 3)))).toMatchInlineSnapshot(`
    "### \`home\`: rotating the deploy key

    Requested by ada.

    ✔ Generate a key pair on the runner \`key-2\`<br>
    ✔ Register the public key as read-only<br>
    ✔ Install the private key in the cluster<br>
    ◐ Verify a fetch with the new key<br>
    ○ Remove the old key from the repository<br>
    ○ Delete the old private key"
  `)
})

test('lists both keys in the key table, with the due date of the one in use', () => {
  const rotation = after(EVENTS.slice(0, 3))
  const rows = deployKeyRows('home', [key('1'), { ...key('2'), registeredAt: AT }], rotation, '90d')
  expect(rows.map(({ key: id, state, due }) => [id, state, due])).toEqual([
    ['SHA256:key-1', 'old', undefined],
    ['SHA256:key-2', 'in use', '2027-02-19T12:00:00.000Z'],
  ])
  expect(describeKeyAge(rows[1]!, Date.parse('2026-12-01T12:00:00.000Z'))).toBe('10 days old, due in 80 days')
  const [old] = deployKeyRows('home', [key('1')], undefined, '90d')
  expect(describeKeyAge(old!, Date.parse(AT))).toBe('112 days old, overdue by 22 days')
  expect(dueAt(AT, '1d')).toBe('2026-11-22T12:00:00.000Z')
})

/** The statuses in these tests are as the real controllers write them. */
describe('a fetch is confirmed', () => {
  const stamp = '2026-11-21T12:00:00.123Z'
  const ready = (status: string) => [{ type: 'Ready', status, reason: 'R', message: 'words' }]

  test('for Flux once it has handled this request, not an earlier one, and is ready', () => {
    const source = (status: object): KubeObject => ({
      apiVersion: 'source.toolkit.fluxcd.io/v1',
      kind: 'GitRepository',
      metadata: { name: 'flux-system', generation: 2 } as KubeObject['metadata'],
      status,
    })
    const handled = { lastHandledReconcileAt: stamp, observedGeneration: 2 }
    expect(flux.readFetch([source({ ...handled, conditions: ready('True') })], stamp)).toEqual({ state: 'fetched' })
    const earlier = { ...handled, lastHandledReconcileAt: '2026-11-21T11:59:59.000Z', conditions: ready('True') }
    expect(flux.readFetch([source(earlier)], stamp)).toEqual({ state: 'waiting' })
    expect(flux.readFetch([source({ ...handled, observedGeneration: 1, conditions: ready('True') })], stamp)).toEqual({
      state: 'waiting',
    })
    expect(flux.readFetch([source({ ...handled, conditions: ready('False') })], stamp)).toEqual({
      state: 'failed',
      message: 'R: words',
    })
    expect(flux.readFetch([], stamp)).toEqual({ state: 'waiting' })
  })

  test('for Flux once it has handled a later request that replaced ours, whatever its value', () => {
    // The status that source-controller 1.9.3 wrote after a manual `kubectl annotate`.
    const theirs = '1795256928.330180472'
    const source = (asked: string | undefined, handled: string | undefined, ready = 'True'): KubeObject => ({
      apiVersion: 'source.toolkit.fluxcd.io/v1',
      kind: 'GitRepository',
      metadata: {
        name: 'demo',
        generation: 3,
        annotations: asked === undefined ? {} : { 'reconcile.fluxcd.io/requestedAt': asked },
      } as KubeObject['metadata'],
      status: {
        artifact: { lastUpdateTime: '2026-11-21T10:59:54Z', revision: `main@sha1:${'3'.repeat(40)}` },
        conditions: [{ type: 'Ready', status: ready, observedGeneration: 3, reason: 'R', message: 'words' }],
        ...(handled === undefined ? {} : { lastHandledReconcileAt: handled }),
        observedGeneration: 3,
      },
    })
    const state = (...given: Parameters<typeof source>) => flux.readFetch([source(...given)], stamp).state
    expect(state(theirs, theirs)).toBe('fetched')
    expect(state(theirs, theirs, 'False')).toBe('failed')
    // Our request was handled, and the next one is pending.
    expect(state(theirs, stamp)).toBe('fetched')
    // Handled before our request, although its value sorts later.
    expect(state(stamp, '2099-01-01T00:00:00Z')).toBe('waiting')
    expect(state(theirs, '2026-11-21T12:00:00.100Z')).toBe('waiting')
    expect(state(undefined, theirs)).toBe('waiting')
    expect(state(undefined, undefined)).toBe('waiting')
  })

  test('for Argo CD once the refresh annotation is gone and the comparison has a commit', () => {
    const application = (annotations: Record<string, string>, status: object): KubeObject => ({
      apiVersion: 'argoproj.io/v1alpha1',
      kind: 'Application',
      metadata: { name: 'slipway', annotations },
      status,
    })
    const synced = { sync: { status: 'Synced', revision: 'a'.repeat(40) } }
    const asking = { 'argocd.argoproj.io/refresh': 'hard' }
    expect(argocd.readFetch([application({}, synced)], stamp)).toEqual({ state: 'fetched' })
    expect(argocd.readFetch([application(asking, synced)], stamp)).toEqual({ state: 'waiting' })
    const failing = { ...synced, conditions: [{ type: 'ComparisonError', message: 'no access' }] }
    expect(argocd.readFetch([application({}, failing)], stamp)).toEqual({
      state: 'failed',
      message: 'ComparisonError: no access',
    })
    expect(argocd.readFetch([application({}, { sync: { status: 'Unknown' } })], stamp)).toEqual({ state: 'waiting' })
  })

  test('for Fleet once it has polled since the request and the commit has a job', () => {
    const [{ patch } = { patch: undefined }] = fleet.requestFetch(sampleSpec('fleet'), stamp)
    const commit = 'a'.repeat(40)
    const repo = (status: object): KubeObject => ({
      apiVersion: 'fleet.cattle.io/v1alpha1',
      kind: 'GitRepo',
      metadata: { name: 'slipway', generation: 3 } as KubeObject['metadata'],
      status: { observedGeneration: 3, commit, pollingCommit: commit, gitJobStatus: 'Current', ...status },
    })
    const before = repo({ lastPollingTriggered: '2026-11-21T11:59:30Z' })
    if (typeof patch !== 'function') throw new Error('asks for nothing')
    const { metadata, spec } = patch(before) as Pick<KubeObject, 'metadata'> & { spec: { pollingInterval: string } }
    expect(spec.pollingInterval).toMatch(/^60[0-9]{6}us$/)
    const asked = (status: object): KubeObject => {
      const object = repo({ conditions: [{ type: 'GitPolling', status: 'True' }], ...status })
      return { ...object, metadata: { ...object.metadata, ...metadata } }
    }
    const polled = { lastPollingTriggered: '2026-11-21T12:00:01Z' }
    expect(fleet.readFetch([asked(polled)], stamp)).toEqual({ state: 'fetched' })
    expect(statusFrom(fleet, [asked(polled)], [])).toEqual({ state: 'ready', commit })
    for (const status of [
      { lastPollingTriggered: '2026-11-21T11:59:30Z' },
      { ...polled, observedGeneration: 2 },
      { ...polled, gitJobStatus: 'InProgress' },
      { ...polled, pollingCommit: 'b'.repeat(40) },
    ]) {
      expect(fleet.readFetch([asked(status)], stamp)).toEqual({ state: 'waiting' })
      expect(statusFrom(fleet, [asked(status)], [])).toMatchObject({ state: 'progressing', commit })
    }
    const refused = { conditions: [{ type: 'GitPolling', status: 'False', message: 'no access' }] }
    const earlier = { ...refused, lastPollingTriggered: '2026-11-21T11:59:30Z' }
    expect(fleet.readFetch([asked(earlier)], stamp)).toEqual({ state: 'waiting' })
    expect(fleet.readFetch([asked({ ...polled, ...refused })], stamp)).toEqual({
      state: 'failed',
      message: 'GitPolling: no access',
    })
  })
})
