import { describe, expect, test } from 'vitest'
import { parse } from 'yaml'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { engineOf } from '../../../src/blueprint/engines.ts'
import { removedUnitFiles, unprotectedRemovals } from '../../../src/blueprint/removals.ts'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import { compareComponents } from '../../../src/review/compare/components.ts'
import { componentSettings } from '../../../templates/components/index.ts'
import type { Data } from './readers/read.ts'
import { ciliumWithEverything, everyComponent, sampleSpec } from './sample.ts'

const storage = componentSettings.parse({ longhorn: {}, snapshots: {} })

/** What each engine's documentation requires for a removal to touch nothing. */
const KEEPS = {
  flux: (unit: Data): boolean => unit['spec'].prune === false,
  fleet: (unit: Data): boolean => unit['keepResources'] === true,
  argocd: ({ metadata: { annotations, finalizers }, spec }: Data): boolean =>
    finalizers === undefined &&
    (spec.source.chart === undefined ||
      (annotations['argocd.argoproj.io/sync-options'] === 'Prune=false,Delete=false' &&
        annotations['argocd.argoproj.io/compare-options'] === 'IgnoreExtraneous')),
}

describe.each(['flux', 'argocd', 'fleet'] as const)('%s', (engine) => {
  const bare = sampleSpec(engine, ciliumWithEverything, true)
  const spec: BuiltSpec = { ...bare, components: { ...everyComponent, ...storage } }
  const { bundle, components } = blueprint(spec)
  const fileOf = (name: string): string =>
    `clusters/home/gitops/components/${name}${engine === 'fleet' ? '/fleet' : ''}.yaml`
  const removed = components.filter(({ name }) => removedUnitFiles(bare, bundle.keys()).includes(fileOf(name)))

  test('the storage drivers are among the components that stay', () => {
    const kept = removed.filter(({ stateful }) => stateful).map(({ name }) => name)
    expect(kept).toEqual(expect.arrayContaining(['cephfs', 'longhorn', 'nfs', 'snapshots']))
  })

  test.each(removed)('removing $name does what the plan says', ({ name, stateful }) => {
    const unit = parse(bundle.get(fileOf(name)) ?? '') as Data
    expect(KEEPS[engine](unit)).toBe(stateful)
    expect(engineOf(engine).removalEffect(unit)).toBe(stateful ? 'keeps' : 'uninstalls')
  })

  test('the review says so for each component, and asks for no approval', () => {
    const { losses, notes } = compareComponents(spec, bare, 'cluster.yaml', bundle)
    expect(losses).toEqual([])
    const noteOn = (name: string) => notes.find((note) => note.startsWith(`The component \`${name}\``))
    for (const { name, stateful } of removed)
      expect(noteOn(name)).toContain(stateful ? 'keeps running' : 'is uninstalled')
    expect(noteOn('tailscale-operator')?.includes('deletes its CRDs')).toBe(engine !== 'argocd')
  })

  test('a claim that the values have added to a component without data needs approval', () => {
    const own = componentSettings.parse({ monitoring: { values: { grafana: { persistence: { enabled: true } } } } })
    const before = { ...bare, components: own }
    const { losses } = compareComponents(before, bare, 'cluster.yaml', blueprint(before).bundle)
    expect(losses).toMatchObject([{ name: 'monitoring/monitoring' }])
  })

  test("Slipway's own manifests have no hooks", () => {
    expect([...bundle].filter(([, text]) => /(?:helm\.sh|argoproj\.io)\/hook/.test(text))).toEqual([])
  })

  test('a removal is unprotected only if the installed bundle lacks the mark', () => {
    expect(unprotectedRemovals(spec, bare, bundle)).toEqual([])
    const unmarked = components.map((one) => (one.name === 'nfs' ? { ...one, stateful: false } : one))
    const earlier = engineOf(engine).render(spec, unmarked)
    expect(unprotectedRemovals(spec, bare, earlier)).toEqual(['nfs'])
    expect(unprotectedRemovals(spec, bare, new Map([[fileOf('longhorn'), '{']]))).toEqual(['longhorn'])
    expect(unprotectedRemovals(spec, spec, earlier)).toEqual([])
  })
})
