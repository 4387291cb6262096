import { describe, expect, test } from 'vitest'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { factsAfter } from './apply-step.ts'
import { noFacts, type Facts } from '../../../src/core/model/facts.ts'
import { planCluster } from '../../../src/core/planner/plan-cluster.ts'
import { terminalPlan } from '../../../src/core/report/terminal.ts'
import { addedRisk } from '../../../src/core/policy/risk.ts'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import { applied, homeSpec, host, planOf } from './plan-spec.ts'

const keep = homeSpec({ machines: [...homeSpec().machines, host('nuc')] })
const end: BuiltSpec = { ...keep, lifecycle: 'destroy' }
const facts: Facts = { ...applied(planOf(keep), noFacts('home')), runner: 'closet' }

describe('destroying a cluster', () => {
  const plan = planOf(end, facts)

  test('resets hosts, removes the deploy key, destroys owned VMs and lists the losses first', () => {
    expect(plan.steps.map(({ id }) => id)).toEqual([
      'reset-host/nuc',
      'remove-deploy-key/home',
      'destroy-vm/cp-1',
      'destroy-vm/w-1',
      'destroy-vm/w-2',
    ])
    expect(plan.destroys.map(({ kind, name }) => `${kind} ${name}`)).toEqual([
      'cluster home',
      'machine cp-1',
      'machine w-1',
      'machine w-2',
    ])
    expect(plan.destroys[0]).toMatchObject({
      fingerprint: expect.stringMatching(/^[0-9a-f]{64}$/),
      detail: 'everything in it and on its volumes, 4 nodes',
      copies: 'Slipway has no backup of it',
    })
    expect(plan.machines.map(({ machine, change, impact }) => [machine, change, impact])).toEqual(
      ['cp-1', 'w-1', 'w-2', 'nuc'].map((name) => [name, 'leaves', 'data-loss']),
    )
  })

  test('a VM that was renamed in Proxmox is destroyed under the marker of its machine', () => {
    const machine = facts.machines['w-1']!
    const machines = { ...facts.machines, 'w-1': { ...machine, vm: { ...machine.vm!, name: 'plex' } } }
    expect(planOf(end, { ...facts, machines }).steps).toEqual(plan.steps)
  })

  test('lists the backups, and a new backup does not invalidate the approval', () => {
    const backup = { etcd: { schedule: '0 3 * * *', keep: 14, recipients: ['age1…'] } }
    const ends: BuiltSpec = { ...end, backup }
    const kept = (count: number, takenAt: string): Facts => ({
      ...facts,
      backup: { kept: count, newest: { takenAt, bytes: 1, sha256: 'a'.repeat(64) } },
    })
    const copies = (seen: Facts) => planOf(ends, seen).destroys[0]?.copies
    expect(copies(facts)).toBe('there is no backup on runner closet')
    expect(copies({ ...facts, backup: { kept: 0 } })).toBe('there is no backup on runner closet')
    expect(copies(kept(1, '2026-11-20T03:00:12.345Z'))).toBe(
      '1 etcd backup remains on runner closet, the newest from 2026-11-20 03:00 UTC',
    )
    const reviewed = planOf(ends, kept(1, '2026-11-20T03:00:12.345Z'))
    const later = planOf(ends, kept(2, '2026-11-21T03:00:12.345Z'))
    expect(later.destroys[0]?.copies).toContain('2 etcd backups remain')
    expect(addedRisk(reviewed, later)).toEqual([])
    expect(terminalPlan(later, { steps: false })).toContain('4 nodes; 2 etcd backups remain on runner closet')
  })

  test('ignores everything without the owner marker', () => {
    const vms = { ...facts.machines['w-1']!.vm!, owner: 'other-cluster' as const }
    const other = { ...facts, machines: { ...facts.machines, 'w-1': { vm: vms } } }
    expect(planOf(end, other).steps.map(({ id }) => id)).not.toContain('destroy-vm/w-1')
    const foreign = { host: { reachable: true, kubeadm: 'another' as const } }
    const taken = { ...facts, machines: { ...facts.machines, nuc: foreign } }
    expect(planOf(end, taken).steps.map(({ id }) => id)).not.toContain('reset-host/nuc')
  })

  test('includes owned VMs that are no longer in the spec', () => {
    const stray = { connection: 'lab', node: 'pve2', vmid: 440, name: 'w-9', disks: [] }
    expect(planOf(end, { ...facts, strays: [stray] }).steps.at(-1)).toMatchObject({
      id: 'destroy-vm/w-9',
      step: { mark: 'slipway:cluster=home;machine=w-9;repo=git.example/me/infra' },
    })
  })

  test('resumes after an interruption and leaves an empty plan', () => {
    let now = facts
    for (const { step } of plan.steps) {
      now = factsAfter(step, now)
      expect(planOf(end, applied(planOf(end, now), now)).steps).toEqual([])
    }
    expect(planOf(end, now)).toMatchObject({ steps: [], destroys: [] })
  })

  test('is rejected until the cluster has been inspected', () => {
    const unseen = planCluster(end, blueprint(end), noFacts('home'))
    expect(unseen.problems.map(({ code }) => code)).toEqual(['plan.destroy-unseen'])
    const { 'w-1': gone, ...machines } = facts.machines
    expect(gone).toBeDefined()
    const silent = planCluster(end, blueprint(end), { ...facts, machines })
    expect(silent.problems).toEqual([expect.objectContaining({ code: 'plan.destroy-unseen', where: 'w-1' })])
    // The hypervisor and the cluster are unreachable, so the deletion of the VMs is unconfirmed.
    const { kubernetes: _, gitops: __, ...rest } = facts
    const dark = planCluster(end, blueprint(end), {
      ...rest,
      machines: { nuc: facts.machines['nuc']! },
      apiSilent: true,
    })
    expect(dark.problems.map(({ where }) => where)).toEqual(['cp-1', 'w-1', 'w-2'])
    const hidden = { ...facts, machines: { ...machines, 'w-1': { host: gone!.host!, hidden: true as const } } }
    expect(planCluster(end, blueprint(end), hidden).problems).toEqual([
      expect.objectContaining({ code: 'plan.vm-hidden', where: 'w-1' }),
    ])
  })
})
