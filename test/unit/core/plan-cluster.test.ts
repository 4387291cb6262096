import { describe, expect, test } from 'vitest'
import { digest } from '../../../src/core/canonical.ts'
import { noFacts, type Facts, type MachineFacts, type NodeFacts } from '../../../src/core/model/facts.ts'
import { planCluster } from '../../../src/core/planner/plan-cluster.ts'
import { addedRisk } from '../../../src/core/policy/risk.ts'
import type { Plan } from '../../../src/core/model/plan.ts'
import { terminalPlan } from '../../../src/core/report/terminal.ts'
import type { ClusterSpec } from '../../../src/core/spec/cluster-spec.ts'
import { componentSettings } from '../../../templates/components/index.ts'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { applied, homeSpec, host, planOf, vm } from './plan-spec.ts'

function running(spec: ClusterSpec): Facts {
  return applied(planOf(spec), noFacts(spec.name))
}

const codes = (spec: ClusterSpec, facts: Facts) =>
  planCluster(spec, blueprint(spec), facts).problems.map(({ code }) => code)
const ids = (plan: Plan) => plan.steps.map(({ id }) => id)
const after = (plan: Plan, id: string) => plan.steps.find((step) => step.id === id)?.after

describe('a new cluster', () => {
  const plan = planOf(homeSpec())

  test('comes up in this order', () => {
    expect(ids(plan)).toMatchInlineSnapshot(`
      [
        "fetch-image/lab:pve1:local:debian-13-generic-amd64.qcow2",
        "fetch-image/lab:pve2:local:debian-13-generic-amd64.qcow2",
        "create-vm/cp-1",
        "create-vm/w-1",
        "create-vm/w-2",
        "start-vm/cp-1",
        "await-host/cp-1",
        "start-vm/w-1",
        "await-host/w-1",
        "start-vm/w-2",
        "await-host/w-2",
        "prepare-host/cp-1",
        "prepare-host/w-1",
        "prepare-host/w-2",
        "init-control-plane/cp-1",
        "apply-component/flannel",
        "join-node/w-1",
        "join-node/w-2",
        "register-deploy-key/home",
        "install-engine/flux",
        "point-engine/flux",
        "await-cluster/home",
      ]
    `)
  })

  test('says what becomes of a machine that exists already', () => {
    const { machines } = planOf(homeSpec({ machines: [...homeSpec().machines, host('desk')] }))
    expect(machines.find(({ machine }) => machine === 'desk')?.summary).toBe(
      'existing machine at 10.4.0.31: takes this name; swap and automatic updates are switched off',
    )
  })

  test('says that pods have no place when its last worker leaves', () => {
    const alone = homeSpec({ machines: homeSpec().machines.slice(0, 1) })
    expect(planOf(alone, applied(plan, noFacts('home'))).notes).toEqual([
      expect.stringMatching(/^No machine of home takes pods without workers; .*control-plane:NoSchedule-`$/),
    ])
    expect(planOf(alone, running(alone)).notes).toBeUndefined()
  })

  test('an engine that is updated is pointed anew: it comes with objects of its own', () => {
    const done = applied(plan, noFacts('home'))
    const older = { ...done, gitops: { ...done.gitops!, installedDigest: '0'.repeat(64) } }
    expect(planOf(homeSpec(), older).steps.map(({ id }) => id)).toEqual([
      'install-engine/flux',
      'point-engine/flux',
      'await-cluster/home',
    ])
  })

  test('workers join side by side once the API answers; the engine waits for network and a place to run', () => {
    expect(after(plan, 'join-node/w-1')).toEqual(['init-control-plane/cp-1', 'prepare-host/w-1'])
    expect(after(plan, 'join-node/w-2')).toEqual(['init-control-plane/cp-1', 'prepare-host/w-2'])
    expect(after(plan, 'install-engine/flux')).toEqual([
      'apply-component/flannel',
      'init-control-plane/cp-1',
      'join-node/w-1',
    ])
    expect(after(plan, 'register-deploy-key/home')).toEqual([])
  })

  test('disturbs nothing and destroys nothing', () => {
    expect(plan.destroys).toEqual([])
    expect(plan.machines.map(({ machine, change, impact }) => [machine, change, impact])).toEqual([
      ['cp-1', 'joins', 'nothing'],
      ['w-1', 'joins', 'nothing'],
      ['w-2', 'joins', 'nothing'],
    ])
  })

  test('leaves nothing to plan once applied', () => {
    expect(planOf(homeSpec(), applied(plan, noFacts('home'))).steps).toEqual([])
  })
})

describe('a running cluster', () => {
  const spec = homeSpec()
  const facts = running(spec)
  const with3 = (change = {}) =>
    homeSpec({ machines: [...spec.machines, vm('w-3', { node: 'pve2', vmid: 413, address: '10.4.0.23', ...change })] })

  test('a worker that is added touches nothing else', () => {
    const plan = planOf(with3(), facts)
    expect(ids(plan)).toEqual([
      'create-vm/w-3',
      'start-vm/w-3',
      'await-host/w-3',
      'prepare-host/w-3',
      'join-node/w-3',
      'await-cluster/home',
    ])
    expect(plan.machines.filter(({ change }) => change !== 'untouched').map(({ machine }) => machine)).toEqual(['w-3'])
  })

  test("Flannel's pods come anew with its settings, and the plan says what that may do", () => {
    const cni = { kind: 'flannel', version: '0.28.9', backend: 'vxlan' } as const
    const stepOf = (backend: 'vxlan' | 'host-gw', from = facts) =>
      planOf(homeSpec({ network: { ...spec.network, cni: { ...cni, backend } } }), from).steps.find(
        ({ id }) => id === 'apply-component/flannel',
      )
    const podsOf = (planned: ReturnType<typeof stepOf>) => {
      if (planned?.step.kind !== 'apply-component' || planned.step.component.source.from !== 'objects') return undefined
      const set = planned.step.component.source.objects.find(({ kind }) => kind === 'DaemonSet')
      return set?.['spec']
    }
    const change = stepOf('host-gw')
    expect(change).toMatchObject({ impact: 'live', summary: expect.stringContaining('may interrupt the pod network') })
    expect(podsOf(change)).not.toEqual(podsOf(stepOf('vxlan', noFacts('home'))))
  })

  test('a component that the spec no longer has is removed, once', () => {
    const { kubernetes } = facts
    const components = { ...kubernetes!.components, 'gateway-api': 'a'.repeat(64) }
    const seen = { ...facts, kubernetes: { ...kubernetes!, components } }
    const plan = planOf(spec, seen)
    expect(ids(plan)).toEqual(['remove-component/gateway-api', 'await-cluster/home'])
    expect(plan.steps[0]?.summary).toBe('gateway-api removed, but for its definitions and namespaces')
    expect(planOf(spec, applied(plan, seen)).steps).toEqual([])
  })

  test('a label that changes is one live step', () => {
    const labelled = homeSpec({
      machines: spec.machines.map((m) => (m.name === 'w-1' ? { ...m, labels: { 'home/disk': 'ssd' } } : m)),
    })
    const plan = planOf(labelled, facts)
    expect(ids(plan)).toEqual(['label-node/w-1', 'await-cluster/home'])
    expect(plan.machines[1]).toEqual({
      machine: 'w-1',
      change: 'changes',
      impact: 'live',
      summary: 'label home/disk=ssd',
    })
    const taken = planOf(spec, applied(plan, facts))
    expect(taken.steps[0]?.step).toMatchObject({ kind: 'label-node', removeLabels: ['home/disk'] })
  })

  test('labels and taints of others stay, and so do those of Kubernetes and of vendors', () => {
    const seen = nodeOf(facts, 'w-1', {
      labels: { 'other/label': 'x', 'nvidia.com/gpu.count': '2', 'kubernetes.io/hostname': 'w-1' },
      taints: [{ key: 'node.kubernetes.io/unreachable', effect: 'NoExecute' }],
      managedLabels: ['nvidia.com/gpu.count', 'kubernetes.io/hostname'],
      managedTaints: ['node.kubernetes.io/unreachable'],
    })
    expect(planOf(spec, seen).steps).toEqual([])
  })

  test('a taint whose effect changes is taken away and set', () => {
    const tainted = (effect: 'NoSchedule' | 'NoExecute') =>
      homeSpec({
        machines: spec.machines.map((m) => (m.name === 'w-1' ? { ...m, taints: [{ key: 'home/gpu', effect }] } : m)),
      })
    const before = running(tainted('NoSchedule'))
    const plan = planOf(tainted('NoExecute'), before)
    expect(plan.steps[0]?.step).toMatchObject({ removeTaints: [{ key: 'home/gpu', effect: 'NoSchedule' }] })
    expect(plan.steps[0]?.impact).toBe('drain')
    expect(planOf(tainted('NoExecute'), applied(plan, before)).steps).toEqual([])
  })

  test('more memory reboots, one drained machine at a time; a larger disk does not', () => {
    const larger = homeSpec({
      machines: spec.machines.map((m) => (m.role === 'worker' && m.kind === 'vm' ? { ...m, memoryMiB: 16_384 } : m)),
    })
    const plan = planOf(larger, facts)
    expect(ids(plan)).toEqual([
      'drain-node/w-1',
      'resize-vm/w-1',
      'await-host/w-1',
      'uncordon-node/w-1',
      'drain-node/w-2',
      'resize-vm/w-2',
      'await-host/w-2',
      'uncordon-node/w-2',
      'await-cluster/home',
    ])
    expect(after(plan, 'drain-node/w-2')).toEqual(['uncordon-node/w-1'])
    expect(plan.machines[1]).toMatchObject({ impact: 'reboot', summary: 'memory 8 GiB → 16 GiB, drained meanwhile' })

    const disk = homeSpec({ machines: spec.machines.map((m) => (m.kind === 'vm' ? { ...m, diskGiB: 120 } : m)) })
    expect(planOf(disk, facts).machines.map(({ impact }) => impact)).toEqual(['live', 'live', 'live'])
  })

  test('a mirror that is added restarts the runtime of members one after another', () => {
    const mirrors = { ...spec.mirrors, containerImages: { 'docker.io': 'http://10.4.0.5:5000' } }
    const plan = planOf(homeSpec({ mirrors }), facts)
    expect(plan.steps.filter(({ impact }) => impact === 'restart').map(({ id, after: waits }) => [id, waits])).toEqual([
      ['prepare-host/cp-1', []],
      ['prepare-host/w-1', ['prepare-host/cp-1']],
      ['prepare-host/w-2', ['prepare-host/w-1']],
    ])
  })

  test('a file that an earlier Slipway did not write comes without a restart, unless it is read by what runs', () => {
    const recipe = blueprint(spec).recipes['w-1']!
    const before = (path: string): Facts =>
      machineOf(facts, 'w-1', ({ host: seen }) => ({
        host: { ...seen!, recipeDigest: digest({ ...recipe, files: recipe.files.filter((one) => one.path !== path) }) },
      }))
    const impact = (path: string) =>
      planOf(spec, before(path)).steps.find(({ id }) => id === 'prepare-host/w-1')?.impact
    expect(impact('/etc/cloud/cloud.cfg.d/99-slipway.cfg')).toBe('live')
    expect(impact('/etc/containerd/config.toml')).toBe('restart')
  })

  test('a kernel module, as CephFS asks for, comes without a restart', () => {
    const cephfs = { fsid: '8f6b1f7c-2d0e-4f6a-9c55-2f6f2b1f0a11', monitors: ['10.4.0.41'] }
    const plan = planOf(homeSpec({ components: componentSettings.parse({ cephfs }) }), facts)
    expect(plan.machines.map(({ impact }) => impact)).toEqual(['live', 'live', 'live'])
  })

  test('a worker that is taken out is drained, removed and destroyed, by name', () => {
    const grown = running(with3())
    const stray = {
      connection: 'lab',
      node: 'pve2',
      vmid: 413,
      name: 'w-3',
      disks: [{ volume: 'local-zfs:vm-413-disk-0', sizeGiB: 100 }],
    }
    const { 'w-3': _, ...machines } = grown.machines
    const plan = planOf(spec, { ...grown, machines, strays: [stray] })
    expect(ids(plan)).toEqual(['drain-node/w-3', 'remove-node/w-3', 'destroy-vm/w-3', 'await-cluster/home'])
    expect(plan.destroys).toEqual([
      {
        kind: 'machine',
        name: 'w-3',
        fingerprint: expect.stringMatching(/^[0-9a-f]{64}$/),
        detail: 'VM 413 on pve2 with its disk local-zfs:vm-413-disk-0 (100 GiB)',
      },
    ])
    expect(plan.machines.at(-1)).toMatchObject({ machine: 'w-3', change: 'leaves', impact: 'data-loss' })
    expect(planOf(spec, applied(plan, { ...grown, machines, strays: [stray] })).steps).toEqual([])
  })

  test('a node that somebody joined by hand stays, and the plan says so', () => {
    const { ours: _, ...node } = facts.kubernetes!.nodes['w-1']!
    const { kubernetes } = facts
    const joined = { ...facts, kubernetes: { ...kubernetes!, nodes: { ...kubernetes!.nodes, pi: node } } }
    const plan = planOf(spec, joined)
    expect(plan.steps).toEqual([])
    expect(plan.notes).toEqual([expect.stringContaining('Node `pi` was joined by hand')])
    // One that a spec had when it was last looked at is ours, whether or not its node says so.
    const seen = (kubeadm: 'none' | 'another'): Facts => ({
      ...joined,
      machines: { ...facts.machines, pi: { host: { reachable: false, kubeadm } } },
    })
    expect(ids(planOf(spec, seen('none')))).toEqual(['drain-node/pi', 'remove-node/pi', 'await-cluster/home'])
    expect(planOf(spec, seen('another')).steps).toEqual([])
  })

  test('a worker whose VM is gone is taken out and made anew', () => {
    const { 'w-1': gone, ...machines } = facts.machines
    expect(gone).toBeDefined()
    const plan = planOf(spec, { ...facts, machines: { ...machines, 'w-1': {} } })
    expect(ids(plan).slice(0, 2)).toEqual(['remove-node/w-1', 'create-vm/w-1'])
    expect(plan.machines[1]).toMatchObject({ change: 'joins', impact: 'replace' })
  })

  test('a VM that was moved to another Proxmox node is left where it is, and the plan says so', () => {
    const moved = machineOf(facts, 'w-1', ({ vm: seen, ...rest }) => ({ ...rest, vm: { ...seen!, node: 'pve2' } }))
    expect(planOf(spec, moved).steps).toEqual([])
    expect(planOf(spec, moved).notes).toEqual([expect.stringContaining('w-1 runs on pve2 and stays there')])
  })

  test('a disk that is larger than the file says stays, and the plan says so', () => {
    const smaller = spec.machines.map((one) => (one.name === 'w-1' ? { ...one, diskGiB: 20 } : one))
    expect(planOf(homeSpec({ machines: smaller }), facts)).toMatchObject({
      steps: [],
      notes: ['The disk of w-1 has 100 GiB and stays so, although the file says 20 GiB; disks only grow'],
    })
  })

  test('a size that the hypervisor did not tell is said to be left open, also where nothing else is to be done', () => {
    const { 'w-1': silent, 'w-2': off, ...machines } = facts.machines
    expect(off).toBeDefined()
    const unseen = { ...facts, machines: { ...machines, 'w-1': { host: silent!.host! }, 'w-2': { host: off!.host! } } }
    const larger = homeSpec({
      machines: spec.machines.map((m) => (m.name === 'w-1' && m.kind === 'vm' ? { ...m, memoryMiB: 16_384 } : m)),
    })
    const plan = planOf(larger, unseen)
    expect(plan.steps).toEqual([])
    expect(plan.notes).toEqual([expect.stringContaining('did not tell the size of w-1, w-2')])
    expect(terminalPlan(plan, { steps: false })).toContain('did not tell the size')
    expect(planOf(larger, facts).notes).toBeUndefined()
  })

  test('a copy of a VM, which has our mark in its notes, is told and left alone', () => {
    const copy = { connection: 'lab', node: 'pve1', vmid: 900, name: 'w-1', disks: [] }
    const plan = planOf(spec, { ...facts, strays: [copy] })
    expect(plan.steps).toEqual([])
    expect(plan.notes).toEqual([expect.stringContaining('VM 900 on pve1 is a copy of w-1')])

    const without = homeSpec({ machines: spec.machines.filter(({ name }) => name !== 'w-1') })
    const { 'w-1': _, ...machines } = facts.machines
    const which = [expect.objectContaining({ code: 'plan.vm-copied', what: expect.stringContaining('411 and 900') })]
    expect(planCluster(without, blueprint(without), { ...facts, strays: [copy] }).problems).toEqual(which)
    const strays = [{ ...copy, vmid: 411 }, copy]
    expect(planCluster(without, blueprint(without), { ...facts, machines, strays }).problems).toEqual(which)
    const end: ClusterSpec = { ...spec, lifecycle: 'destroy' }
    expect(planCluster(end, blueprint(end), { ...facts, runner: 'closet', strays: [copy] }).problems).toEqual(which)
  })

  test('a copy does not take the place of the machine that answers', () => {
    const original = { connection: 'lab', node: 'pve1', vmid: 411, name: 'w-1', disks: [] }
    const copied = homeSpec({
      machines: spec.machines.map((m) => (m.name === 'w-1' && m.kind === 'vm' ? { ...m, vmid: 900 } : m)),
    })
    const remedies = (seen: Facts) =>
      planCluster(copied, blueprint(copied), seen).problems.map(({ remedy }) => remedy?.split(',')[0])
    // As it is when the pull is planned, and as a runner sees it after the merge.
    expect(remedies({ ...facts, strays: [{ ...original, vmid: 900 }] })).toEqual(['Keep id 411'])
    const off = machineOf(facts, 'w-1', ({ vm: seen, ...rest }) => ({
      ...rest,
      vm: { ...seen!, vmid: 900, running: false },
    }))
    expect(remedies({ ...off, strays: [original] })).toEqual(['Keep id 411'])
  })

  test('a VM that is off is switched on', () => {
    const off = machineOf(facts, 'w-1', ({ vm: seen, ...rest }) => ({ ...rest, vm: { ...seen!, running: false } }))
    expect(ids(planOf(spec, off))).toEqual(['start-vm/w-1', 'await-host/w-1', 'await-cluster/home'])
  })

  test('a member that did not answer is asked again, and not said to have changed', () => {
    const away = machineOf(facts, 'w-1', ({ vm: seen }) => ({ vm: seen!, host: { reachable: false, kubeadm: 'none' } }))
    const plan = planOf(spec, away)
    expect(ids(plan)).toEqual(['await-host/w-1', 'prepare-host/w-1', 'await-cluster/home'])
    expect(plan.machines[1]?.summary).toMatch(/^did not answer when last asked/)
  })

  test('an existing machine that nobody could look at is named', () => {
    const grown = homeSpec({ machines: [...spec.machines, host('desk')] })
    const away = { ...facts.machines, desk: { host: { reachable: false, kubeadm: 'none' as const } } }
    expect(planOf(grown, { ...facts, machines: away }).notes).toEqual([
      expect.stringContaining('desk (10.4.0.31) did not answer SSH'),
      expect.stringContaining('spec.upgrades.osPackages'),
    ])
  })

  test('an optional machine that is away stops nobody', () => {
    const laptop = homeSpec({ machines: [...spec.machines, host('laptop', { optional: true })] })
    const away = {
      ...facts,
      machines: { ...facts.machines, laptop: { host: { reachable: false, kubeadm: 'none' as const } } },
    }
    const plan = planOf(laptop, away)
    expect(plan.steps).toEqual([])
    expect(plan.machines.at(-1)?.summary).toBe('not reachable; optional, so left for another time')
  })
})

test('a machine that did not get wholly into its cluster joins, whether or not its Node shows', () => {
  const spec = homeSpec()
  const cutOff = machineOf(running(spec), 'w-1', ({ host: seen, ...rest }) => ({
    ...rest,
    host: { ...seen!, joining: true },
  }))
  const plan = planOf(spec, cutOff)
  expect(ids(plan)).toEqual(['join-node/w-1', 'await-cluster/home'])
  expect(planOf(spec, applied(plan, cutOff)).steps).toEqual([])

  // Its second attempt begins with a reset, and the Node of the first one still shows.
  const again = machineOf(cutOff, 'w-1', ({ host: seen, ...rest }) => ({
    ...rest,
    host: { ...seen!, kubeadm: 'none' },
  }))
  const nodes = { ...again.kubernetes!.nodes, 'w-1': { ...again.kubernetes!.nodes['w-1']!, ready: false } }
  const second = planOf(spec, { ...again, kubernetes: { ...again.kubernetes!, nodes } })
  expect(ids(second)).toEqual(['join-node/w-1', 'await-cluster/home'])
  expect(addedRisk(planOf(spec), second)).toEqual([])
})

test('the only control plane is never joined to itself', () => {
  const spec = homeSpec()
  const cutOff = machineOf(running(spec), 'cp-1', ({ host: seen, ...rest }) => ({
    ...rest,
    host: { ...seen!, joining: true },
  }))
  expect(planOf(spec, cutOff).steps).toEqual([])
})

describe('what is refused', () => {
  const spec = homeSpec()
  const facts = running(spec)
  const foreign = (change: object) =>
    machineOf(facts, 'w-1', ({ vm: seen, ...rest }) => ({ ...rest, vm: { ...seen!, ...change } }))

  test('a VM of somebody else on our id', () => {
    expect(codes(spec, foreign({ owner: 'nobody', name: 'nas' }))).toEqual(['plan.vm-not-ours'])
    expect(codes(spec, foreign({ owner: 'other-cluster' }))).toEqual(['plan.vm-not-ours'])
  })

  test('a control plane that would leave, an id that is taken, an id that moved: all at once', () => {
    const changed = homeSpec({
      machines: [vm('cp-9', { role: 'control-plane', vmid: 409, address: '10.4.0.19' }), ...spec.machines.slice(1)],
    })
    expect(codes(changed, foreign({ owner: 'nobody' }))).toEqual(['plan.vm-not-ours', 'plan.endpoint-leaves'])
    const stray = { connection: 'lab', node: 'pve1', vmid: 499, name: 'w-2', disks: [] }
    const moved = machineOf(facts, 'w-2', () => ({}))
    expect(codes(spec, { ...moved, strays: [stray] })).toEqual(['plan.id-changed'])
  })

  test('another name for a machine that is there, on the pull and when the machines are looked at again', () => {
    const desk = host('desk')
    const made = homeSpec({ machines: [...spec.machines, desk] })
    const before = running(made)
    const web = spec.machines.map((one) => (one.name === 'w-1' ? { ...one, name: 'web' } : one))
    const wanted = homeSpec({ machines: [...web, { ...desk, name: 'office' }] })
    const login = { address: desk.address, port: desk.port, user: desk.user }
    const reached = machineOf(before, 'desk', ({ host: seen }) => ({
      host: { ...seen!, hostKey: desk.hostKey, login },
    }))
    const old = machineOf(reached, 'w-1', ({ vm: seen }) => ({ vm: { ...seen!, connection: 'lab' } }))
    const { 'w-1': w1, desk: _, ...machines } = old.machines
    const vmSeen = { ...w1!.vm!, owner: 'other-cluster' as const }
    const now: Facts = {
      ...old,
      machines: { ...machines, web: { vm: vmSeen }, office: { host: { reachable: true, kubeadm: 'another' } } },
      strays: [{ connection: 'lab', node: 'pve1', vmid: 411, name: 'w-1', disks: [] }],
    }
    for (const seen of [old, now]) {
      const { problems } = planCluster(wanted, blueprint(wanted), seen)
      expect(problems.map(({ code, where }) => [code, where])).toEqual([
        ['plan.machine-renamed', 'web'],
        ['plan.machine-renamed', 'office'],
      ])
      expect(problems[1]?.remedy).toContain('call it "desk" again')
    }
  })

  test('nothing, where somebody calls a VM otherwise in Proxmox: its mark says which machine it is', () => {
    expect(planOf(spec, foreign({ name: 'nextcloud' }))).toEqual(planOf(spec, facts))
  })

  test('a second machine in the place of one that answers, whose VM the runner is not shown', () => {
    const hidden = machineOf(facts, 'w-1', ({ host: seen }) => ({ host: seen!, hidden: true }))
    expect(codes(spec, hidden)).toEqual(['plan.vm-hidden'])
    const pooled = { ...spec, providers: { pve: { ...spec.providers['pve']!, pool: 'slipway' } } }
    expect(planCluster(pooled, blueprint(pooled), hidden).problems[0]?.remedy).toContain(
      'pveum pool modify slipway --vms 411',
    )
    const moved = { connection: 'lab', node: 'pve1', vmid: 499, name: 'w-1', disks: [] }
    expect(codes(spec, { ...hidden, strays: [moved] })).toEqual(['plan.id-changed'])
  })

  test('a node of another cluster, and an address where something answers already', () => {
    const other = machineOf(facts, 'w-1', (seen) => ({ ...seen, host: { reachable: true, kubeadm: 'another' } }))
    expect(codes(spec, other)).toEqual(['plan.host-not-ours'])
    const taken = { ...noFacts('home'), machines: { 'w-1': { host: { reachable: true, kubeadm: 'none' as const } } } }
    expect(codes(spec, taken)).toEqual(['plan.address-in-use'])
  })

  test('what a cluster was made with, named with both values', () => {
    const { kubernetes } = facts
    const made = { pods: '10.244.0.0/16', services: '10.96.0.0/16', dnsDomain: 'cluster.local' }
    const seen: Facts = { ...facts, kubernetes: { ...kubernetes!, made } }
    expect(planOf(spec, seen).steps).toEqual([])
    const moved = homeSpec({ network: { ...spec.network, pods: '10.42.0.0/16', dnsDomain: 'home.lan' } })
    expect(planCluster(moved, blueprint(moved), seen).problems).toMatchObject([
      { what: 'home was made with `network.pods` 10.244.0.0/16, and the spec asks for 10.42.0.0/16' },
      { what: 'home was made with `network.dnsDomain` cluster.local, and the spec asks for home.lan' },
    ])
  })

  test('another engine or network than the one that is there', () => {
    expect(codes(homeSpec({ gitops: { ...spec.gitops, engine: 'argocd', version: '3.4.4' } }), facts)).toEqual([
      'plan.not-yet-supported',
    ])
  })

  test('making a cluster over one whose API does not answer', () => {
    const ha = homeSpec({
      endpoint: { host: '10.4.0.10', port: 6443, keptBy: 'external', certSANs: [] },
      machines: [
        ...spec.machines,
        vm('cp-2', { role: 'control-plane', vmid: 402, address: '10.4.0.12' }),
        vm('cp-3', { role: 'control-plane', vmid: 403, address: '10.4.0.13' }),
      ],
    })
    const seen = {
      ...noFacts('home'),
      machines: { 'cp-2': { host: { reachable: true, kubeadm: 'this-cluster' as const } } },
    }
    expect(codes(ha, seen)).toContain('plan.cluster-not-seen')
    const silent = { ...noFacts('home'), apiSilent: true as const }
    expect(codes(ha, silent)).toContain('plan.cluster-not-seen')
    expect(planOf(spec, silent).notes?.[0]).toContain('There is a cluster home already')
    // The first of them is known to be of this cluster, or all others are known to be gone or empty.
    expect(
      codes(
        ha,
        machineOf(silent, 'cp-1', () => ({ host: { reachable: true, kubeadm: 'this-cluster' } })),
      ),
    ).toEqual([])
    const empty = { host: { reachable: true, kubeadm: 'none' as const, recipeDigest: 'a'.repeat(64) } }
    expect(codes(ha, { ...silent, machines: { 'cp-2': {}, 'cp-3': empty } })).toEqual([])
    expect(
      codes(ha, { ...silent, machines: { 'cp-2': {}, 'cp-3': { host: { reachable: false, kubeadm: 'none' } } } }),
    ).toEqual([])
    const plan = planOf(ha)
    expect(after(plan, 'join-node/cp-3')).toContain('join-node/cp-2')
  })
})

function machineOf(facts: Facts, name: string, change: (machine: MachineFacts) => MachineFacts): Facts {
  return { ...facts, machines: { ...facts.machines, [name]: change(facts.machines[name] ?? {}) } }
}

function nodeOf(facts: Facts, name: string, change: Partial<NodeFacts>): Facts {
  const kubernetes = facts.kubernetes!
  const node = { ...kubernetes.nodes[name]!, ...change }
  return { ...facts, kubernetes: { ...kubernetes, nodes: { ...kubernetes.nodes, [name]: node } } }
}
