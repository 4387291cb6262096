import { expect, test } from 'vitest'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { noFacts, type Facts } from '../../../src/core/model/facts.ts'
import { planCluster } from '../../../src/core/planner/plan-cluster.ts'
import type { BuiltSpec, ExtraDisk } from '../../../src/core/spec/cluster-spec.ts'
import { applied, homeSpec, planOf, vm } from './plan-spec.ts'

const [plane] = homeSpec().machines
const disk = (purpose: string, sizeGiB = 100): ExtraDisk => ({ purpose, storage: 'nvme', sizeGiB })
/** A control plane, and a worker with these additional disks. Volumes are on the scratch disk. */
const withDisks = (extraDisks: readonly ExtraDisk[], path = '/var/lib/scratch'): BuiltSpec =>
  homeSpec({
    machines: [plane!, vm('w-1', { extraDisks })],
    components: { scratch: { class: 'scratch', default: false, path, purpose: 'scratch' } },
    storage: { retainDeleted: 'off', exemptClasses: [] },
  })
const running = (spec: BuiltSpec): Facts => applied(planOf(spec), noFacts(spec.name))
const stepsOf = (spec: BuiltSpec, facts: Facts) =>
  planOf(spec, facts).steps.map(({ id, impact, summary }) => `${id} (${impact}): ${summary}`)
const refusalsOf = (spec: BuiltSpec, facts: Facts) =>
  planCluster(spec, blueprint(spec), facts).problems.map(({ code, where, what }) => `${code} ${where}: ${what}`)

test('attaches additional disks to a running node without changing its system disk', () => {
  const facts = running(withDisks([]))
  const spec = withDisks([disk('models'), disk('scratch')])
  expect(stepsOf(spec, facts).slice(0, 2)).toEqual([
    'attach-disks/w-1 (live): new disk models: 100 GiB on nvme, new disk scratch: 100 GiB on nvme',
    'mount-disks/w-1 (live): disk scratch mounted at /var/lib/scratch, formatted if it is empty',
  ])
  const grown = withDisks([disk('models'), disk('scratch', 200)])
  expect(stepsOf(grown, running(spec))).toEqual([
    'attach-disks/w-1 (live): disk scratch 100 → 200 GiB',
    'mount-disks/w-1 (live): file system of scratch grows',
    expect.stringMatching(/^await-cluster/),
  ])
})

test('never shrinks a disk or moves its mount path', () => {
  const facts = running(withDisks([disk('scratch', 200)]))
  expect(planOf(withDisks([disk('scratch')]), facts)).toMatchObject({
    steps: [],
    notes: ['The disk scratch of w-1 stays at 200 GiB, although the spec says 100 GiB: disks cannot shrink'],
  })
  expect(refusalsOf(withDisks([disk('scratch', 200)], '/srv/scratch'), facts)).toEqual([
    expect.stringContaining('plan.disk-mounted w-1: disk "scratch" of "w-1" is mounted at /var/lib/scratch'),
  ])
  const without = planOf(withDisks([]), facts)
  expect(without.steps.filter(({ step }) => /disks/.test(step.kind))).toEqual([])
  expect(without.notes).toEqual([expect.stringContaining('w-1 keeps its disk scratch (nvme:vm-419-disk-1, 200 GiB)')])
})

test('lists the purpose of each additional disk of a destroyed machine', () => {
  const facts = running(withDisks([disk('scratch')]))
  expect(planOf(homeSpec({ machines: [plane!] }), facts).destroys).toMatchObject([
    {
      name: 'w-1',
      fingerprint: expect.stringMatching(/^[0-9a-f]{64}$/),
      detail:
        'VM 419 on pve1 with its disks local-zfs:vm-419-disk-0 (100 GiB), nvme:vm-419-disk-1 (100 GiB for scratch)',
    },
  ])
})
