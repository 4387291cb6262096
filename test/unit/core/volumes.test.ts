import { describe, expect, test } from 'vitest'
import { volumeEvents } from '../../../src/app/notify/volume-events.ts'
import { parseClusterSpec } from '../../../src/blueprint/spec.ts'
import { volumesText } from '../../../src/cli/output/volumes.ts'
import { type Facts, noFacts, type ReleasedVolume, type VolumeFacts } from '../../../src/core/model/facts.ts'
import { addedRisk } from '../../../src/core/policy/risk.ts'
import { headline } from '../../../src/core/report/plan-summary.ts'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import { volumesSection } from '../../../src/http/dashboard/volumes-section.ts'
import { starterCluster } from '../../../templates/starters/cluster.ts'
import { applied, homeSpec, host, planOf } from './plan-spec.ts'

const retaining = (retainDeleted: string, ...exemptClasses: string[]) =>
  homeSpec({ storage: { retainDeleted, exemptClasses } })
const NONE: VolumeFacts = { protected: 0, unprotected: 0, released: [], retainedByNode: {} }

function running(spec: BuiltSpec, volumes?: Partial<VolumeFacts>): Facts {
  const facts = applied(planOf(spec), noFacts('home'))
  if (volumes === undefined) return facts
  return {
    ...facts,
    kubernetes: { ...facts.kubernetes!, volumes: { ...NONE, ...facts.kubernetes!.volumes, ...volumes } },
  }
}

test.each([
  ['7d', '7d'],
  ['1w', '7d'],
  ['168h', '7d'],
  ['7 days', '7d'],
  ['off', 'off'],
  ['false', 'off'],
  ['7', undefined],
  ['30m', undefined],
  ['true', undefined],
])('reads retainDeleted: %s as %s', (written, read) => {
  const text = starterCluster().replace('retainDeleted: 7d', `retainDeleted: ${written}`)
  const { spec } = parseClusterSpec(text, 'clusters/home/cluster.yaml', { repository: homeSpec().repository })
  expect(spec?.storage?.retainDeleted).toBe(read)
})

describe('plans', () => {
  test('an undecided cluster gets a note, and its plan is unchanged', () => {
    const facts = running(homeSpec(), { unprotected: 2 })
    const note = expect.stringContaining('storage.retainDeleted')
    expect(planOf(homeSpec(), facts).digest).toBe(planOf(homeSpec(), running(homeSpec())).digest)
    expect(planOf(homeSpec(), facts).notes).toContainEqual(note)
    expect(planOf(retaining('off'), facts).steps).toEqual([])
    expect(planOf(retaining('off'), facts).notes ?? []).not.toContainEqual(note)
  })

  test.each([
    ['turning it on', homeSpec(), retaining('7d'), false],
    ['a longer period', retaining('7d'), retaining('30d'), false],
    ['one exemption less', retaining('7d', 'nfs'), retaining('7d'), false],
    ['a shorter period', retaining('7d'), retaining('6d'), true],
    ['an exemption', retaining('7d'), retaining('30d', 'nfs'), true],
    ['turning it off', retaining('7d'), retaining('off'), true],
    ['removing the setting', retaining('7d'), homeSpec(), true],
  ])('%s', (_, before, after, needsApproval) => {
    const facts = running(before)
    const plan = planOf(after, facts)
    expect(plan.steps[0]?.step).toMatchObject({ kind: 'set-volume-retention', ...(needsApproval && { weakens: true }) })
    expect(plan.destroys.map(({ kind }) => kind)).toEqual(needsApproval ? ['retention'] : [])
    expect(headline(plan).includes('volume retention is weakened')).toBe(needsApproval)
    expect(planOf(after, applied(plan, facts)).steps).toEqual([])
  })

  test('the approval of one weakening does not cover another', () => {
    const facts = running(retaining('7d'))
    expect(addedRisk(planOf(retaining('6d'), facts), planOf(retaining('off'), facts))).toHaveLength(1)
  })

  test('removing an existing host needs approval for each retained volume on it', () => {
    const spec = retaining('7d')
    const before = { ...spec, machines: [...spec.machines, host('nuc')] }
    const volumes = [{ name: 'pvc-1', claim: 'shop/data', size: '1Gi' }]
    const without = planOf(spec, running(before, { retainedByNode: { 'w-1': volumes } }))
    const plan = planOf(spec, running(before, { retainedByNode: { nuc: volumes } }))
    expect(without.destroys).toEqual([])
    expect(plan.destroys).toMatchObject([{ kind: 'volume', name: 'shop/data' }])
    expect(headline(plan)).toBe('1 machine leaves, 1 volume is lost, no machine is destroyed')
    expect(addedRisk(without, plan)).toHaveLength(1)
  })
})

describe('reports', () => {
  const volume: ReleasedVolume = {
    name: 'pvc-1',
    state: 'retained',
    claim: 'shop/data',
    size: '20Gi',
    storageClass: 'local-path',
    node: 'w-1',
    releasedAt: '2026-11-21T12:00:00.000Z',
    expiresAt: '2026-11-28T12:00:00.000Z',
  }
  const now = '2026-11-21T12:01:00.000Z'
  const types = (change: Partial<ReleasedVolume>, at: string) =>
    volumeEvents('home', [{ ...volume, ...change }], at).due.map(({ type }) => type)

  test('status, the dashboard and the notification name the claim, size, expiry and command', () => {
    const facts = { ...NONE, released: [volume] }
    const texts = [
      volumesText('home', facts, Date.parse(now)),
      JSON.stringify(volumesSection('home', facts, Date.parse(now))),
      volumeEvents('home', [volume], now).due[0]?.text,
    ]
    for (const text of texts)
      for (const part of ['shop/data', '20Gi', '2026-11-28 12:00', 'slipway volumes restore home pvc-1'])
        expect(text).toContain(part)
  })

  test('a volume is announced again a day before it expires, unless it was short-lived', () => {
    const reminderAt = '2026-11-27T12:00:00.000Z'
    expect(volumeEvents('home', [volume], now).upcoming).toEqual([reminderAt])
    expect(types({}, now)).toEqual(['volume.released'])
    expect(types({}, reminderAt)).toEqual(['volume.released', 'volume.expiring'])
    expect(types({ shortLived: true }, reminderAt)).toEqual([])
  })

  test('a claim that came back without its data is announced with the restore, and not as expiring', () => {
    const [held, late] = [{ ...volume, succeeded: true } as const, '2026-12-24T12:00:00.000Z']
    expect(volumeEvents('home', [held], late).due).toMatchObject([
      { type: 'volume.purge-postponed', text: expect.stringContaining('slipway volumes restore home pvc-1') },
    ])
    const text = volumesText('home', { ...NONE, released: [held] }, Date.parse(late))
    expect(text).toContain('created again without its earlier data')
    expect(text).not.toContain('expired')
  })

  test('a purge that hangs and a full disk are announced', () => {
    const purging = { state: 'purging', purgeStartedAt: now } as const
    expect(types(purging, now)).toEqual([])
    expect(types(purging, '2026-11-21T12:16:00.000Z')).toEqual(['volume.purge-failed'])
    expect(types({ diskPressure: true }, now)).toContain('volume.disk-pressure')
  })
})
