import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { storedSpec } from '../../../runner/agent/stored-spec.ts'
import { systemClock } from '../../../runner/clients/system-clock.ts'
import { readRunnerConfig } from '../../../runner/config.ts'
import { recordAppliedFile } from '../../../runner/state/applied-file.ts'
import { lockForChange, lockOutChanges } from '../../../runner/state/change-lock.ts'
import {
  forgetMaintenance,
  isInMaintenance,
  readMaintenance,
  recordMaintenance,
} from '../../../runner/state/maintenance.ts'
import { endMaintenance } from '../../../runner/workflows/maintenance/end.ts'
import { openCluster } from '../../../runner/workflows/maintenance/session.ts'
import { type StartRequest, startMaintenance } from '../../../runner/workflows/maintenance/start.ts'
import { put } from '../../../sim/kube/object.ts'
import { builtSpec } from '../../../src/core/spec/built-spec.ts'
import { type E2eEnvironment, e2eEnvironment, FILE, REPOSITORY } from '../../e2e/environment.ts'
import { acceleratedClock, fastForwardClock } from '../../support/fast-clock.ts'
import { pauseCluster } from '../../support/maintenance.ts'
import { slipway } from '../../unit/cli/console.ts'
import { runningCluster } from './running-cluster.ts'

const BOOT_ID = '/proc/sys/kernel/random/boot_id'
const MARKER = '/var/lib/slipway/cluster'
const MACHINES = /^ {2}machines:\n(?: {4}.*\n)+/m

let site: E2eEnvironment
let cluster: Awaited<ReturnType<typeof runningCluster>>
let spec: string

async function request(changes: Partial<StartRequest>): Promise<StartRequest> {
  return {
    config: readRunnerConfig(join(site.folder, 'runner.yaml')),
    spec: builtSpec((await storedSpec(site.keys, 'home'))!),
    timeoutMs: 280_000,
    force: false,
    hosts: false,
    progress: () => undefined,
    signal: new AbortController().signal,
    clock: acceleratedClock(20),
    ...changes,
  }
}
const start = async (changes: Partial<StartRequest> = {}) => startMaintenance(await request(changes))
const end = async (changes: Partial<StartRequest> = {}) => (await endMaintenance(await request(changes)))!
/** For a wait that must run out. */
const impatient = () => ({ clock: fastForwardClock(acceleratedClock(200)), timeoutMs: 120_000 })
const outcomes = ({ machines }: { machines: readonly { name: string; outcome: string }[] }) =>
  Object.fromEntries(machines.map(({ name, outcome }) => [name, outcome]))
const off = () => site.world.hosts.names().filter((name) => site.world.hosts.state(name) === 'off')
const isPaused = () => isInMaintenance(site.keys, 'home')
const cordoned = async () =>
  Object.entries((await site.facts(spec)).kubernetes!.nodes).flatMap(([name, node]) => (node.unschedulable ? name : []))

async function powerOnAll(): Promise<void> {
  const { hosts } = site.world
  for (const name of off()) await hosts.start(name)
  for (const name of hosts.names()) await hosts.ready(name)
  await site.until('the nodes', async () => {
    const nodes = Object.values((await site.facts(spec)).kubernetes?.nodes ?? {})
    return (nodes.length > 0 && nodes.every(({ ready }) => ready)) || undefined
  })
}

async function close(): Promise<void> {
  cluster[Symbol.dispose]()
  await site[Symbol.asyncDispose]()
}

describe('kubeadm on VMs', () => {
  const VMS = { 'cp-1': 401, 'cp-2': 402, 'cp-3': 403, 'w-1': 404, 'w-2': 405 } as const
  const ON_PVE2: readonly string[] = ['cp-3', 'w-2']
  const control = () => site.world.proxmox.control
  const switchOff = async (name: keyof typeof VMS) => {
    await site.world.hosts.crash(name)
    control().setRunning(VMS[name], false)
  }
  /** The roles of the VMs in the order of these tasks, since the test began. */
  const order = (type: string) =>
    control()
      .tasks()
      .toReversed()
      .slice(earlierTasks)
      .filter((task) => task.type === type)
      .map(({ id }) => (Number(id) < VMS['w-1'] ? 'cp' : 'w'))
  let earlierTasks = 0

  beforeAll(async () => {
    site = await e2eEnvironment({ apiEndpoint: '10.4.0.10:6443', allow: { impact: 'reboot' } })
    const lines = Object.entries(VMS).map(
      ([name, id]) =>
        `    - { name: ${name}, role: ${name.startsWith('cp') ? 'control-plane' : 'worker'}, provider: pve, node: ${ON_PVE2.includes(name) ? 'pve2' : 'pve1'}, id: ${id}, address: 10.4.0.${id - 390}/24 }\n`,
    )
    const endpoint = '  endpoint: { address: 10.4.0.10, managedBy: external }\n'
    spec = site.spec.replace(MACHINES, `${endpoint}  machines:\n${lines.join('')}`)
    cluster = await runningCluster(site, FILE, spec)
    earlierTasks = control().tasks().length
  }, 600_000)
  afterEach(async () => {
    control().setFaults({})
    site.world.setFaults({ lan: {} })
    site.allow({ impact: 'reboot' })
    forgetMaintenance(site.keys, 'home')
    await control().waitForTasks()
    for (const vmid of Object.values(VMS)) control().setRunning(vmid, true)
    await powerOnAll()
    for (const name of await cordoned()) {
      await site.kubectl('uncordon', name)
      await site.kubectl('annotate', 'node', name, 'slipway.dev/drained-')
    }
    earlierTasks = control().tasks().length
  }, 300_000)
  afterAll(close)

  // First, while the app's facts still describe the cluster.
  test('a job starts no further step, outlasts a restart of the runner, and resumes afterwards', async () => {
    spec = spec.replace(/(id: 40[45],)/g, '$1 memory: 6GiB,')
    const runner = site.startRunner(({ kind, step }) => {
      if (kind === 'intent' && step.startsWith('resize-vm/')) pauseCluster(site.keys)
    })
    const pull = await site.mergedPullRequest({ [FILE]: spec })
    await site.until('the job to pause', () => site.logs.find((line) => line.includes('will resume afterwards')))
    await runner.stop()
    const memory = () => [404, 405].map((vmid) => String(control().vm(vmid)!.config['memory']))
    expect(memory()).toEqual(['6144', '4096'])

    const restarted = site.startRunner()
    onTestFinished(() => restarted.stop())
    await site.until('the app to know', async () =>
      JSON.stringify(await site.admin('list-clusters')).includes('"maintenance":true') ? true : undefined,
    )
    await start()
    expect((await end()).problem).toBeUndefined()
    // `site.run` would count the shutdown as a disruption by the job.
    const heading = await site.until('the job to end', async () => {
      const comments = await site.forge.comments(REPOSITORY, pull.number)
      return /### .*: (done|failed)/.exec(comments.map(({ body }) => body).join('\n'))?.[1]
    })
    expect(heading).toBe('done')
    expect(memory()).toEqual(['6144', '6144'])
  })

  test('stops workers first and starts them last, without a working copy, and is safe to repeat', async () => {
    const run = (...argv: readonly string[]) =>
      slipway(site.folder, ['maintenance', ...argv, 'home', '--json', '--config', 'runner.yaml'])
    const all = (outcome: string) => Object.keys(VMS).map(() => ({ outcome }))
    expect(await run('start')).toMatchObject({ status: 0, json: [{ machines: all('stopped'), warnings: [] }] })
    expect([order('qmshutdown'), off().length]).toEqual([['w', 'w', 'cp', 'cp', 'cp'], 5])
    expect(await run('start')).toMatchObject({ status: 0, json: [{ machines: all('already-off') }] })

    expect((await cluster.run('status', 'home')).out).toMatch(/home is in maintenance since[^]*maintenance end home/)

    expect(await run('end')).toMatchObject({
      status: 0,
      json: [{ outcome: 'healthy', paused: false, machines: all('started') }],
    })
    expect([order('qmstart'), off(), isPaused()]).toEqual([['cp', 'cp', 'cp', 'w', 'w'], [], false])
    expect(await run('end')).toMatchObject({ status: 0, json: [{ outcome: 'not-in-maintenance' }] })
    expect(await site.stepsLeft(spec)).toEqual([])
  })

  test('plan and apply are refused in maintenance, and other commands name the pause', async () => {
    pauseCluster(site.keys)
    expect((await cluster.run('apply', 'home', '--yes')).err).toContain('maintenance.active')
    expect(await cluster.run('plan')).toMatchObject({ status: 1, out: expect.stringContaining('maintenance.active') })
    expect((await cluster.run('plan', '--facts', 'none')).status).toBe(2)
    expect(await cluster.run('node', 'list')).toMatchObject({ status: 0, err: expect.stringContaining('end home') })
    expect((await cluster.run('doctor', '--skip-app')).out).toContain('home is in maintenance')
    expect((await cluster.run('sync', 'home')).err).toContain('home is in maintenance')
    expect((await cluster.runWith({}, 'ssh', 'w-1', '--', 'true')).err).toContain('home is in maintenance')
    onTestFinished(() => writeFileSync(join(cluster.folder, FILE), spec))
    expect((await cluster.run('node', 'remove', 'home', 'w-2')).out).toContain('no plan: home is in maintenance')
  })

  test('no command reports success while a node or Proxmox cannot be inspected', async () => {
    const problems = (code: string) => expect.arrayContaining([expect.objectContaining({ code })])
    control().setFaults({ serverError: { probability: 1 } })
    expect(await cluster.run('apply', 'home', '--yes', '--json')).toMatchObject({
      status: 1,
      json: [{ kind: 'plan' }, { problems: problems('status.not-seen') }],
    })
    control().setFaults({})

    await site.world.hosts.crash('w-1')
    expect(await cluster.run('plan', '--json')).toMatchObject({
      status: 2,
      json: [{ clusters: [{ plan: { steps: [], unreachableHosts: [{ machine: 'w-1' }] } }] }],
    })
    expect(await cluster.run('status', '--json')).toMatchObject({
      status: 1,
      json: [{ clusters: [{ problems: problems('plan.host-unreachable') }] }],
    })
    // With a step to run, `apply` does not wait for the node.
    onTestFinished(() => writeFileSync(join(cluster.folder, FILE), spec))
    writeFileSync(join(cluster.folder, FILE), spec.replace('id: 405,', 'id: 405, tags: [spare],'))
    const applied = await cluster.run('apply', 'home', '--yes', '--json')
    expect([applied.status, applied.json.at(-1)]).toMatchObject([1, { outcome: 'incomplete', remaining: [] }])
    writeFileSync(join(cluster.folder, FILE), spec)
    expect((await cluster.run('apply', 'home', '--yes')).status).toBe(1)
  })

  test("a misspelt name lists the runner's clusters", async () => {
    expect(await cluster.run('maintenance', 'start', 'hom')).toMatchObject({
      status: 1,
      err: expect.stringContaining("this runner's clusters: home"),
    })
  })

  test("warns of another cluster's VMs that have migrated to the Proxmox node, until they are stopped", async () => {
    const { repository } = (await request({})).spec
    const lab = {
      file: 'clusters/lab/cluster.yaml',
      text: spec.replace('name: home', 'name: lab').replaceAll('pve2', 'pve1'),
      repository,
    }
    recordAppliedFile(site.keys, 'local', 'lab', lab)
    onTestFinished(() => {
      rmSync(site.keys.path('clusters/local/lab'), { recursive: true })
      forgetMaintenance(site.keys, 'lab')
    })
    const run = async () => (await cluster.run('maintenance', 'start', 'home', '--proxmox-node', 'pve2', '--json')).json
    const warned = (what: RegExp) => [
      { warnings: [{ code: 'maintenance.other-cluster', what: expect.stringMatching(what) }] },
    ]
    expect(await run()).toMatchObject(warned(/lab still has cp-3\W+(and )?w-2 on/))
    expect((await cluster.run('node', 'list')).out).not.toContain('apply home')
    site.keys.write('maintenance/lab.json', '{')
    expect(await run()).toMatchObject(warned(/lab may have/))
    recordMaintenance(site.keys, 'lab', { ...readMaintenance(site.keys, 'home')!, stopped: ['cp-3'], wereOff: ['w-2'] })
    expect(await run()).toMatchObject([{ warnings: [] }])
  })

  test('doctor warns of a cluster that the runner would deny', async () => {
    expect((await cluster.run('doctor', '--skip-app')).out).not.toContain('would deny')
    site.allow({ hosts: [] })
    expect((await cluster.run('doctor', '--skip-app')).out).toMatch(/would deny every plan for home\n.*allow\.hosts/)
  })

  test('the pause of a cluster that was never created ends without --force', async () => {
    pauseCluster(site.keys, 'lab')
    const home = await request({})
    const never = { config: { ...home.config, clusters: ['lab'] }, spec: { ...home.spec, name: 'lab' } }
    const problem = { code: 'maintenance.unhealthy', what: expect.stringContaining('no admin credentials') }
    expect(await end(never)).toMatchObject({ problem, isPaused: false })
    expect(isInMaintenance(site.keys, 'lab')).toBe(false)
  })

  test('rejects bad options, and pauses nothing', async () => {
    const code = async (...flags: readonly string[]) =>
      (await cluster.run('maintenance', 'start', 'home', '--json', ...flags)).json
    expect(await code('--timeout', '5')).toMatchObject([{ problems: [{ code: 'cli.option' }] }])
    expect(await code('--proxmox-node', 'pve2', '--hosts')).toMatchObject([{ problems: [{ code: 'cli.option' }] }])
    expect(await code('--proxmox-node', 'pve9')).toMatchObject([{ problems: [{ code: 'maintenance.no-vms' }] }])
    site.allow({ hosts: [] })
    expect(await code()).toMatchObject([{ problems: [{ code: 'runner.denied' }] }])
    expect([off(), isPaused()]).toEqual([[], false])
  })

  test('leaves a VM off that was off before, and does not wait for it', async () => {
    await switchOff('cp-2')
    expect(outcomes(await start())).toMatchObject({ 'cp-1': 'stopped', 'cp-2': 'already-off' })
    const ended = await end()
    expect([outcomes(ended)['cp-2'], ended.problem, off()]).toEqual(['left-off', undefined, ['cp-2']])
  })

  test('touches no VM without the marker or outside runner.yaml, and exits with 2', async () => {
    const { description } = control().vm(VMS['w-1'])!.config
    onTestFinished(() => control().setConfig(VMS['w-1'], { description }))
    control().setConfig(VMS['w-1'], { description: 'my own VM' })
    site.allow({ vmids: ['402-449'], nodes: ['pve1'] })
    expect((await cluster.run('maintenance', 'start', 'home')).status).toBe(2)
    expect(off()).toEqual(['cp-2'])
  })

  test('leaves the machine that it runs on', async () => {
    const host = site.world.hosts.host('cp-1')
    const { bootId } = host
    onTestFinished(() => void (host.bootId = bootId))
    host.bootId = readFileSync(BOOT_ID, 'utf8').trim()
    expect(outcomes(await start())).toMatchObject({ 'cp-1': 'left-running', 'cp-2': 'stopped' })
    expect(off()).not.toContain('cp-1')
  })

  test('shuts a locked VM down over SSH, and goes past one that it cannot stop', async () => {
    for (const vmid of [VMS['w-1'], VMS['w-2']]) {
      control().setConfig(vmid, { lock: 'backup' })
      onTestFinished(() => control().setConfig(vmid, { lock: undefined }))
    }
    await site.world.hosts.crash('w-2')
    const result = await start()
    expect(outcomes(result)).toMatchObject({ 'w-1': 'stopped', 'w-2': 'not-stopped', 'cp-1': 'stopped' })
    expect([off().length, result.warnings]).toEqual([5, []])
  })

  test('without Proxmox, refuses to empty one node, and stops the whole cluster in doubt', async () => {
    const { config: working } = await request({})
    const lab = { ...working.connections['lab']!, tokenFile: join(site.folder, 'missing') }
    const config = { ...working, connections: { lab } }
    await expect(start({ config, proxmoxNode: 'pve2' })).rejects.toMatchObject({
      code: 'maintenance.placement-unknown',
    })
    expect([off(), await cordoned(), isPaused()]).toEqual([[], [], false])
    expect(await start({ config })).toMatchObject({
      isInDoubt: true,
      warnings: [{ code: 'maintenance.placement-unknown' }, { code: 'maintenance.may-restart' }],
    })
    expect(off()).toHaveLength(5)
  })

  test('stops and starts a VM that the spec no longer lists', async () => {
    const applied = (await request({})).spec
    const without = { spec: { ...applied, machines: applied.machines.filter(({ name }) => name !== 'cp-3') } }
    expect(outcomes(await start({ ...without, proxmoxNode: 'pve2' }))).toEqual({ 'w-2': 'stopped', 'cp-3': 'stopped' })
    const ended = await end(without)
    expect([outcomes(ended)['cp-3'], ended.problem, off(), await cordoned()]).toEqual(['started', undefined, [], []])
  })

  test('stops the whole cluster, but not one Proxmox node, if neither record nor lock can be written', async () => {
    const blocked = ['maintenance/home.json', 'locks/home.sqlite'].map((name) => site.keys.path(name))
    using cleanup = new DisposableStack()
    for (const path of blocked) {
      rmSync(path, { force: true })
      mkdirSync(path, { recursive: true })
      cleanup.defer(() => rmSync(path, { recursive: true }))
    }
    await expect(start({ proxmoxNode: 'pve2' })).rejects.toMatchObject({ code: 'EISDIR' })
    expect(await cluster.run('maintenance', 'start', 'home', '--json')).toMatchObject({
      status: 2,
      json: [{ warnings: [{ code: 'maintenance.not-recorded' }] }],
    })
    expect(off()).toHaveLength(5)
  })

  test('never cuts the power of a guest that is slow to shut down', async () => {
    control().setFaults({ hungShutdown: { match: '405', probability: 1 } })
    await start({ proxmoxNode: 'pve2' })
    expect(
      control()
        .tasks()
        .find(({ id }) => id === '405')?.exitstatus,
    ).toContain('powerdown failed')
  })

  test("drains and stops one Proxmox node's VMs, and uncordons only what it drained", async () => {
    await site.kubectl('cordon', 'cp-3')
    await site.kubectl('annotate', 'node', 'cp-3', 'slipway.dev/drained=yes')
    expect(outcomes(await start({ proxmoxNode: 'pve2' }))).toEqual({ 'w-2': 'stopped', 'cp-3': 'stopped' })
    expect([off().toSorted(), await cordoned()]).toEqual([ON_PVE2, ON_PVE2])
    expect((await end()).problem).toBeUndefined()
    expect([off(), await cordoned()]).toEqual([[], ['cp-3']])
  })

  test('refuses to stop a majority of the control planes, unless forced', async () => {
    await expect(start({ proxmoxNode: 'pve1' })).rejects.toMatchObject({ code: 'maintenance.quorum' })
    expect([off(), await cordoned(), isPaused()]).toEqual([[], [], false])
    const { warnings } = await start({ proxmoxNode: 'pve1', force: true })
    expect([warnings[0]?.code, off().toSorted()]).toEqual(['maintenance.quorum', ['cp-1', 'cp-2', 'w-1']])
  })

  test('refuses to stop a control plane while another etcd member is down', async () => {
    await site.world.hosts.crash('cp-2')
    await expect(start({ proxmoxNode: 'pve2', ...impatient() })).rejects.toMatchObject({ code: 'maintenance.quorum' })
    expect(off()).toEqual(['cp-2'])
  })

  test('stops nothing if a drain fails', async () => {
    const pod = { nodeName: 'w-2', containers: [{ name: 'a', image: 'busybox' }] }
    const { api } = site.world.kube.clusters[0]!
    api.create(api.kind('v1', 'Pod'), 'default', { metadata: { name: 'by-hand' }, spec: pod })
    onTestFinished(async () => void (await site.kubectl('delete', 'pod', 'by-hand')))
    await expect(start({ proxmoxNode: 'pve2' })).rejects.toMatchObject({ code: 'maintenance.not-drained' })
    expect([off(), isPaused()]).toEqual([[], true])
  })

  test('stays paused while a node is only Ready from before, unless forced', async () => {
    pauseCluster(site.keys)
    const { api } = site.world.kube.clusters[0]!
    await site.world.hosts.crash('w-1')
    const kind = api.kind('v1', 'Node')
    const ready = () => api.store.get(kind, undefined, 'w-1')!
    await site.until('w-1 to be lost', () => JSON.stringify(ready()).includes('Unknown') || undefined)
    api.mutate(kind, ready(), (draft) => put(draft, ['status', 'conditions'], [{ type: 'Ready', status: 'True' }]))
    const problem = { code: 'maintenance.unhealthy', what: expect.stringContaining('w-1') }
    expect(await end(impatient())).toMatchObject({ problem, isPaused: true })
    expect(isPaused()).toBe(true)
    expect(await end({ ...impatient(), force: true })).toMatchObject({ problem, isPaused: false })
    expect(isPaused()).toBe(false)
  })

  test('stays paused while the state of etcd is unknown', async () => {
    pauseCluster(site.keys)
    site.world.setFaults({ lan: { refused: { match: ':22', probability: 1 } } })
    expect((await end(impatient())).problem?.what).toContain('etcd')
  })

  test('a new start takes over from a running end, and an end waits for a start', async () => {
    pauseCluster(site.keys)
    {
      using _ = lockOutChanges(site.keys, 'home')
      await expect(end()).rejects.toMatchObject({ code: 'maintenance.busy' })
    }
    await site.world.hosts.crash('w-1')
    const waiting = Promise.withResolvers<unknown>()
    const ending = end({ progress: waiting.resolve }).catch((error: unknown) => error)
    await waiting.promise
    expect((await start()).warnings).toEqual([])
    expect([await ending, isPaused()]).toMatchObject([{ code: 'maintenance.busy' }, true])
  })

  test('goes on if a run does not end in time', async () => {
    using _ = lockForChange(site.keys, 'home')
    const clock = { ...acceleratedClock(20), now: () => systemClock.now() + skipped }
    let skipped = 0
    const { warnings } = await start({ clock, timeoutMs: 400_000, progress: () => void (skipped = 80_000) })
    expect([warnings.map(({ code }) => code), off().length]).toEqual([['maintenance.run-interrupted'], 5])
  })

  // Last, because the VM stays under HA.
  test('knows which VMs HA manages, and where those of an offline node are', async () => {
    control().manageByHa(VMS['w-1'])
    await using lan = await openCluster(await request({}), site.keys)
    const workers = lan.spec.machines.filter(({ role }) => role === 'worker')
    const managed = workers.map(async (machine) => (await lan.providers.vm.power(machine, lan))!.isHaManaged)
    expect(await Promise.all(managed)).toEqual([true, false])
    using cleanup = new DisposableStack()
    control().setNode('pve2', { offline: true })
    cleanup.defer(() => control().setNode('pve2', { offline: false }))
    expect((await lan.providers.vm.locate('lab', lan)).nodes.get('w-2')).toBe('pve2')
  })
})

describe('K3s on existing hosts', () => {
  const HOSTS = { 'cp-1': '10.4.0.11', 'w-1': '10.4.0.12' } as const

  beforeAll(async () => {
    site = await e2eEnvironment()
    const sshKeys = [(await site.keys.sshKey('site/key', '')).publicKey]
    const lines: string[] = []
    for (const [name, address] of Object.entries(HOSTS)) {
      await site.world.hosts.addBareHost({ name, address, sshKeys })
      const hostKey = site.world.hosts.knownHost(name).split(' ').slice(1, 3).join(' ')
      const role = name === 'cp-1' ? 'control-plane' : 'worker'
      lines.push(`    - { name: ${name}, role: ${role}, host: ${address}, user: admin, hostKey: '${hostKey}' }\n`)
    }
    spec = `apiVersion: slipway.dev/v1alpha1
kind: Cluster
metadata: { name: home }
spec:
  kubernetes: { distribution: k3s, version: 1.36.4+k3s1, disable: [traefik, servicelb] }
  network: { pods: 10.244.0.0/16, services: 10.96.0.0/16, cni: { kind: flannel } }
  gitops: { engine: flux }
  machines:
${lines.join('')}  mirrors:
    binaries: { 'https://github.com': 'http://10.4.0.5/github.com' }
    manifests: { 'https://github.com': 'http://10.4.0.5/github.com' }
`
    cluster = await runningCluster(site, FILE, spec)
  }, 600_000)
  afterEach(async () => {
    forgetMaintenance(site.keys, 'home')
    await powerOnAll()
  }, 300_000)
  afterAll(close)

  test('are left running by default', async () => {
    expect(outcomes(await start())).toEqual({ 'w-1': 'left-running', 'cp-1': 'left-running' })
    expect([off(), isPaused()]).toEqual([[], true])
  })

  test('are powered off on request, and the end waits for the user to power them on', async () => {
    expect(outcomes(await start({ hosts: true }))).toEqual({ 'w-1': 'stopped', 'cp-1': 'stopped' })
    expect(outcomes(await start({ hosts: true }))).toEqual({ 'w-1': 'already-off', 'cp-1': 'already-off' })
    const early = await end(impatient())
    expect([outcomes(early)['cp-1'], early.isPaused]).toEqual(['not-started', true])
    await powerOnAll()
    expect(await end()).toMatchObject({ problem: undefined, isPaused: false })
  })

  test("are not powered off with another cluster's marker", async () => {
    const marker = site.world.hosts.readFile('w-1', MARKER)!
    onTestFinished(() => site.world.hosts.writeFile('w-1', MARKER, marker))
    site.world.hosts.writeFile('w-1', MARKER, marker.replace('cluster=home', 'cluster=other'))
    expect(outcomes(await start({ hosts: true }))['w-1']).toBe('not-stopped')
    expect(off()).toEqual(['cp-1'])
  })
})
