import { expect, test } from 'vitest'
import { factsArchive } from '../../../../runner/state/facts-archive.ts'
import { gatherFacts } from '../../../../runner/facts/gather.ts'
import { lanAccess } from '../../../../runner/workflows/lan-access.ts'
import { noFacts } from '../../../../src/core/model/facts.ts'
import { hostFacts } from '../../../../runner/facts/host-facts.ts'
import type { Lan } from '../../../../runner/lan/lan.ts'
import { systemClock } from '../../../../runner/clients/system-clock.ts'
import { GUIDE_TOKEN } from '../../../../sim/proxmox/guide-token.ts'
import { ownerMark } from '../../../../src/core/model/owner-mark.ts'
import { Problem } from '../../../../src/core/base/problem.ts'
import { FactsJson } from '../../../../src/core/protocol/wire.ts'
import { applied, homeSpec, host, planOf } from '../../core/plan-spec.ts'
import { clusterText, MAKING, parsed, vmSite } from '../vm-site.ts'
import { stubClient } from '../providers/proxmox/stub-client.ts'
import { proxmoxApi } from '../../../../runner/providers/proxmox/connect.ts'
import { kubeadm } from '../../../../runner/distributions/kubeadm/index.ts'

const inspected = (stdout: string) => ({ exit: 0, stdout: `${stdout}\ninspected\n`, stderr: '' })

test('reports only images before anything is created', async () => {
  await using site = await vmSite()
  const facts = await gatherFacts(site.spec, site.lan)
  expect(facts).toMatchObject({
    cluster: 'home',
    machines: { 'cp-1': {} },
    images: { 'lab/pve1/local': [] },
    strays: [],
    artifacts: {},
  })
  expect(facts.machines['cp-1']).toEqual({})
  expect(facts.kubernetes).toBeUndefined()
  expect(FactsJson.parse(JSON.parse(JSON.stringify(facts)))).toEqual(facts)
})

test("reports a created machine's disk, host key and OS", async () => {
  await using site = await vmSite()
  await site.run(site.lan, site.plan(), MAKING)
  const facts = await gatherFacts(site.spec, site.lan)
  expect(facts.machines['cp-1']).toMatchObject({
    vm: {
      node: 'pve1',
      vmid: 401,
      owner: 'this-cluster',
      cores: 2,
      memoryMiB: 4096,
      disks: [{ sizeGiB: 40 }],
      running: true,
    },
    host: {
      reachable: true,
      hostKey: site.lan.keys.hostKey('cp-1'),
      login: { address: '10.4.0.11', port: 22, user: site.spec.providers['pve']?.user },
      os: { id: 'debian', version: '13', arch: 'amd64' },
      kubeadm: 'none',
    },
  })
  expect(facts.images['lab/pve1/local']).toEqual([site.spec.providers['pve']?.image.file])
  expect(FactsJson.parse(JSON.parse(JSON.stringify(facts)))).toEqual(facts)
  expect(site.plan(site.spec, facts).steps.map(({ step }) => step.kind)).not.toContain('create-vm')
})

test('lists a manually attached disk after the boot disk', async () => {
  await using site = await vmSite()
  await site.run(site.lan, site.plan(), MAKING)
  site.world.proxmox.control.setConfig(401, { sata0: 'local-lvm:vm-401-photos,size=500G' })
  const facts = await gatherFacts(site.spec, site.lan)
  expect(facts.machines['cp-1']?.vm?.disks.map(({ sizeGiB }) => sizeGiB)).toEqual([40, 500])
  expect(site.plan(site.spec, facts).steps.map(({ step }) => step.kind)).not.toContain('resize-vm')
})

test("attributes kubeadm's files on a host by the ownership marker", async () => {
  await using site = await vmSite()
  await site.run(site.lan, site.plan(), MAKING)
  const [machine = ''] = site.world.hosts.names()
  const host = async () => (await gatherFacts(site.spec, site.lan)).machines['cp-1']?.host
  site.world.hosts.writeFile(machine, '/etc/kubernetes/kubelet.conf', 'x')
  expect((await host())?.kubeadm).toBe('another')
  site.world.hosts.writeFile(machine, '/var/lib/slipway/cluster', `${ownerMark(site.spec, 'cp-1')}\n`)
  site.world.hosts.writeFile(machine, '/var/lib/slipway/prepared', `${'a'.repeat(64)}\n`)
  expect(await host()).toMatchObject({ kubeadm: 'this-cluster', recipeDigest: 'a'.repeat(64) })
  site.world.hosts.writeFile(machine, '/var/lib/slipway/cluster', `${ownerMark(site.spec, 'cp-2')}\n`)
  expect((await host())?.kubeadm).toBe('another')
})

test("infers the cluster from a member without credentials, but not from another cluster's node", async () => {
  await using site = await vmSite()
  await site.run(site.lan, site.plan(), MAKING)
  const [machine = ''] = site.world.hosts.names()
  const put = (path: string, text: string) => site.world.hosts.writeFile(machine, path, text)
  put('/etc/kubernetes/admin.conf', 'certificate-authority-data: of somebody else')
  expect(await gatherFacts(site.spec, site.lan)).not.toHaveProperty('apiSilent')
  expect(site.lan.keys.kubeconfig()).toBeUndefined()
  put('/etc/kubernetes/admin.conf', '')
  put('/var/lib/slipway/cluster', `${ownerMark(site.spec, 'cp-1')}\n`)
  expect(await gatherFacts(site.spec, site.lan)).toHaveProperty('apiSilent')
})

test('does not mistake a host whose script fails for an empty one', async () => {
  await using site = await vmSite()
  await site.run(site.lan, site.plan(), MAKING)
  const run = async () => ({ exit: 126, stdout: '', stderr: 'bash: /usr/bin/timeout: Input/output error\n' })
  const failing = { ...site.lan, remote: { ...site.lan.remote, run } }
  const facts = await gatherFacts(site.spec, failing)
  expect(facts.machines['cp-1']?.host).toEqual({ reachable: false, kubeadm: 'none' })
  const seen = { ...(await gatherFacts(site.spec, site.lan)), takenAt: '2026-10-01T12:00:00.000Z' }
  const later = await gatherFacts(site.spec, failing, await gatherFacts(site.spec, failing, seen))
  expect(FactsJson.parse(later).machines['cp-1']?.host?.lastSeenAt).toBe(seen.takenAt)
})

test("reports this cluster's VMs outside the spec as strays, and ignores others", async () => {
  await using site = await vmSite()
  const { control } = site.world.proxmox
  const vm = (vmid: number, description: string) =>
    control.addVm({ vmid, node: 'pve2', config: { name: `vm-${vmid}`, description, scsi0: 'local-lvm:vm-d,size=8G' } })
  vm(450, ownerMark(site.spec, 'w-9'))
  vm(451, ownerMark(site.spec, 'w-9').replace('cluster=home', 'cluster=other'))
  vm(452, 'my own')
  const { strays } = await gatherFacts(site.spec, site.lan)
  expect(strays).toEqual([
    { connection: 'lab', node: 'pve2', vmid: 450, name: 'w-9', disks: [{ volume: 'local-lvm:vm-d', sizeGiB: 8 }] },
  ])
})

test('omits the machines of an unreachable hypervisor unless they respond to SSH', async () => {
  await using site = await vmSite()
  site.world.lan.unregister('10.4.0.2', 8006)
  const facts = await gatherFacts(site.spec, site.lan)
  expect(facts).toMatchObject({ machines: {}, images: {}, strays: [] })
  site.world.lan.register('10.4.0.2', 8006, Number(new URL(site.world.proxmox.url).port))
  await site.run(site.lan, site.plan(), MAKING)
  site.world.lan.unregister('10.4.0.2', 8006)
  const later = await gatherFacts(site.spec, await site.lanOf(site.spec))
  expect(later.machines['cp-1']).toMatchObject({ host: { reachable: true } })
  expect(later.machines['cp-1']?.vm).toBeUndefined()
})

test('omits only the machines of an unreachable Proxmox node', async () => {
  await using site = await vmSite()
  await site.run(site.lan, site.plan(), MAKING)
  const { control } = site.world.proxmox
  for (const vmid of [601, 602]) control.addVm({ vmid, node: 'pve2', config: { name: 'nas' } })
  control.setFaults({ serverError: { probability: 1, match: '/nodes/pve2/' } })
  const grown = parsed(clusterText({ memory: '8GiB' }))
  const seen = await gatherFacts(grown, site.lan)
  expect(site.plan(grown, seen).steps.map(({ id }) => id)).toContain('resize-vm/cp-1')
  expect(site.plan(grown, seen).notes).toEqual([
    expect.stringContaining('osPackages'),
    expect.stringContaining('These mirrors supply'),
    expect.stringContaining('uses plain HTTP'),
  ])
  control.setFaults({ serverError: { probability: 1, match: '/nodes/pve1/' } })
  const facts = await gatherFacts(grown, site.lan)
  expect(facts.machines['cp-1']).toEqual({ host: expect.objectContaining({ reachable: true }) })
})

test('does not treat a reachable machine as deleted when its VM is not visible', async () => {
  await using site = await vmSite()
  await site.run(site.lan, site.plan(), MAKING)
  const [host = ''] = site.world.hosts.names()
  // The host keeps running; only the token loses sight of it.
  site.world.proxmox.control.removeVm(401)
  const facts = await gatherFacts(site.spec, site.lan)
  expect(facts.machines['cp-1']).toMatchObject({ hidden: true, host: { reachable: true } })
  expect(FactsJson.parse(JSON.parse(JSON.stringify(facts)))).toEqual(facts)
  await site.world.hosts.crash(host)
  expect((await gatherFacts(site.spec, await site.lanOf(site.spec))).machines['cp-1']).toEqual({})
  // A VM that was restored from a backup and is stopped.
  const api = proxmoxApi(site.lan, 'lab')
  const blind = {
    ...site.lan,
    providerClient: stubClient({ ...api, vms: async () => ({ read: [], unread: new Map() }) }),
  }
  expect((await gatherFacts(site.spec, blind)).machines['cp-1']).toEqual({})
  site.world.proxmox.control.addVm({ vmid: 401, node: 'pve1' })
  expect((await gatherFacts(site.spec, blind)).machines['cp-1']).toEqual({ hidden: true })
})

test('leaves the owner of a VM unknown while it is being created', async () => {
  await using site = await vmSite()
  for (const config of [{ lock: 'create' }, { lock: 'clone', description: ' qmclone temporary file' }]) {
    site.world.proxmox.control.addVm({ vmid: 401, node: 'pve1', config })
    const plan = site.plan(site.spec, await gatherFacts(site.spec, site.lan))
    expect(plan.steps.map(({ id }) => id)).toContain('create-vm/cp-1')
  }
})

test("detects an ID taken by a VM outside the token's pool", async () => {
  await using site = await vmSite({
    source: 'image: debian-13\n      pool: slipway',
    world: { proxmox: { tokens: [GUIDE_TOKEN] } },
  })
  expect((await gatherFacts(site.spec, site.lan)).machines['cp-1']).toEqual({})
  site.world.proxmox.control.addVm({ vmid: 401, node: 'pve2', config: { name: 'home-assistant' } })
  expect((await gatherFacts(site.spec, site.lan)).machines['cp-1']).toEqual({ hidden: true })
  // Destroying a cluster needs nothing from a machine that was never created.
  const end = { ...site.spec, lifecycle: 'destroy' as const }
  expect((await gatherFacts(end, site.lan)).machines['cp-1']).toEqual({})
})

test('needs no privilege on images when cloning a template', async () => {
  const { '/storage/local': _, ...privileges } = GUIDE_TOKEN.privileges
  await using site = await vmSite({
    source: 'template: 9000\n      pool: slipway',
    world: { proxmox: { tokens: [{ ...GUIDE_TOKEN, privileges }] } },
  })
  expect((await gatherFacts(site.spec, site.lan)).images).toEqual({})
})

test('distinguishes an unreachable API server from a cluster that does not exist', async () => {
  await using site = await vmSite()
  let forgotten = 0
  const silent = {
    ...site.lan,
    kube: async () => {
      throw new Problem({ code: 'kube.unreachable', what: 'nobody answers', retry: 'now' })
    },
  }
  expect(await gatherFacts(site.spec, silent)).not.toHaveProperty('apiSilent')
  const keys = { ...site.lan.keys, kubeconfig: () => 'credentials', forgetKubeconfig: () => void (forgotten += 1) }
  const facts = await gatherFacts(site.spec, { ...silent, keys })
  expect(facts).toMatchObject({ apiSilent: true, apiError: 'nobody answers' })
  expect(forgotten).toBe(0)
  // A destroyed machine leaves no trace, so a new one with its name is not a replacement.
  expect(await gatherFacts({ ...site.spec, lifecycle: 'destroy' }, { ...silent, keys })).not.toHaveProperty('apiSilent')
  expect(forgotten).toBe(1)
  expect(facts.kubernetes).toBeUndefined()
  expect(FactsJson.parse(JSON.parse(JSON.stringify(facts)))).toEqual(facts)
})

test('remembers what the API last reported, until no control plane is left', async () => {
  await using site = await vmSite()
  site.lan.keys.recordKubeconfig('of a cluster that is there')
  const kube = async () => {
    throw new Problem({ code: 'kube.unreachable', what: 'nobody answers', retry: 'now' })
  }
  const run = async () => ({ exit: 1, stdout: '', stderr: '' })
  const lan = { ...site.lan, kube, remote: { ...site.lan.remote, run } }
  const kubernetes = { version: '1.36.3', nodes: {}, components: {} }
  // The app redacts the engine's status only in current facts.
  const gitops = { engine: 'flux', status: { state: 'failed', message: 'free text' } } as const
  const before = { ...noFacts('home'), kubernetes, gitops }
  const offline = { ...site.spec, machines: [host('cp-9', { role: 'control-plane' }), ...site.spec.machines] }
  const later = await gatherFacts(offline, lan, await gatherFacts(offline, lan, before))
  expect(FactsJson.parse(later).lastSeen).toEqual({ at: before.takenAt, kubernetes, gitops: { engine: 'flux' } })
  expect(await gatherFacts(site.spec, lan, before)).not.toHaveProperty('lastSeen')
  const { lastSeen } = FactsJson.parse(await gatherFacts(offline, lan, applied(planOf(homeSpec()), noFacts('home'))))
  expect(lastSeen?.sizes).toEqual({ 'cp-1': { cores: 4, memoryMiB: 8192 } })
})

test('carries a machine that left the spec over to the next facts', async () => {
  await using site = await vmSite()
  const nuc = { host: { reachable: true, kubeadm: 'this-cluster' as const } }
  factsArchive(site.keys).save('local', { ...noFacts('home'), machines: { nuc } })
  site.lan.keys.recordKubeconfig('of a cluster that is there')
  const kube = async () => {
    throw new Problem({ code: 'kube.unreachable', what: 'nobody answers', retry: 'now' })
  }
  const facts = await lanAccess(site.config, site.keys).gather(site.spec, { ...site.lan, kube })
  expect(facts.machines).toMatchObject({ nuc })
})

test('treats a cluster as destroyed if an optional host is offline or in another cluster', async () => {
  await using site = await vmSite()
  const silent = {
    ...site.lan,
    keys: { ...site.lan.keys, kubeconfig: () => 'credentials', forgetKubeconfig: () => undefined },
    kube: async () => {
      throw new Problem({ code: 'kube.unreachable', what: 'nobody answers', retry: 'now' })
    },
  }
  const seen = (optional: boolean, stdout?: string) => {
    const laptop = host('laptop', { address: '10.4.0.77', optional })
    const run = async () => {
      if (stdout === undefined) throw new Problem({ code: 'ssh.unreachable', what: 'it is off', retry: 'now' })
      return inspected(stdout)
    }
    const ended = { ...site.spec, lifecycle: 'destroy' as const, machines: [...site.spec.machines, laptop] }
    return gatherFacts(ended, { ...silent, remote: { ...silent.remote, run } })
  }
  expect(await seen(true)).not.toHaveProperty('apiSilent')
  expect(await seen(false)).toHaveProperty('apiSilent')
  expect(await seen(false, 'kubeadm=yes\n')).not.toHaveProperty('apiSilent')
  const ours = `kubeadm=yes\nmark=${ownerMark(site.spec, 'laptop')}\n`
  expect(await seen(true, ours)).toHaveProperty('apiSilent')
})

test.each([
  ['a lost connection', 'ssh.lost', 1, 0, { reachable: true, calls: 2 }],
  ['a lasting failure', 'ssh.unreachable', 9, 0, { reachable: false, calls: 3 }],
  ['a timeout', 'ssh.unreachable', 1, 10_000, { reachable: false, calls: 1 }],
  ['a refused login', 'ssh.login', 1, 0, { reachable: false, calls: 1 }],
])('repeats the inspection of a host only if that can help: %s', async (_, code, failures, takesMs, expected) => {
  let calls = 0
  const run = async () => {
    calls += 1
    if (calls <= failures) throw new Problem({ code, what: 'failed', retry: 'now' })
    return inspected('')
  }
  const spec = homeSpec({ machines: [host('other')] })
  const clock = { now: () => calls * takesMs, sleep: async () => undefined }
  const lan = { spec, remote: { run }, clock, distribution: kubeadm } as unknown as Lan
  expect({ reachable: (await hostFacts(spec, host('laptop'), lan))?.reachable, calls }).toEqual(expected)
})

test.each([
  ['updates=curl\n', undefined],
  ['updates=curl\nincomplete=yes\n', true],
])('after %j, further updates are unknown: %s', async (listed, unknown) => {
  const laptop = host('laptop')
  const base = homeSpec({ machines: [laptop] })
  const spec = { ...base, machines: [laptop], upgrades: { ...base.upgrades, osPackages: 'all' as const } }
  const stdout = `kubeadm=yes\nmark=${ownerMark(spec, 'laptop')}\n${listed}`
  const remote = { run: async () => inspected(stdout) }
  await using site = await vmSite()
  const facts = await hostFacts(spec, laptop, { ...site.lan, spec, remote: { ...site.lan.remote, ...remote } })
  expect(facts?.updates).toEqual({ which: 'all', packages: ['curl'], unknown })
})

test('ignores an invalid date reported by a host', async () => {
  const told = async (stdout: string) => {
    const remote = { run: async () => inspected(stdout) }
    const laptop = host('laptop')
    // A machine that has left the spec is not inspected for requirements, which this remote could not answer.
    const spec = homeSpec({ machines: [host('other')] })
    return hostFacts(spec, laptop, {
      spec,
      remote,
      clock: systemClock,
      distribution: kubeadm,
    } as unknown as Lan)
  }
  expect(await told('until=2026-12-31\n')).toMatchObject({ tailnetUntil: '2026-12-31' })
  expect(await told('until=2026-13-45\n')).not.toHaveProperty('tailnetUntil')
})
