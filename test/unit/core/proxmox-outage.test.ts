import { describe, expect, test } from 'vitest'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { remainingDoubt } from '../../../src/blueprint/remaining-steps.ts'
import { type Facts, noFacts, type VmRemovalFacts } from '../../../src/core/model/facts.ts'
import type { ProxmoxOffer } from '../../../src/core/model/facts/proxmox-offer.ts'
import { planCluster } from '../../../src/core/planner/plan-cluster.ts'
import { describeLoss, headline } from '../../../src/core/report/plan-summary.ts'
import type { BuiltSpec, Machine } from '../../../src/core/spec/cluster-spec.ts'
import { applied, homeSpec, planOf, vm } from './plan-spec.ts'

const CP = homeSpec().machines[0]!
const W1 = vm('w-1', { node: 'pve1', vmid: 411, address: '10.4.0.21' })
const W2 = { node: 'pve3', vmid: 412, address: '10.4.0.22' }
const NEW = { node: 'pve1', vmid: 413, address: '10.4.0.23' }
const cluster = (...others: readonly Machine[]): BuiltSpec => homeSpec({ machines: [CP, W1, ...others] })
const SPEC = cluster(vm('w-2', W2))
const DESTROY: BuiltSpec = { ...cluster(), lifecycle: 'destroy' }
const RUNNING: Facts = { ...applied(planOf(SPEC), noFacts('home')), runner: 'closet' }
const { 'w-2': OBSERVED, ...REACHABLE } = RUNNING.machines
const OFFER: ProxmoxOffer = { nodes: {}, offline: { pve3: [412, 600] } }
const OFFLINE: Facts = {
  ...RUNNING,
  machines: REACHABLE,
  offers: { lab: OFFER },
  unreachableVms: [{ connection: 'lab', name: 'w-2', ...W2 }],
}
const { 'w-2': _, ...OTHER_NODES } = RUNNING.kubernetes!.nodes
const WITHOUT_NODE: Facts = { ...OFFLINE, kubernetes: { ...RUNNING.kubernetes!, nodes: OTHER_NODES } }

const problems = (spec: BuiltSpec, facts: Facts) => planCluster(spec, blueprint(spec), facts).problems
const codes = (spec: BuiltSpec, facts: Facts) => problems(spec, facts).map(({ code }) => code)

describe('with a VM on an offline node', () => {
  test('its machine is replaced by one with another name, ID and address', () => {
    const plan = planOf(cluster(vm('w-3', NEW)), OFFLINE)
    expect(plan.steps.map(({ id }) => id)).toEqual(expect.arrayContaining(['create-vm/w-3', 'remove-node/w-2']))
    expect(plan.destroys).toEqual([])
    expect(headline(plan)).toMatch(/^pve3 is offline, so this plan is incomplete: 1 machine joins/)
    expect(plan.notes).toContainEqual(expect.stringMatching(/VM 412.*10\.4\.0\.22 stay reserved/))
  })

  test.each([
    ['its address', vm('w-3', { ...NEW, address: W2.address }), 'plan.vm-unreachable', 'such as 10.4.0.23'],
    ['its ID', vm('w-3', { ...NEW, vmid: 412 }), 'plan.vm-unreachable', 'free VM ID'],
    ["an unrelated VM's ID", vm('w-3', { ...NEW, vmid: 600 }), 'plan.vm-unreachable', 'free VM ID'],
    ['its name', vm('w-2', { ...NEW, address: W2.address }), 'plan.vm-unreachable', 'another name'],
    ['its node', vm('w-3', { ...NEW, node: 'pve3' }), 'plan.node-offline', 'Start pve3'],
  ])('no new machine gets %s, even after its Node is gone', (_title, machine, code, remedy) => {
    for (const facts of [OFFLINE, WITHOUT_NODE])
      expect(problems(cluster(machine), facts)).toMatchObject([{ code, remedy: expect.stringContaining(remedy) }])
  })

  test('it is not created a second time', () => {
    expect(planOf(SPEC, OFFLINE).steps.map(({ id }) => id)).not.toContain('create-vm/w-2')
    expect(codes(SPEC, WITHOUT_NODE)).toEqual(['plan.node-offline'])
  })

  test('the other VMs are started after a power cut, and it is not recreated', () => {
    const { kubernetes, gitops: _gitops, ...rest } = OFFLINE
    const stopped = {
      vm: { ...REACHABLE[CP.name]!.vm!, running: false },
      host: { reachable: false, kubeadm: 'none' },
    } as const
    const lastSeen = { at: rest.takenAt, kubernetes: kubernetes! }
    const plan = planOf(SPEC, { ...rest, apiSilent: true, lastSeen, machines: { ...REACHABLE, [CP.name]: stopped } })
    expect(plan.steps.map(({ id }) => id).filter((id) => id.includes('-vm/'))).toEqual([`start-vm/${CP.name}`])
    expect(headline(plan)).toMatch(/^pve3 is offline and the Kubernetes API is unreachable/)
  })

  test('it is named as a cause if the API is unreachable and nothing can be repaired', () => {
    const { kubernetes, gitops: _gitops, ...rest } = OFFLINE
    const down: Facts = { ...rest, apiSilent: true, lastSeen: { at: rest.takenAt, kubernetes: kubernetes! } }
    expect(problems(SPEC, down)).toMatchObject([
      { code: 'plan.api-unreachable', remedy: expect.stringContaining('pve3 is offline') },
    ])
  })

  test('an optional machine is skipped, also by an upgrade', () => {
    const optional = cluster(vm('w-2', { ...W2, optional: true }))
    const later = { ...optional, kubernetes: { ...SPEC.kubernetes, version: '1.36.4' } }
    const nodes = { ...OTHER_NODES, 'w-2': { ...RUNNING.kubernetes!.nodes['w-2']!, ready: false } }
    for (const facts of [{ ...OFFLINE, kubernetes: { ...RUNNING.kubernetes!, nodes } }, WITHOUT_NODE]) {
      const machines = planOf(later, facts).steps.map(({ machine }) => machine)
      expect(machines).toContain('w-1')
      expect(machines).not.toContain('w-2')
    }
  })

  test('an optional machine that has yet to be created there is skipped and named, and blocks nothing', () => {
    const spec = cluster(
      vm('w-2', W2),
      vm('w-3', NEW),
      vm('spare', { node: 'pve3', vmid: 414, address: '10.4.0.24', optional: true }),
    )
    const plan = planOf(spec, OFFLINE)
    expect(plan.steps.map(({ id }) => id)).toContain('create-vm/w-3')
    expect(plan.steps.filter(({ id, machine }) => machine === 'spare' || id.includes('pve3'))).toEqual([])
    expect(plan.notes).toContainEqual(expect.stringMatching(/optional.*spare/))
    expect(planOf(spec, RUNNING).steps.map(({ id }) => id)).toContain('create-vm/spare')
  })

  test('an optional machine keeps its Node while its VM cannot be recreated', () => {
    const facts = { ...RUNNING, machines: { ...REACHABLE, 'w-2': {} }, offers: { lab: OFFER } }
    expect(planOf(cluster(vm('w-2', { ...W2, optional: true })), facts).steps).toEqual([])
  })

  test('a run leaves a doubt about its size, unless it is optional or was removed', () => {
    const facts = { ...OFFLINE, machines: { ...REACHABLE, 'w-2': { host: OBSERVED!.host! } } }
    const doubt = (spec: BuiltSpec, after: Facts) => remainingDoubt(spec, planOf(spec, after), after)
    expect(doubt(SPEC, facts)).toContain('pve3 is offline')
    expect(doubt(cluster(vm('w-2', { ...W2, optional: true })), facts)).toBeUndefined()
    expect(doubt(cluster(), WITHOUT_NODE)).toBeUndefined()
  })

  test('the cluster is not destroyed', () => {
    expect(codes(DESTROY, WITHOUT_NODE)).toEqual(['plan.destroy-unseen'])
  })
})

test.each([
  ['lost', ['plan.proxmox-no-quorum']],
  ['minority', ['plan.proxmox-no-quorum']],
  ['tied', []],
] as const)('a Proxmox quorum that is %s blocks only changes to VMs: %j', (quorum, expected) => {
  const facts = { ...RUNNING, offers: { lab: { ...OFFER, quorum } } }
  for (const spec of [
    cluster(vm('w-2', W2), vm('w-3', NEW)),
    cluster(vm('w-2', { ...W2, cores: 9 })),
    cluster(),
    DESTROY,
  ])
    expect(codes(spec, facts)).toEqual(expected)
  expect(planOf(SPEC, facts).notes).toContainEqual(expect.stringContaining('no quorum'))
})

describe('a change to VMs that has to wait for Proxmox', () => {
  const pending = cluster(vm('w-2', { ...W2, cores: 9 }), vm('w-3', { ...NEW, node: 'pve3' }))
  const { kubernetes, gitops: _gitops, ...rest } = RUNNING
  const down: Facts = { ...rest, apiSilent: true, lastSeen: { at: rest.takenAt, kubernetes: kubernetes! } }
  const cp = RUNNING.machines[CP.name]!
  const noQuorum = { lab: { ...OFFER, quorum: 'lost' } } as const
  const ids = (facts: Facts) => planOf(pending, facts).steps.map(({ id }) => id)

  test('does not block the renewal of expired certificates', () => {
    const machines = {
      ...RUNNING.machines,
      [CP.name]: { ...cp, host: { ...cp.host!, certificatesUntil: '2026-01-01' } },
    }
    for (const facts of [RUNNING, down])
      expect(ids({ ...facts, takenAt: '2026-10-01T12:00:00.000Z', machines, offers: noQuorum })).toEqual([
        `renew-certificates/${CP.name}`,
      ])
  })

  test('does not block the renewal of certificates that expire soon, unless the spec has another problem', () => {
    const machines = {
      ...RUNNING.machines,
      [CP.name]: { ...cp, host: { ...cp.host!, certificatesUntil: '2026-10-09' } },
    }
    const facts = { ...RUNNING, takenAt: '2026-10-01T12:00:00.000Z', machines, offers: noQuorum }
    const upgraded = { ...pending, kubernetes: { ...SPEC.kubernetes, version: '1.36.4' } }
    for (const spec of [pending, upgraded, cluster()]) {
      const plan = planOf(spec, facts)
      expect(plan).toMatchObject({ repairsOnly: true, destroys: [], steps: [{ id: `renew-certificates/${CP.name}` }] })
      expect(headline(plan)).toMatch(/Proxmox has no quorum, so this plan is incomplete/)
      expect(remainingDoubt(spec, plan, applied(plan, facts))).toBeDefined()
    }
    expect(codes(cluster(vm('w-2', { ...W2, cores: 9, address: '10.4.0.99' })), facts)).toContain(
      'plan.address-changed',
    )
  })

  test('does not block starting the other VMs, which itself needs quorum', () => {
    const stopped = { vm: { ...cp.vm!, running: false }, host: { reachable: false, kubeadm: 'none' } } as const
    const facts = { ...down, machines: { ...down.machines, [CP.name]: stopped } }
    expect(ids({ ...facts, offers: { lab: OFFER } })).toContain(`start-vm/${CP.name}`)
    expect(codes(pending, { ...facts, offers: noQuorum })).toEqual(['plan.proxmox-no-quorum'])
  })
})

describe('the state of a VM', () => {
  const withState = (state: VmRemovalFacts): Facts => ({
    ...RUNNING,
    machines: { ...REACHABLE, 'w-2': { ...OBSERVED, vm: { ...OBSERVED!.vm!, ...state } } },
  })

  test.each([
    [{ protected: true }, ['plan.vm-protected'], []],
    [{ locked: 'snapshot' }, ['plan.vm-locked'], ['plan.vm-locked']],
    [{ locked: 'destroyed' }, [], []],
  ] as const)('%j is checked before the drain', (state, removal, resize) => {
    const facts = withState(state)
    expect(codes(cluster(), facts)).toEqual(removal)
    expect(codes(DESTROY, facts)).toEqual(removal)
    expect(codes(cluster(vm('w-2', { ...W2, cores: 9 })), facts)).toEqual(resize)
    expect(codes(SPEC, facts)).toEqual([])
  })

  test('adds snapshots, replicas and backup jobs to its loss', () => {
    const loss = (state: VmRemovalFacts) => planOf(cluster(), withState(state)).destroys[0]!
    const full = loss({ snapshot: 'keep-me', replicatedTo: ['pve2'], backupJobs: ['nightly'] })
    expect(describeLoss(full)).toMatch(/snapshots.*keep-me.*replicas stay on pve2.*backup job nightly/)
    const unknown = loss({ replicasUnknown: true, backupJobsUnknown: true })
    expect(describeLoss(unknown)).toMatch(/replication jobs could not be read.*backup jobs could not be read/)
    expect(unknown.fingerprint).toBe(loss({}).fingerprint)
    expect(full.fingerprint).not.toBe(loss({}).fingerprint)
    expect(full.fingerprint).toBe(loss({ snapshot: 'hourly-7' }).fingerprint)
  })
})
