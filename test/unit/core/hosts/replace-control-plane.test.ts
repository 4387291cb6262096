import { describe, expect, test } from 'vitest'
import { blueprint } from '../../../../src/blueprint/blueprint.ts'
import { noFacts, type Facts, type HostFacts, type NodeFacts } from '../../../../src/core/model/facts.ts'
import type { Plan } from '../../../../src/core/model/plan.ts'
import { planCluster } from '../../../../src/core/planner/plan-cluster.ts'
import type { BuiltSpec, Machine } from '../../../../src/core/spec/cluster-spec.ts'
import { applied, homeSpec, host, k3sOf, planOf, vm } from '../plan-spec.ts'

const onHost = (n: number): Machine => host(`cp-${n}`, { role: 'control-plane', address: `10.4.0.1${n}` })
const onVm = (n: number): Machine => vm(`cp-${n}`, { role: 'control-plane', vmid: 400 + n, address: `10.4.0.1${n}` })
const MANAGED = { ...homeSpec().kubernetes, firewall: 'managed' } as BuiltSpec['kubernetes']
const BACKUP = { etcd: { recipients: ['age1ada'], keep: 7, every: '1d' } } as unknown as NonNullable<
  BuiltSpec['backup']
>

const cluster = (machines: readonly Machine[], change: Partial<BuiltSpec> = {}): BuiltSpec =>
  homeSpec({
    machines,
    kubernetes: MANAGED,
    endpoint: { host: '10.4.0.10', port: 6443, keptBy: 'kube-vip', certSANs: [] },
    ...change,
  })

/** The facts of a running cluster whose machines the runner has logged in to. */
function running(spec: BuiltSpec): Facts {
  return spec.machines.reduce(
    (facts, { name, address }) =>
      withHost(facts, name, { hostKey: `ssh-ed25519 ${name}`, login: { address, port: 22, user: 'admin' } }),
    applied(planOf(spec), noFacts('home')),
  )
}

function withHost(facts: Facts, name: string, change: Partial<HostFacts>): Facts {
  const machine = facts.machines[name]!
  return { ...facts, machines: { ...facts.machines, [name]: { ...machine, host: { ...machine.host!, ...change } } } }
}

function withNode(facts: Facts, name: string, change: Partial<NodeFacts>): Facts {
  const kubernetes = facts.kubernetes!
  const nodes = { ...kubernetes.nodes, [name]: { ...kubernetes.nodes[name]!, ...change } }
  return { ...facts, kubernetes: { ...kubernetes, nodes } }
}

function unreachable(current: Facts, seen = current.kubernetes!): Facts {
  const { kubernetes: _, gitops: __, ...facts } = current
  return { ...facts, apiSilent: true, lastSeen: { at: facts.takenAt, kubernetes: seen } }
}

const ids = ({ steps }: Plan) => steps.map(({ id }) => id)
const codes = (spec: BuiltSpec, facts: Facts) =>
  planCluster(spec, blueprint(spec), facts).problems.map(({ code }) => code)
const upTo = (plan: Plan, id: string, facts: Facts): Facts =>
  applied({ ...plan, steps: plan.steps.slice(0, ids(plan).indexOf(id) + 1) }, facts)

/** The steps that do not wait, even indirectly, for the one before them. */
function outOfOrder(plan: Plan, order: readonly string[]): readonly string[] {
  const waits = (id: string, other: string): boolean =>
    plan.steps.find((step) => step.id === id)?.after.some((one) => one === other || waits(one, other)) === true
  return order.filter((id, at) => at > 0 && !waits(id, order[at - 1]!))
}

describe.each([
  ['an existing host', onHost],
  ['a VM', onVm],
])('replacing the only control plane on %s', (_, plane) => {
  const facts = running(cluster([plane(1)]))
  const wanted = cluster([plane(2)], { backup: BACKUP })
  const plan = planOf(wanted, facts)

  test('backs up, joins the new one, and leaves etcd before the drain', () => {
    expect(
      outOfOrder(plan, [
        'snapshot-etcd/home',
        'admit-control-plane/cp-1',
        'join-node/cp-2',
        'demote-control-plane/cp-1',
        'drain-node/cp-1',
        'remove-node/cp-1',
        'prepare-host/cp-2/firewall',
      ]),
    ).toEqual([])
    expect(plan.steps[0]?.step).toMatchObject({ kind: 'snapshot-etcd', target: { machine: 'cp-1' } })
  })

  test('admits each machine to the etcd of the other until the old one has left', () => {
    const etcdSources = (id: string) => {
      const { step } = plan.steps.find((one) => one.id === id)!
      const firewall = step.kind === 'prepare-host' ? step.recipe.firewall : step
      const rules = 'rules' in firewall ? firewall.rules : []
      return rules.flatMap((rule) => ('ports' in rule && rule.ports === '2379-2380' ? rule.from : []))
    }
    expect(etcdSources('admit-control-plane/cp-1')).toEqual(['10.4.0.12/32'])
    expect(etcdSources('prepare-host/cp-2')).toEqual(['10.4.0.11/32', '10.4.0.12/32'])
    expect(etcdSources('prepare-host/cp-2/firewall')).toEqual(['10.4.0.12/32'])
  })

  test('keeps its order when it resumes, and ends with an empty plan', () => {
    for (const id of ['admit-control-plane/cp-1', 'join-node/cp-2', 'demote-control-plane/cp-1']) {
      const partial = upTo(plan, id, facts)
      const rest = planOf(wanted, partial)
      expect(outOfOrder(rest, ['demote-control-plane/cp-1', 'drain-node/cp-1', 'prepare-host/cp-2/firewall'])).toEqual(
        [],
      )
      expect(planOf(wanted, applied(rest, partial)).steps).toEqual([])
    }
  })

  test('resumes an interrupted join, also before the Node is labeled', () => {
    const joining = withHost(upTo(plan, 'join-node/cp-2', facts), 'cp-2', { joining: true })
    for (const role of ['control-plane', 'worker'] as const)
      expect(
        outOfOrder(planOf(wanted, withNode(joining, 'cp-2', { role })), [
          'join-node/cp-2',
          'demote-control-plane/cp-1',
        ]),
      ).toEqual([])
  })

  test('can be reverted after the demotion: the old one joins again before the new one leaves etcd', () => {
    const login = { address: '10.4.0.12', port: 22, user: 'admin' }
    const demoted = withHost(upTo(plan, 'demote-control-plane/cp-1', facts), 'cp-2', { hostKey: 'key', login })
    const [old, seen] = [cluster([plane(1)]), withNode(demoted, 'cp-1', { leaving: true })]
    const { problems } = planCluster(old, blueprint(old), withNode(seen, 'cp-2', { ready: false }))
    expect(problems).toMatchObject([{ remedy: expect.stringContaining('Repair "cp-2"') }])
    const back = planOf(old, withNode(seen, 'cp-2', { ready: true }))
    const order = ['remove-node/cp-1', 'join-node/cp-1', 'demote-control-plane/cp-2', 'remove-node/cp-2']
    expect(outOfOrder(back, order)).toEqual([])
  })

  test('never creates a cluster while the API is unreachable', () => {
    const joined = upTo(plan, 'join-node/cp-2', facts)
    const joining = withHost(joined, 'cp-2', { joining: true })
    for (const seen of [unreachable(facts), unreachable(joining), unreachable(joined, facts.kubernetes)])
      expect(codes(wanted, seen)).toEqual(['plan.api-unreachable'])
  })
})

describe('a runner that has lost its state creates no cluster on a successor', () => {
  const forgotten = (current: Facts, hosts: readonly string[]): Facts => {
    const { kubernetes: _, gitops: __, ...facts } = current
    const machines = Object.entries(facts.machines).flatMap(([name, { host: login, ...rest }]) =>
      hosts.includes(name) ? [[name, { ...rest, host: login }]] : 'vm' in rest ? [[name, rest]] : [],
    )
    return { ...facts, runner: 'new', machines: Object.fromEntries(machines) as Facts['machines'] }
  }

  test('while it would destroy a VM that it has never logged in to', () => {
    expect(codes(cluster([onVm(2)]), forgotten(running(cluster([onVm(1)])), []))).toEqual(['plan.cluster-not-seen'])
  })

  test('while a worker has joined one', () => {
    const facts = forgotten(running(cluster([onHost(1), host('a')])), ['a'])
    const wanted = cluster([onHost(2), host('a')])
    expect(codes(wanted, facts)).toEqual(['plan.cluster-not-seen'])
    expect(planCluster(wanted, blueprint(wanted), facts, { isRestore: true }).problems).toEqual([])
  })
})

describe('a replacement of all control planes', () => {
  const one = running(cluster([onHost(1)]))

  test('joins every new one before an old one leaves etcd', () => {
    const joins = ['join-node/cp-4', 'join-node/cp-5', 'join-node/cp-6']
    const wanted = cluster([4, 5, 6].map(onHost))
    expect(
      outOfOrder(planOf(wanted, one), ['admit-control-plane/cp-1', ...joins, 'demote-control-plane/cp-1']),
    ).toEqual([])
    const three = running(cluster([1, 2, 3].map(onHost)))
    const plan = planOf(wanted, three)
    const leaves = [1, 2, 3].map((n) => `demote-control-plane/cp-${n}`)
    expect(
      outOfOrder(plan, ['admit-control-plane/cp-3', ...joins, ...leaves, 'drain-node/cp-1', 'drain-node/cp-3']),
    ).toEqual([])
    expect(outOfOrder(planOf(wanted, upTo(plan, 'join-node/cp-4', three)), ['join-node/cp-6', ...leaves])).toEqual([])
  })

  test('drains a leaving worker only after etcd is down to one member', () => {
    const plan = planOf(cluster([onHost(2)]), running(cluster([onHost(1), host('a')])))
    expect(outOfOrder(plan, ['demote-control-plane/cp-1', 'drain-node/a'])).toEqual([])
  })

  test('says so if the spec has no backup', () => {
    const hasNote = (spec: BuiltSpec) => planOf(spec, one).notes?.some((note) => note.startsWith('No backup is taken'))
    expect([hasNote(cluster([onHost(2)])), hasNote(cluster([onHost(2)], { backup: BACKUP }))]).toEqual([true, false])
  })

  test('is rejected with the old address, another version, or an old one that is not Ready', () => {
    const facts = running(cluster([onVm(1)]))
    expect(codes(cluster([{ ...onVm(2), address: '10.4.0.11' }]), facts)).toEqual(['plan.address-still-needed'])
    const older = withNode(facts, 'cp-1', { controlPlaneVersion: 'v1.35.4' })
    expect(codes(cluster([onVm(2)]), older)).toEqual(['plan.replace-and-upgrade'])
    expect(codes(cluster([onVm(2)]), withNode(facts, 'cp-1', { ready: false }))).toEqual([
      'plan.no-control-plane-stays',
    ])
  })

  test('drains a K3s server while it is a member, and rejects SQLite', () => {
    const kubernetes = k3sOf('1.36.3', { firewall: 'managed' })
    const facts = running(cluster([onHost(1)], { kubernetes }))
    const wanted = cluster([onHost(2)], { kubernetes })
    const plan = planOf(wanted, facts)
    expect(
      outOfOrder(plan, ['admit-control-plane/cp-1', 'join-k3s/cp-2', 'drain-node/cp-1', 'remove-node/cp-1']),
    ).toEqual([])
    expect(ids(plan)).not.toContain('demote-control-plane/cp-1')
    expect(codes(wanted, withHost(facts, 'cp-1', { datastore: 'sqlite' }))).toContain('plan.datastore-changed')
  })
})

describe('one of three control planes whose address is the old endpoint', () => {
  const built = running(cluster([1, 2, 3].map(onHost)))
  const facts = { ...built, kubernetes: { ...built.kubernetes!, made: { endpoint: '10.4.0.11:6443' } } }
  const wanted = cluster([2, 3, 4].map(onHost))
  const FINISH = 'finish-endpoint-move/home'

  test('stays until the endpoint has moved, although the firewall is managed', () => {
    const moving = { ...built, kubernetes: { ...built.kubernetes!, endpointsInUse: ['10.4.0.11:6443'] } }
    for (const seen of [facts, moving]) {
      const order = [FINISH, 'join-node/cp-4', 'demote-control-plane/cp-1', 'drain-node/cp-1']
      expect(outOfOrder(planOf(wanted, seen), order)).toEqual([])
    }
  })

  test('lends its address if it is lost, and then leaves first', () => {
    expect(planCluster(wanted, blueprint(wanted), unreachable(facts)).problems).toMatchObject([
      { code: 'plan.api-unreachable', remedy: expect.stringContaining('ip address add 10.4.0.11/32') },
    ])
    const plan = planOf(wanted, withNode(facts, 'cp-1', { ready: false }))
    expect(outOfOrder(plan, ['remove-node/cp-1', FINISH, 'join-node/cp-4'])).toEqual([])
  })
})
