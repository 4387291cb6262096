import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { createDialer } from '../../../../../runner/clients/dial.ts'
import type { ProxmoxConnection } from '../../../../../runner/config.ts'
import { withFormerHosts } from '../../../../../runner/facts/former-hosts.ts'
import { gatherFacts } from '../../../../../runner/facts/gather.ts'
import type { ProxmoxApi, ProxmoxVm } from '../../../../../runner/providers/proxmox/api.ts'
import { proxmoxClient } from '../../../../../runner/providers/proxmox/client.ts'
import { nodeFindings } from '../../../../../runner/providers/proxmox/doctor/nodes.ts'
import { proxmoxApi } from '../../../../../runner/providers/proxmox/connect.ts'
import { openEndpoints } from '../../../../../runner/providers/proxmox/endpoints.ts'
import { proxmoxInventory } from '../../../../../runner/providers/proxmox/inventory/facts.ts'
import { readRemovalFacts } from '../../../../../runner/providers/proxmox/inventory/removal-facts.ts'
import { proxmoxFindings } from '../../../../../runner/providers/proxmox/doctor.ts'
import { readNodes } from '../../../../../runner/providers/proxmox/nodes.ts'
import { readQuorum } from '../../../../../runner/providers/proxmox/inventory/quorum.ts'
import { unreachableVms } from '../../../../../runner/providers/proxmox/inventory/unreachable-vms.ts'
import { diagnoseCluster } from '../../../../../runner/workflows/diagnose/diagnose-cluster.ts'
import { GUIDE_TOKEN } from '../../../../../sim/proxmox/guide-token.ts'
import { planWithFacts } from '../../../../../src/blueprint/versions.ts'
import { Problem } from '../../../../../src/core/base/problem.ts'
import { type Facts, noFacts, type VmFacts } from '../../../../../src/core/model/facts.ts'
import { ownerMark } from '../../../../../src/core/model/owner-mark.ts'
import { FactsJson } from '../../../../../src/core/protocol/wire.ts'
import type { VirtualMachine } from '../../../../../src/core/spec/cluster-spec.ts'
import { applied, homeSpec, planOf } from '../../../core/plan-spec.ts'
import { clusterText, parsed, vmSite } from '../../vm-site.ts'

const nodes = ['pve1', 'pve2', 'pve3'].map((node) => ({ node, cores: 16, memoryMiB: 65_536, bridges: ['vmbr0'] }))
const W2 = { connection: 'lab', node: 'pve3', vmid: 412, name: 'w-2', address: '10.4.0.22' }

test('a removed VM stays on record while its node or Proxmox is down, until it can be destroyed', async () => {
  await using site = await vmSite({ world: { proxmox: { nodes } } })
  const { control } = site.world.proxmox
  const config = {
    description: ownerMark(site.spec, 'w-2'),
    ipconfig0: 'ip=10.4.0.22/24',
    protection: 1,
    parent: 'old',
  }
  control.addVm({ vmid: 412, node: 'pve3', config })
  control.setJobs({ replication: [{ guest: 412, target: 'pve2' }], backup: [{ id: 'nightly', vmids: [100, 412] }] })
  let facts = noFacts('home')
  const refresh = async () => {
    facts = await gatherFacts(site.spec, site.lan, facts)
    expect(FactsJson.parse(facts)).toEqual(facts)
    return facts
  }
  const strays = [
    { ...W2, disks: [], protected: true, snapshot: 'old', replicatedTo: ['pve2'], backupJobs: ['nightly'] },
  ]
  expect((await refresh()).strays).toEqual(strays)
  control.setNode('pve3', { offline: true })
  expect(await refresh()).toMatchObject({
    strays: [],
    unreachableVms: [W2],
    offers: { lab: { offline: { pve3: [412] } } },
  })
  control.setFaults({ serverError: { probability: 1 } })
  expect((await refresh()).unreachableVms).toEqual([W2])
  control.setFaults({})
  expect((await refresh()).unreachableVms).toEqual([W2])
  control.setNode('pve3', { offline: false })
  expect((await refresh()).strays).toEqual(strays)
  expect(facts.unreachableVms).toBeUndefined()
})

test('a VM is forgotten once its node has left the Proxmox cluster, or its configuration is gone', () => {
  const before = { ...noFacts('home'), unreachableVms: [W2] }
  const after = (vms: ReadonlyMap<number, string>, members: readonly string[]) =>
    unreachableVms('lab', before, [], () => false, { vms, nodes: members })
  expect(after(new Map([[412, 'pve3']]), ['pve1', 'pve3'])).toEqual([W2])
  expect(after(new Map([[412, 'pve3']]), ['pve1'])).toEqual([])
  expect(after(new Map(), ['pve1', 'pve3'])).toEqual([])
})

const { address: _, ...WITHOUT_ADDRESS } = W2
const recordedAs = (owner: VmFacts['owner']): Partial<Facts> => ({
  machines: { 'w-2': { vm: { ...W2, owner } as unknown as VmFacts } },
})

test.each<[string, Partial<Facts>, boolean, readonly object[]]>([
  ['is recognized by its earlier facts', recordedAs('this-cluster'), false, [W2]],
  ['is recognized by its host key', {}, true, [W2]],
  ['gets its address from the spec', { unreachableVms: [WITHOUT_ADDRESS] }, false, [W2]],
  ['is not claimed without facts or a host key', {}, false, []],
  ['is not claimed if it had another owner', recordedAs('other-cluster'), false, []],
  ['is not confused with one of another connection', { unreachableVms: [{ ...W2, connection: 'attic' }] }, false, []],
])('a VM on an offline node %s', (_title, facts, hasHostKey, expected) => {
  const desired = [W2 as unknown as VirtualMachine]
  const unread = { vms: new Map([[412, 'pve3']]), nodes: ['pve3'] }
  expect(unreachableVms('lab', { ...noFacts('home'), ...facts }, desired, () => hasHostKey, unread)).toEqual(expected)
})

test('a destroyed cluster keeps its kubeconfig while a removed VM is unreachable', async () => {
  await using site = await vmSite({ world: { proxmox: { nodes } } })
  const { control } = site.world.proxmox
  control.addVm({ vmid: 412, node: 'pve3', config: { description: ownerMark(site.spec, 'w-2') } })
  control.setNode('pve3', { offline: true })
  site.lan.keys.recordKubeconfig('of a cluster that is there')
  const kube = () => Promise.reject(new Problem({ code: 'kube.unreachable', what: 'no response', retry: 'now' }))
  const keepsKubeconfig = async (before: Facts) => {
    await gatherFacts({ ...site.spec, lifecycle: 'destroy' }, { ...site.lan, kube }, before)
    return site.lan.keys.kubeconfig() !== undefined
  }
  expect(await keepsKubeconfig({ ...noFacts('home'), unreachableVms: [W2] })).toBe(true)
  expect(await keepsKubeconfig(noFacts('home'))).toBe(false)
})

test('quorum is tied if half of the nodes are offline and the votes cannot be read', async () => {
  const listed = [
    { node: 'pve1', status: 'online' },
    { node: 'pve2', status: 'offline' },
  ]
  const api = { get: async (path: string) => (path === '/nodes' ? listed : []) } as unknown as ProxmoxApi
  expect(await readQuorum(api, await readNodes(api))).toBe('tied')
})

test('a removed VM that is down with its node leaves the cluster without a reset', () => {
  const full = homeSpec()
  const spec = homeSpec({ machines: full.machines.filter(({ name }) => name !== 'w-2') })
  const running = applied(planOf(full), noFacts('home'))
  const { 'w-2': removed, ...machines } = running.machines
  const login = { address: W2.address, port: 22, user: 'slipway' }
  const host = { ...removed!.host!, login, hostKey: 'ssh-ed25519 AAAA' }
  const before = { ...running, machines: { ...machines, 'w-2': { ...removed, host } } }
  const now = { ...running, machines, unreachableVms: [W2] }
  const facts = withFormerHosts(spec, before, now, new Map([['w-2', { reachable: false, kubeadm: 'none' }]]))
  const removal = planOf(spec, facts).steps.find(({ id }) => id === 'remove-node/w-2')
  expect(removal?.step).toEqual({ kind: 'remove-node', cluster: 'home', node: 'w-2', role: 'worker' })
})

test.each([
  ['counted from the nodes', { tokens: [GUIDE_TOKEN] }, ['plan.proxmox-no-quorum']],
  ['read from Proxmox', {}, []],
])('doctor and the plan report a lost quorum, %s', async (_, options, withVotes) => {
  await using site = await vmSite({ world: { proxmox: { nodes, ...options } } })
  const { control } = site.world.proxmox
  const codes = async () =>
    planWithFacts(site.spec, await gatherFacts(site.spec, site.lan)).problems.map(({ code }) => code)
  const states = async () => (await nodeFindings('', proxmoxApi(site.lan, 'lab'), ['pve1'])).map(({ state }) => state)
  control.setNode('pve3', { offline: true })
  expect([await codes(), await states()]).toEqual([[], ['warning']])
  control.setNode('pve2', { offline: true })
  expect([await codes(), await states()]).toEqual([['plan.proxmox-no-quorum'], ['warning', 'warning', 'problem']])
  control.setNode('pve1', { votes: 3 })
  expect(await codes()).toEqual(withVotes)
})

test('the plan rejects a storage or an MTU that the node cannot use', async () => {
  await using site = await vmSite()
  const { control } = site.world.proxmox
  const problems = async (from: string, to: string) => {
    const spec = parsed(clusterText().replace(from, to))
    return planWithFacts(spec, await gatherFacts(spec, site.lan)).problems
  }
  const unusable = [{ code: 'plan.storage-unusable', remedy: expect.not.stringContaining('tank') }]
  for (const limit of [{ disabled: true }, { nodes: ['pve2'] }, { content: ['iso'] }]) {
    control.setStorage({ storage: 'tank', type: 'dir', content: ['images', 'import'], sizeGiB: 900, ...limit })
    expect(await problems('local-lvm', 'tank')).toMatchObject(unusable)
    expect(await problems('bridge: vmbr0', 'imageStorage: tank')).toMatchObject(unusable)
  }
  expect(await problems('bridge: vmbr0', 'mtu: 9000')).toMatchObject([{ code: 'plan.mtu-above-bridge' }])
  control.setNode('pve1', { mtu: 9000 })
  expect(await problems('bridge: vmbr0', 'mtu: 9000')).toEqual([])
  control.setFaults({ serverError: { probability: 1, match: '/pve1/network' } })
  const { notes } = site.plan(site.spec, await gatherFacts(site.spec, site.lan))
  expect(notes).toContainEqual(expect.stringContaining('bridges of pve1 could not be read'))
})

test('a token that Proxmox refuses stops a command, and is recorded in the facts for the app', async () => {
  await using site = await vmSite()
  writeFileSync(
    join(site.folder, 'token'),
    site.token.replace(/.$/, (last) => (last === '0' ? '1' : '0')),
  )
  await expect(gatherFacts(site.spec, site.lan)).rejects.toMatchObject({ code: 'proxmox.credentials' })
  const facts = await gatherFacts(site.spec, site.lan, undefined, 'record')
  expect(facts.providerErrors).toEqual({ lab: expect.any(String) })
  expect(() => site.plan(site.spec, facts)).toThrow(facts.providerErrors?.['lab'])
})

test('any one read may fail once, and doctor names a VM that is stopped', async () => {
  const reads = new Set<string>()
  await using site = await vmSite({ world: { proxmox: { observe: ({ path }) => void reads.add(path) } } })
  const { control } = site.world.proxmox
  control.addVm({ vmid: 401, node: 'pve1', config: { description: ownerMark(site.spec, 'cp-1'), protection: 1 } })
  const inventory = async () => {
    const read = await proxmoxInventory(site.spec, site.lan)
    return { facts: read.facts, machine: read.machineFacts('cp-1', undefined) }
  }
  const expected = await inventory()
  expect(expected.machine?.vm?.protected).toBe(true)
  for (const match of Array.from(reads)) {
    control.setFaults({ serverError: { calls: [1], match } })
    expect({ match, ...(await inventory()) }).toEqual({ match, ...expected })
  }
  site.lan.keys.recordKubeconfig('unreadable')
  const findings: unknown[] = []
  for await (const finding of diagnoseCluster(site.lan)) findings.push(finding)
  expect(findings).toContainEqual(
    expect.objectContaining({ state: 'problem', what: 'the VM of cp-1 is stopped on pve1' }),
  )
  control.setFaults({ serverError: { probability: 1 } })
  for await (const finding of diagnoseCluster(site.lan)) findings.push(finding)
  expect(findings).toContainEqual(
    expect.objectContaining({ what: 'cp-1 is unreachable over SSH', remedy: expect.stringContaining('Proxmox node') }),
  )
})

test('a connection moves on to its fallbacks, verifies them, and repeats no write', async () => {
  const seen: string[] = []
  await using site = await vmSite({ world: { proxmox: { observe: ({ method }) => void seen.push(method) } } })
  const connection = site.config.connections['lab']
  if (connection?.kind !== 'proxmox') throw new Error('the configuration lost its connection')
  const { url } = connection
  const clientWith = (fallback: NonNullable<typeof connection.fallbacks>[number]) => {
    const down = { ...connection, url: 'https://10.4.0.3:8006', fallbacks: [fallback] }
    const client = proxmoxClient('lab', down, createDialer(site.config.proxy), site.lan.clock)
    return { ...client, [Symbol.asyncDispose]: () => client.close() }
  }
  await using untrusted = clientWith({ url, tls: { check: 'system' } })
  await expect(untrusted.version()).rejects.toMatchObject({ remedy: expect.stringContaining('fallbacks[0].tls') })
  await using writer = clientWith({ url })
  const write = writer.change('POST', '/nodes/pve1/qemu', {}, { timeoutMs: 1_000 })
  await expect(write).rejects.toMatchObject({ code: 'proxmox.unreachable' })
  expect(seen).toEqual([])
  await using reader = clientWith({ url })
  expect(await reader.version()).toMatch(/^9\./)
})

test('a request that fails late does not lead back to a node that has failed', async () => {
  const fallbacks = [{ url: 'https://10.4.0.3:8006' }, { url: 'https://10.4.0.4:8006' }]
  const connection = { url: 'https://10.4.0.2:8006', tls: { check: 'system' }, fallbacks } as ProxmoxConnection
  const endpoints = openEndpoints('lab', connection, () => expect.unreachable())
  const first = endpoints.current()
  endpoints.leave(first)
  endpoints.leave(endpoints.current())
  endpoints.leave(first)
  expect(endpoints.current().setting).toBe('connections.lab.fallbacks[1]')
  await endpoints.close()
})

test("the guide's token leaves backup jobs unknown, and doctor names the nodes that could be fallbacks", async () => {
  await using site = await vmSite({ world: { proxmox: { nodes, tokens: [GUIDE_TOKEN] } } })
  const vm = { vmid: 412, config: {} } as ProxmoxVm
  expect((await readRemovalFacts(proxmoxApi(site.lan, 'lab')))(vm)).toEqual({ backupJobsUnknown: true })
  const down = { get: () => Promise.reject(new Problem({ code: 'proxmox.refused', what: 'no', retry: 'now' })) }
  expect((await readRemovalFacts(down as unknown as ProxmoxApi))(vm)).toMatchObject({ replicasUnknown: true })

  const advice = async (more: Partial<ProxmoxConnection>) => {
    const connections = { lab: { ...(site.config.connections['lab'] as ProxmoxConnection), ...more } }
    const findings = await proxmoxFindings(site.spec, site.lan, { ...site.config, connections })
    return findings.filter(({ remedy }) => remedy?.includes('connections.lab.fallbacks'))
  }
  expect(await advice({})).toMatchObject([{ state: 'warning', what: expect.stringContaining('pve1, pve2, pve3') }])
  expect(await advice({ fallbacks: [{ url: 'https://10.4.0.3:8006' }] })).toEqual([])
})
