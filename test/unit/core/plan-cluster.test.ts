import { describe, expect, test } from 'vitest'
import { digest } from '../../../src/core/base/canonical.ts'
import { noFacts, type Facts, type MachineFacts, type NodeFacts } from '../../../src/core/model/facts.ts'
import { planCluster } from '../../../src/core/planner/plan-cluster.ts'
import { addedRisk } from '../../../src/core/policy/risk.ts'
import type { Plan } from '../../../src/core/model/plan.ts'
import { terminalPlan } from '../../../src/core/report/terminal.ts'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import { componentSettings } from '../../../templates/components/index.ts'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { applied, homeSpec, host, planOf, vm } from './plan-spec.ts'

function running(spec: BuiltSpec): Facts {
  return applied(planOf(spec), noFacts(spec.name))
}

const codes = (spec: BuiltSpec, facts: Facts) =>
  planCluster(spec, blueprint(spec), facts).problems.map(({ code }) => code)
const ids = (plan: Plan) => plan.steps.map(({ id }) => id)
const after = (plan: Plan, id: string) => plan.steps.find((step) => step.id === id)?.after

describe('a new cluster', () => {
  const plan = planOf(homeSpec())

  test('is created in this order', () => {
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

  test('says that a workstation keeps its settings', () => {
    const { machines } = planOf(
      homeSpec({ machines: [...homeSpec().machines, { ...host('desk'), workstation: true }] }),
    )
    expect(machines.find(({ machine }) => machine === 'desk')?.summary).toContain('keeps its hostname, swap')
  })

  test('describes the changes to an existing host', () => {
    const { machines } = planOf(homeSpec({ machines: [...homeSpec().machines, host('desk')] }))
    expect(machines.find(({ machine }) => machine === 'desk')?.summary).toBe(
      'existing machine at 10.4.0.31: hostname is set; swap and automatic updates are disabled',
    )
  })

  test('warns that no node is schedulable when the last worker leaves', () => {
    const alone = homeSpec({ machines: homeSpec().machines.slice(0, 1) })
    expect(planOf(alone, applied(plan, noFacts('home'))).notes).toEqual([
      expect.stringMatching(/^Without workers, home has no schedulable node\. .*`schedulable: true`/),
    ])
    expect(planOf(alone, running(alone)).notes).toBeUndefined()
  })

  test('points the engine at the repository again after updating it', () => {
    const done = applied(plan, noFacts('home'))
    const older = { ...done, gitops: { ...done.gitops!, installedDigest: '0'.repeat(64) } }
    expect(planOf(homeSpec(), older).steps.map(({ id }) => id)).toEqual([
      'install-engine/flux',
      'point-engine/flux',
      'await-cluster/home',
    ])
  })

  test('leaves a Flux without the gate that cancels health checks alone, until the spec asks for it', () => {
    const specWith = (cancelHealthChecks: boolean) => homeSpec({ gitops: { ...homeSpec().gitops, cancelHealthChecks } })
    const [earlier, current] = [running(specWith(false)), running(homeSpec())]
    const url = 'https://github.com/fluxcd/flux2/releases/download/v2.9.4/install.yaml'
    const source = { from: 'url', url, version: '2.9.4' }
    const released = {
      name: 'flux',
      namespace: 'flux-system',
      source,
      waitsFor: [],
      owner: 'runner',
      stateful: false,
      secrets: [],
    }
    expect(earlier.gitops?.installedDigest).toBe(digest([released]))
    expect(ids(planOf(homeSpec(), earlier))).toEqual([])
    expect(ids(planOf(specWith(true), earlier))).toContain('install-engine/flux')
    expect(ids(planOf(specWith(true), current))).toEqual([])
    expect(ids(planOf(specWith(false), current))).toContain('install-engine/flux')
  })

  test('joins workers in parallel, and installs the engine after the CNI and a worker', () => {
    expect(after(plan, 'join-node/w-1')).toEqual(['init-control-plane/cp-1', 'prepare-host/w-1'])
    expect(after(plan, 'join-node/w-2')).toEqual(['init-control-plane/cp-1', 'prepare-host/w-2'])
    expect(after(plan, 'install-engine/flux')).toEqual([
      'apply-component/flannel',
      'init-control-plane/cp-1',
      'join-node/w-1',
    ])
    expect(after(plan, 'register-deploy-key/home')).toEqual([])
  })

  test('disrupts and destroys nothing', () => {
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

  test('adding a worker changes nothing else', () => {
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

  test("warns that changing Flannel's settings may interrupt the pod network", () => {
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

  test('removes a component that left the spec, once', () => {
    const { kubernetes } = facts
    const components = { ...kubernetes!.components, 'gateway-api': 'a'.repeat(64) }
    const seen = { ...facts, kubernetes: { ...kubernetes!, components } }
    const plan = planOf(spec, seen)
    expect(ids(plan)).toEqual(['remove-component/gateway-api', 'await-cluster/home'])
    expect(plan.steps[0]?.summary).toBe('gateway-api removed, except for its CRDs and namespaces')
    expect(planOf(spec, applied(plan, seen)).steps).toEqual([])
  })

  test('changes a label in one live step', () => {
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

  test('keeps labels and taints of users, Kubernetes and vendors', () => {
    const seen = nodeOf(facts, 'w-1', {
      labels: { 'other/label': 'x', 'nvidia.com/gpu.count': '2', 'kubernetes.io/hostname': 'w-1' },
      taints: [{ key: 'node.kubernetes.io/unreachable', effect: 'NoExecute' }],
      managedLabels: ['nvidia.com/gpu.count', 'kubernetes.io/hostname'],
      managedTaints: ['node.kubernetes.io/unreachable'],
    })
    expect(planOf(spec, seen).steps).toEqual([])
  })

  test('replaces a taint whose effect changes', () => {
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

  test('reboots one drained machine at a time for more memory, but not for a larger disk', () => {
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
    expect(plan.machines[1]).toMatchObject({ impact: 'reboot', summary: 'memory 8 GiB → 16 GiB, drained first' })

    const disk = homeSpec({ machines: spec.machines.map((m) => (m.kind === 'vm' ? { ...m, diskGiB: 120 } : m)) })
    expect(planOf(disk, facts).machines.map(({ impact }) => impact)).toEqual(['live', 'live', 'live'])
  })

  test('restarts runtimes one at a time for a new mirror', () => {
    const mirrors = { ...spec.mirrors, containerImages: { 'docker.io': 'http://10.4.0.5:5000' } }
    const plan = planOf(homeSpec({ mirrors }), facts)
    expect(plan.steps.filter(({ impact }) => impact === 'restart').map(({ id, after: waits }) => [id, waits])).toEqual([
      ['prepare-host/cp-1', []],
      ['prepare-host/w-1', ['prepare-host/cp-1']],
      ['prepare-host/w-2', ['prepare-host/w-1']],
    ])
  })

  test('adds a new file without a restart, unless a running service reads it', () => {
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

  test('adds a kernel module without a restart', () => {
    const cephfs = { fsid: '8f6b1f7c-2d0e-4f6a-9c55-2f6f2b1f0a11', monitors: ['10.4.0.41'] }
    const plan = planOf(homeSpec({ components: componentSettings.parse({ cephfs }) }), facts)
    expect(plan.machines.map(({ impact }) => impact)).toEqual(['live', 'live', 'live'])
  })

  test('drains, removes and destroys a worker that left the spec', () => {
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

  test('keeps a node that was joined by hand, with a note', () => {
    const { ours: _, ...node } = facts.kubernetes!.nodes['w-1']!
    const { kubernetes } = facts
    const joined = { ...facts, kubernetes: { ...kubernetes!, nodes: { ...kubernetes!.nodes, pi: node } } }
    const plan = planOf(spec, joined)
    expect(plan.steps).toEqual([])
    expect(plan.notes).toEqual([expect.stringContaining('Node `pi` was joined by hand')])
    // A machine that was in the spec at the last inspection is managed, even if its Node has no marker.
    const seen = (kubeadm: 'none' | 'another'): Facts => ({
      ...joined,
      machines: { ...facts.machines, pi: { host: { reachable: false, kubeadm } } },
    })
    expect(ids(planOf(spec, seen('none')))).toEqual(['drain-node/pi', 'remove-node/pi', 'await-cluster/home'])
    expect(planOf(spec, seen('another')).steps).toEqual([])
  })

  test('removes and recreates a worker whose VM is gone', () => {
    const { 'w-1': gone, ...machines } = facts.machines
    expect(gone).toBeDefined()
    const plan = planOf(spec, { ...facts, machines: { ...machines, 'w-1': {} } })
    expect(ids(plan).slice(0, 2)).toEqual(['remove-node/w-1', 'create-vm/w-1'])
    expect(plan.machines[1]).toMatchObject({ change: 'joins', impact: 'replace' })
  })

  test('leaves a migrated VM on its Proxmox node, with a note', () => {
    const moved = machineOf(facts, 'w-1', ({ vm: seen, ...rest }) => ({ ...rest, vm: { ...seen!, node: 'pve2' } }))
    expect(planOf(spec, moved).steps).toEqual([])
    expect(planOf(spec, moved).notes).toEqual([expect.stringContaining('w-1 runs on pve2 and stays there')])
  })

  test('keeps a disk that is larger than the spec, with a note', () => {
    const smaller = spec.machines.map((one) => (one.name === 'w-1' ? { ...one, diskGiB: 20 } : one))
    expect(planOf(homeSpec({ machines: smaller }), facts)).toMatchObject({
      steps: [],
      notes: ['The disk of w-1 stays at 100 GiB, although the spec says 20 GiB: disks cannot shrink'],
    })
  })

  test('notes a size that Proxmox did not report, even in an empty plan', () => {
    const { 'w-1': silent, 'w-2': off, ...machines } = facts.machines
    expect(off).toBeDefined()
    const unseen = { ...facts, machines: { ...machines, 'w-1': { host: silent!.host! }, 'w-2': { host: off!.host! } } }
    const larger = homeSpec({
      machines: spec.machines.map((m) => (m.name === 'w-1' && m.kind === 'vm' ? { ...m, memoryMiB: 16_384 } : m)),
    })
    const plan = planOf(larger, unseen)
    expect(plan.steps).toEqual([])
    expect(plan.notes).toEqual([expect.stringContaining('did not report the size of w-1, w-2')])
    expect(terminalPlan(plan, { steps: false })).toContain('did not report the size')
    expect(planOf(larger, facts).notes).toBeUndefined()
  })

  test('ignores a VM copy that has the owner marker, with a note', () => {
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
    const end: BuiltSpec = { ...spec, lifecycle: 'destroy' }
    expect(planCluster(end, blueprint(end), { ...facts, runner: 'closet', strays: [copy] }).problems).toEqual(which)
  })

  test('does not let a copy replace the machine that responds', () => {
    const original = { connection: 'lab', node: 'pve1', vmid: 411, name: 'w-1', disks: [] }
    const copied = homeSpec({
      machines: spec.machines.map((m) => (m.name === 'w-1' && m.kind === 'vm' ? { ...m, vmid: 900 } : m)),
    })
    const remedies = (seen: Facts) =>
      planCluster(copied, blueprint(copied), seen).problems.map(({ remedy }) => remedy?.split(',')[0])
    // The facts when the pull request is planned, and as a runner observes them after the merge.
    expect(remedies({ ...facts, strays: [{ ...original, vmid: 900 }] })).toEqual(['Keep VM ID 411'])
    const off = machineOf(facts, 'w-1', ({ vm: seen, ...rest }) => ({
      ...rest,
      vm: { ...seen!, vmid: 900, running: false },
    }))
    expect(remedies({ ...off, strays: [original] })).toEqual(['Keep VM ID 411'])
  })

  test('starts a stopped VM', () => {
    const off = machineOf(facts, 'w-1', ({ vm: seen, ...rest }) => ({ ...rest, vm: { ...seen!, running: false } }))
    expect(ids(planOf(spec, off))).toEqual(['start-vm/w-1', 'await-host/w-1', 'await-cluster/home'])
  })

  test('checks a member that this runner has never logged in to, without reporting a change', () => {
    const away = machineOf(facts, 'w-1', ({ vm: seen }) => ({ vm: seen! }))
    const plan = planOf(spec, away)
    expect(ids(plan)).toEqual(['await-host/w-1', 'prepare-host/w-1', 'await-cluster/home'])
    expect(plan.machines[1]?.summary).toMatch(/^unreachable at the last refresh/)
  })

  test('names an existing host that could not be inspected', () => {
    const grown = homeSpec({ machines: [...spec.machines, host('desk')] })
    const away = { ...facts.machines, desk: { host: { reachable: false, kubeadm: 'none' as const } } }
    expect(planOf(grown, { ...facts, machines: away }).notes).toEqual([
      expect.stringContaining('desk (10.4.0.31) did not respond to SSH'),
      expect.stringContaining('spec.upgrades.osPackages'),
    ])
  })

  test('skips an unreachable optional machine', () => {
    const laptop = homeSpec({ machines: [...spec.machines, host('laptop', { optional: true })] })
    const away = {
      ...facts,
      machines: { ...facts.machines, laptop: { host: { reachable: false, kubeadm: 'none' as const } } },
    }
    const plan = planOf(laptop, away)
    expect(plan.steps).toEqual([])
    expect(plan.machines.at(-1)?.summary).toBe('unreachable and optional, so skipped')
  })
})

test('resumes an interrupted join, with or without a Node', () => {
  const spec = homeSpec()
  const cutOff = machineOf(running(spec), 'w-1', ({ host: seen, ...rest }) => ({
    ...rest,
    host: { ...seen!, joining: true },
  }))
  const plan = planOf(spec, cutOff)
  expect(ids(plan)).toEqual(['join-node/w-1', 'await-cluster/home'])
  expect(planOf(spec, applied(plan, cutOff)).steps).toEqual([])

  // The second attempt starts with a reset, while the Node from the first attempt still exists.
  const again = machineOf(cutOff, 'w-1', ({ host: seen, ...rest }) => ({
    ...rest,
    host: { ...seen!, kubeadm: 'none' },
  }))
  const nodes = { ...again.kubernetes!.nodes, 'w-1': { ...again.kubernetes!.nodes['w-1']!, ready: false } }
  const second = planOf(spec, { ...again, kubernetes: { ...again.kubernetes!, nodes } })
  expect(ids(second)).toEqual(['join-node/w-1', 'await-cluster/home'])
  expect(addedRisk(planOf(spec), second)).toEqual([])
})

test('never joins a sole control plane to itself', () => {
  const spec = homeSpec()
  const cutOff = machineOf(running(spec), 'cp-1', ({ host: seen, ...rest }) => ({
    ...rest,
    host: { ...seen!, joining: true },
  }))
  expect(planOf(spec, cutOff).steps).toEqual([])
})

describe('preflight', () => {
  const spec = homeSpec()
  const facts = running(spec)
  const foreign = (change: object) =>
    machineOf(facts, 'w-1', ({ vm: seen, ...rest }) => ({ ...rest, vm: { ...seen!, ...change } }))

  test('rejects a VM ID that a foreign VM has', () => {
    expect(codes(spec, foreign({ owner: 'nobody', name: 'nas' }))).toEqual(['plan.vm-not-ours'])
    expect(codes(spec, foreign({ owner: 'other-cluster' }))).toEqual(['plan.vm-not-ours'])
  })

  test('reports a leaving control plane, a taken ID and a changed ID together', () => {
    const changed = homeSpec({
      machines: [vm('cp-9', { role: 'control-plane', vmid: 409, address: '10.4.0.19' }), ...spec.machines.slice(1)],
    })
    expect(codes(changed, foreign({ owner: 'nobody' }))).toEqual(['plan.vm-not-ours', 'plan.endpoint-leaves'])
    const stray = { connection: 'lab', node: 'pve1', vmid: 499, name: 'w-2', disks: [] }
    const moved = machineOf(facts, 'w-2', () => ({}))
    expect(codes(spec, { ...moved, strays: [stray] })).toEqual(['plan.id-changed'])
  })

  test('rejects renaming a machine, with cached and with fresh facts', () => {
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
      expect(problems[1]?.remedy).toContain('Restore the name "desk"')
    }
  })

  test('accepts a VM that was renamed in Proxmox, because its marker identifies it', () => {
    expect(planOf(spec, foreign({ name: 'nextcloud' }))).toEqual(planOf(spec, facts))
  })

  test('rejects recreating a responding machine whose VM is hidden from the runner', () => {
    const hidden = machineOf(facts, 'w-1', ({ host: seen }) => ({ host: seen!, hidden: true }))
    expect(codes(spec, hidden)).toEqual(['plan.vm-hidden'])
    const pooled = { ...spec, providers: { pve: { ...spec.providers['pve']!, pool: 'slipway' } } }
    expect(planCluster(pooled, blueprint(pooled), hidden).problems[0]?.remedy).toContain(
      'pveum pool modify slipway --vms 411',
    )
    const moved = { connection: 'lab', node: 'pve1', vmid: 499, name: 'w-1', disks: [] }
    expect(codes(spec, { ...hidden, strays: [moved] })).toEqual(['plan.id-changed'])
  })

  test('rejects turning a hidden VM into an existing host', () => {
    const spec = homeSpec()
    const facts = applied(planOf(spec), noFacts('home'))
    const hidden = { ...facts, machines: { ...facts.machines, 'w-2': { hidden: true as const } } }
    const next = homeSpec({ machines: [...spec.machines.slice(0, 2), host('w-2', { address: '10.4.0.22' })] })
    expect(planCluster(next, blueprint(next), hidden).problems.map(({ code }) => code)).toEqual(['plan.vm-hidden'])
  })

  test('rejects a node of another cluster, and an address that is in use', () => {
    const other = machineOf(facts, 'w-1', (seen) => ({ ...seen, host: { reachable: true, kubeadm: 'another' } }))
    expect(codes(spec, other)).toEqual(['plan.host-not-ours'])
    const taken = { ...noFacts('home'), machines: { 'w-1': { host: { reachable: true, kubeadm: 'none' as const } } } }
    expect(codes(spec, taken)).toEqual(['plan.address-in-use'])
  })

  test('rejects changing an immutable setting and names both values', () => {
    const { kubernetes } = facts
    const made = { pods: '10.244.0.0/16', services: '10.96.0.0/16', dnsDomain: 'cluster.local' }
    const seen: Facts = { ...facts, kubernetes: { ...kubernetes!, made } }
    expect(planOf(spec, seen).steps).toEqual([])
    const moved = homeSpec({ network: { ...spec.network, pods: '10.42.0.0/16', dnsDomain: 'home.lan' } })
    expect(planCluster(moved, blueprint(moved), seen).problems).toMatchObject([
      { what: 'home was created with `network.pods` 10.244.0.0/16, but the spec sets 10.42.0.0/16' },
      { what: 'home was created with `network.dnsDomain` cluster.local, but the spec sets home.lan' },
    ])
  })

  test('rejects changing the engine or the CNI', () => {
    expect(codes(homeSpec({ gitops: { ...spec.gitops, engine: 'argocd', version: '3.4.4' } }), facts)).toEqual([
      'plan.not-yet-supported',
    ])
  })

  test('rejects creating a cluster over one whose API is unreachable', () => {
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
    expect(planOf(spec, silent).notes?.[0]).toContain('Cluster home already exists')
    // The first machine is known to be a member, or all the others are known to be gone or empty.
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
