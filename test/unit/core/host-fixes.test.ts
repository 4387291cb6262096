import { describe, expect, test } from 'vitest'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { digest } from '../../../src/core/base/canonical.ts'
import { noFacts, type Facts, type HostFacts } from '../../../src/core/model/facts.ts'
import { planCluster } from '../../../src/core/planner/plan-cluster.ts'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import { componentSettings } from '../../../templates/components/index.ts'
import type { HostRecipe } from '../../../src/core/model/steps/host.ts'
import { ALL_HOST_FIXES, earlierRecipes } from '../../../templates/machines/host-fixes.ts'
import RELEASED from '../../golden/machines/recipe-digests-v1.json' with { type: 'json' }
import { applied, homeSpec, k3sOf, planOf } from './plan-spec.ts'

const mirrors = { ...homeSpec().mirrors, containerImages: { 'docker.io': 'https://harbor.example/v2/hub' } }
const kubeadm = homeSpec().kubernetes
const SPECS = {
  containerd: homeSpec(),
  'containerd with a mirror and the firewall': homeSpec({
    mirrors,
    kubernetes: { ...kubeadm, firewall: 'managed' } as typeof kubeadm,
  }),
  'CRI-O with a mirror': homeSpec({ mirrors, kubernetes: { ...kubeadm, runtime: { kind: 'crio' } } as typeof kubeadm }),
  K3s: homeSpec({ kubernetes: k3sOf('1.36.3') }),
  'K3s with a mirror': homeSpec({ mirrors, kubernetes: k3sOf('1.36.3') }),
}

function withHosts(facts: Facts, change: (name: string, host: HostFacts) => HostFacts): Facts {
  const machines = Object.entries(facts.machines).map(([name, one]) => [
    name,
    { ...one, host: change(name, one.host!) },
  ])
  return { ...facts, machines: Object.fromEntries(machines) }
}

const running = (spec: BuiltSpec): Facts => applied(planOf(spec), noFacts(spec.name))

// The digests were written by commit 66f5c2e. Never regenerate them: a failure here means that an upgrade restarts nodes.
test.for(Object.keys(SPECS) as (keyof typeof SPECS)[])('plans nothing for hosts of format version 1: %s', (name) => {
  const digests: Record<string, string> = RELEASED[name]
  const facts = withHosts(running(SPECS[name]), (machine, host) => ({ ...host, recipeDigest: digests[machine]! }))
  expect(planOf(SPECS[name], facts).steps).toEqual([])
})

test('lists only the fixes that change a recipe, newest recipe first', () => {
  const recipe = blueprint(homeSpec()).recipes['w-1']!
  const [oldest, , newer] = ALL_HOST_FIXES
  const earlier = earlierRecipes((fixes) => ({ ...recipe, modules: [oldest!, newer!].filter((id) => fixes.has(id)) }))
  expect(earlier.map((one) => [one.recipe.modules, one.pendingFixes.length])).toEqual([
    [[oldest], 1],
    [[], 2],
  ])
})

describe('a fix that changes the containerd configuration', () => {
  const unfixed = (recipe: HostRecipe): HostRecipe => ({
    ...recipe,
    files: recipe.files.map((file) => (file.restarts.length > 0 ? { ...file, content: 'old' } : file)),
  })
  const plan = (spec: BuiltSpec, facts: Facts) => {
    const drawn = blueprint(spec)
    const earlier = (name: string) => [{ recipe: unfixed(drawn.recipes[name]!), pendingFixes: ['fix containerd'] }]
    return planCluster(spec, { ...drawn, earlierRecipes: earlier }, facts).plan!
  }
  const prepared = (spec: BuiltSpec, facts: Facts) =>
    plan(spec, facts).steps.flatMap(({ step, machine, impact }) =>
      step.kind === 'prepare-host'
        ? [[machine, impact, step.recipeDigest === digest(blueprint(spec).recipes[machine!]) ? 'fixed' : 'unfixed']]
        : [],
    )
  const spec = homeSpec()
  const oldDigest = (name: string) => digest(unfixed(blueprint(spec).recipes[name]!))
  const facts = withHosts(running(spec), (name, host) => ({ ...host, recipeDigest: oldDigest(name) }))

  test('is only a note while the spec is unchanged', () => {
    expect(plan(spec, facts)).toMatchObject({
      steps: [],
      notes: expect.arrayContaining([expect.stringContaining('fix containerd')]),
    })
  })

  test('reaches a new machine at once', () => {
    const added = { ...spec.machines[2]!, name: 'w-3', vmid: 413, address: '10.4.0.23' }
    expect(prepared(homeSpec({ machines: [...spec.machines, added] }), facts)).toEqual([['w-3', 'nothing', 'fixed']])
  })

  test('reaches existing nodes with the next restart, which clears the note', () => {
    const changed = homeSpec({ mirrors })
    expect(prepared(changed, facts)).toEqual(['cp-1', 'w-1', 'w-2'].map((name) => [name, 'restart', 'fixed']))
    const after = plan(changed, applied(plan(changed, facts), facts))
    expect(after.steps).toEqual([])
    expect(String(after.notes)).not.toContain('fix containerd')
  })

  test('does not turn a live change into a restart', () => {
    const cephfs = { fsid: '8f6b1f7c-2d0e-4f6a-9c55-2f6f2b1f0a11', monitors: ['10.4.0.41'] }
    const changed = homeSpec({ components: componentSettings.parse({ cephfs }) })
    expect(prepared(changed, facts)).toEqual(['cp-1', 'w-1', 'w-2'].map((name) => [name, 'live', 'unfixed']))
  })

  test('lets the runner accept the earlier recipe on a node that it has never logged in to', () => {
    const partial = { ...facts, machines: { ...facts.machines, 'w-1': { vm: facts.machines['w-1']!.vm! } } }
    const step = plan(spec, partial).steps.find(({ id }) => id === 'prepare-host/w-1')?.step
    expect(step).toMatchObject({ earlierDigests: [oldDigest('w-1')] })
  })
})
