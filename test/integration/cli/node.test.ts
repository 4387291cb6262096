import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { moveEntry } from '../../../runner/cluster/volumes/journal.ts'
import { clusterDirectory } from '../../../runner/state/file-keys.ts'
import { lockOutJobs, tryLockForJob } from '../../../runner/state/job-lock.ts'
import { readMaintenance } from '../../../runner/state/maintenance.ts'
import { lockWriter } from '../../../runner/state/writer-lock.ts'
import { onNode } from '../../../src/core/volumes/move.ts'
import { readVolume } from '../../../src/core/volumes/objects.ts'
import { newSshKey } from '../../../src/secrets/ssh-key.ts'
import { type E2eEnvironment, e2eEnvironment, FILE } from '../../e2e/environment.ts'
import { kindsCoveredBy } from '../../e2e/step-coverage.ts'
import { pauseCluster } from '../../support/maintenance.ts'
import type { Ran } from '../../unit/cli/console.ts'
import { volume } from '../../unit/core/moves/cluster.ts'
import { runningCluster } from './running-cluster.ts'

const LAUNCHER = join(import.meta.dirname, '../../../bin/slipway.js')
const FRAGILE = `apiVersion: apps/v1
kind: Deployment
metadata: { name: fragile, namespace: default }
spec:
  replicas: 1
  selector: { matchLabels: { app: fragile } }
  template:
    metadata: { labels: { app: fragile } }
    spec: { nodeSelector: { fragile: here }, containers: [{ name: fragile, image: busybox }] }
`
const BARE_POD = `apiVersion: v1
kind: Pod
metadata: { name: bare, namespace: default }
spec: { nodeName: w-1, containers: [{ name: bare, image: busybox }] }
`

let site: E2eEnvironment
let cluster: Awaited<ReturnType<typeof runningCluster>>

beforeAll(async () => {
  site = await e2eEnvironment({ allow: { impact: 'reboot' } })
  cluster = await runningCluster(site, FILE, site.spec)
})
afterAll(async () => {
  cluster[Symbol.dispose]()
  await site[Symbol.asyncDispose]()
})

const host = (name: string) => site.world.hosts.host(name)
const ssh = (...argv: readonly string[]) => cluster.runWith({}, 'ssh', ...argv)
const reboot = (...argv: readonly string[]) => cluster.run('node', 'reboot', 'home', ...argv)
const isCordoned = async (name: string) => (await kubectl(`get node ${name} -o jsonpath={.spec.unschedulable}`)) !== ''
const applied = ({ json }: Ran) => json.flatMap(({ step, outcome }) => (outcome === 'applied' ? [step] : []))
const failures = ({ json }: Ran) => json.flatMap(({ kind, problem }) => (kind === 'step-failed' ? [problem] : []))

async function kubectl(line: string, input = ''): Promise<string> {
  const { stdout, stderr, exit } = await site.world.kube.clusters[0]!.kubectl(line.split(' '), input)
  if (exit !== 0) throw new Error(stderr)
  return stdout.trim()
}

/** Changes a file until the test ends. */
function edit(file: string, change: (text: string) => string): void {
  const before = readFileSync(file, 'utf8')
  expect(change(before)).not.toBe(before)
  writeFileSync(file, change(before))
  onTestFinished(() => writeFileSync(file, before))
}

function allow(changes: Readonly<Record<string, unknown>>): void {
  site.allow({ impact: 'reboot', ...changes })
  onTestFinished(() => site.allow({ impact: 'reboot' }))
}

/** Reboots w-1, and presses Ctrl-C at the first event that matches. */
function interruptedAt(event: RegExp, meanwhile = (): void => undefined): Promise<Ran> {
  const interrupt = new AbortController()
  const onOut = (line: string): void => {
    if (interrupt.signal.aborted || !event.test(line)) return
    meanwhile()
    interrupt.abort()
  }
  return cluster.runWith({ interrupted: interrupt.signal, onOut }, 'node', 'reboot', 'home', 'w-1', '--yes', '--json')
}

describe('ssh', () => {
  test('runs a command as the login user, and passes on its input, output and status', async () => {
    expect(await ssh('w-1', '--', 'hostname;', 'id', '-un;', 'echo', '--json', '>&2;', 'exit', '7')).toMatchObject({
      status: 7,
      out: 'w-1\nslipway\n',
      err: '--json\n',
    })
    expect(await cluster.runWith({ input: 'hostname' }, 'ssh', 'cp-1')).toMatchObject({ status: 0, out: 'cp-1\n' })
  })

  test('the process ends with the command although its standard input stays open', async () => {
    const argv = [LAUNCHER, ...cluster.globals, 'ssh', 'w-2', '--', 'hostname; exit 3']
    const child = spawn(process.execPath, argv, { cwd: cluster.folder, stdio: ['pipe', 'pipe', 'inherit'] })
    expect(await Promise.all([text(child.stdout), once(child, 'exit')])).toEqual(['w-2\n', [3, null]])
  })

  const refusal = (part: string) => ({ status: 255, out: '', err: expect.stringContaining(part) as string })

  test('connects only to what runner.yaml allows', async () => {
    allow({ hosts: ['10.4.0.11/32'] })
    expect(await ssh('w-1', 'hostname')).toMatchObject(refusal('runner.denied'))
    expect(await ssh('cp-1', 'hostname')).toMatchObject({ status: 0 })
  })

  test('accepts only the recorded host key', async () => {
    const file = site.keys.path(`${clusterDirectory(site.repo.id, 'home')}/host-keys/w-1`)
    const { publicKey } = await newSshKey('other')
    edit(file, () => publicKey)
    expect(await ssh('w-1', 'hostname')).toMatchObject(refusal('ssh.host-key-changed'))
    rmSync(file)
    expect(await ssh('w-1', 'hostname')).toMatchObject(refusal('Run this on the machine that created the VM'))
  })

  test('rejects an unknown or ambiguous name, and --json', async () => {
    expect(await ssh('w-9')).toMatchObject(refusal('The machines are cp-1, w-1'))
    expect(await ssh('home', 'w-1')).toMatchObject(refusal('"home" is a cluster'))
    expect(await ssh('w-1', '--json')).toMatchObject({ status: 255, json: [{ problems: [{ code: 'cli.option' }] }] })
    const other = join(cluster.folder, 'clusters/lab')
    mkdirSync(other)
    onTestFinished(() => rmSync(other, { recursive: true }))
    writeFileSync(join(other, 'cluster.yaml'), site.spec.replaceAll(/\bhome\b/g, 'lab'))
    expect(await ssh('w-1')).toMatchObject(refusal('several clusters have a machine "w-1"'))
    expect(await ssh('w-1', '--cluster', 'home', '--', 'hostname', '-s')).toMatchObject({ status: 0 })
  })
})

test('node list shows the nodes, and the machines that have not joined', async () => {
  await kubectl('cordon w-2')
  onTestFinished(async () => void (await kubectl('uncordon w-2')))
  edit(join(cluster.folder, FILE), (spec) => spec.replace('{1..2}', '{1..3}'))
  const { status, out } = await cluster.run('node', 'list')
  expect(status).toBe(0)
  expect(out).toMatch(/^home: 4 nodes, 1 not ready\n.*\n {2}cp-1 +control-plane +Ready +v1\.\S+ +10\.4\.0\.11 /)
  const nodes = [
    { name: 'cp-1', ready: true, cordonedBy: null },
    { name: 'w-1', role: 'worker', address: '10.4.0.12' },
    { name: 'w-2', status: 'Ready,SchedulingDisabled', cordonedBy: 'user' },
    { name: 'w-3', status: 'NotJoined', ready: false },
  ]
  expect((await cluster.run('node', 'list', '--json')).json).toMatchObject([{ clusters: [{ cluster: 'home', nodes }] }])
})

test('`volumes move` asks first, and cancels or completes an interrupted move', async () => {
  const volumes = (line: string) => cluster.run('volumes', ...line.split(' '))
  const object = volume('data', 'w-1')
  const store = (one: object) => kubectl('apply -f -', JSON.stringify(one))
  const nodeOfVolume = async () => readVolume(JSON.parse(await kubectl('get pv pvc-data -o json'))).node
  const interrupt = async () => {
    const data = moveEntry({ volume: 'pvc-data', from: 'w-1', to: 'w-2', verified: true, object }, 'set')
    await kubectl(`patch configmap slipway -n slipway-system --type=merge -p ${JSON.stringify({ data })}`)
    await kubectl('annotate node w-1 slipway.dev/drained=move')
    // The simulated `kubectl cordon` also sets a taint, which only `kubectl uncordon` removes.
    await kubectl('patch node w-1 --type=merge -p {"spec":{"unschedulable":true}}')
    await kubectl('delete pv pvc-data')
  }
  await store(object)
  onTestFinished(async () => void (await kubectl('delete pv pvc-data')))
  onTestFinished(async () => void (await kubectl('uncordon w-1')))
  const asked = await volumes('move home apps/data')
  expect(asked).toMatchObject({ status: 1, out: expect.stringMatching(/apps\/data .* w-2/) })
  expect(asked.err).toContain('volume.not-confirmed')
  {
    using _lock = lockWriter(site.keys, 'home', Date.now())
    expect((await volumes('move home apps/data --yes')).err).toContain('apply.busy')
  }

  await interrupt()
  expect((await cluster.run('status', 'home')).out).toContain('the move of apps/data from w-1 to w-2 is unfinished')
  expect(await volumes('move home apps/data --cancel')).toMatchObject({ status: 0 })
  expect([await nodeOfVolume(), await isCordoned('w-1')]).toEqual(['w-1', false])

  // A copy that is not bound yet is compared again, which simulated hosts cannot do.
  await interrupt()
  await store(onNode(object, 'w-2'))
  const resumed = await volumes('move home apps/data --yes --json')
  expect([resumed.status, applied(resumed)]).toEqual([0, ['move-volume/pvc-data', 'uncordon-node/w-1']])
  expect([await nodeOfVolume(), await isCordoned('w-1')]).toEqual(['w-2', false])
  expect((await volumes('list home')).out).toMatch(/pvc-data +apps\/data +w-1 /)
  expect((await volumes('clean home pvc-data')).err).toContain('volume.not-confirmed')
})

describe('node reboot', () => {
  /** The code of the problem that refuses a reboot of w-1, which must be left alone. */
  async function refusal(flags = ['--yes']): Promise<string | undefined> {
    const { bootId } = host('w-1')
    const { status, json } = await reboot('w-1', '--json', ...flags)
    expect([status, host('w-1').bootId, await isCordoned('w-1')]).toEqual([1, bootId, false])
    return (json.at(-1)!['problems'] as { code: string }[] | undefined)?.[0]?.code
  }

  test('drains, reboots and uncordons one node, and applies nothing else of the spec', async () => {
    edit(join(cluster.folder, FILE), (spec) => spec.replace('{1..2}', '{1..3}'))
    const before = ['w-1', 'w-2'].map((name) => host(name).bootId)
    const ran = await reboot('w-1', '--yes', '--json')
    const kinds = ['drain-node', ...kindsCoveredBy('test/integration/cli/node.test.ts'), 'uncordon-node']
    expect(applied(ran)).toEqual(kinds.map((kind) => `${kind}/w-1`))
    expect(ran.json.at(-1)).toMatchObject({ outcome: 'succeeded', rebooted: true, cordonedBy: null })
    expect(['w-1', 'w-2'].map((name) => before.includes(host(name).bootId))).toEqual([false, true])
    expect([ran.status, await isCordoned('w-1')]).toEqual([0, false])
  })

  test('needs a confirmation', async () => {
    const { bootId } = host('w-1')
    expect(await refusal([])).toBe('apply.not-confirmed')
    expect(await cluster.runWith({ answers: ['n'] }, 'node', 'reboot', 'home', 'w-1')).toMatchObject({ status: 1 })
    expect(await reboot('w-1', '--dry-run', '--yes')).toMatchObject({ status: 2 })
    expect(host('w-1').bootId).toBe(bootId)
  })

  test('obeys the allowed impact', async () => {
    allow({ impact: 'drain' })
    expect(await refusal()).toBe('runner.denied')
  })

  test('logs in to no machine unless all are allowed', async () => {
    allow({ hosts: ['10.4.0.12/32'] })
    const commands = site.world.hosts.commands().length
    expect(await refusal()).toBe('runner.denied')
    expect(site.world.hosts.commands()).toHaveLength(commands)
  })

  test('refuses the machine that it runs on', async () => {
    const { bootId } = host('w-1')
    host('w-1').bootId = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()
    onTestFinished(() => void (host('w-1').bootId = bootId))
    expect(await refusal()).toBe('reboot.runner-host')
  })

  test('does not start during a local run', async () => {
    using _ = lockWriter(site.keys, 'home', Date.now())
    expect(await refusal()).toBe('apply.busy')
  })

  test('does not start during a job', async () => {
    using _ = tryLockForJob(site.keys, 'home')
    expect(await refusal()).toBe('apply.busy')
  })

  test('does not reboot a node that cannot be drained', async () => {
    await kubectl('apply -f -', BARE_POD)
    onTestFinished(async () => void (await kubectl('delete pod bare')))
    const ran = await reboot('w-1', '--yes', '--json')
    expect(failures(ran)).toMatchObject([{ code: 'kube.drain-unmanaged' }])
    expect(ran.json.at(-1)).toMatchObject({ outcome: 'stopped', rebooted: false, cordonedBy: null })
  })

  test('uncordons the node if it is interrupted before the reboot', async () => {
    const ran = await interruptedAt(/"step-done","step":"drain-node/)
    expect(applied(ran)).toEqual(['drain-node/w-1', 'uncordon-node/w-1'])
    expect(ran.json.at(-1)).toMatchObject({ outcome: 'stopped', rebooted: false, cordonedBy: null })
    expect([ran.status, await isCordoned('w-1')]).toEqual([130, false])
  })

  test('stops once if a maintenance begins, and leaves the cordon to its end', async () => {
    const onOut = (line: string): void => void (/"step-done","step":"drain-node/.test(line) && pauseCluster(site.keys))
    const ran = await cluster.runWith({ onOut }, 'node', 'reboot', 'home', 'w-1', '--yes', '--json')
    expect(ran.json.filter(({ kind }) => kind === 'refused')).toMatchObject([
      { problem: { code: 'maintenance.active' } },
    ])
    expect(ran.err).toContain('maintenance end home uncordons it')
    expect(readMaintenance(site.keys, 'home')?.drained).toEqual(['w-1'])
    expect((await cluster.run('maintenance', 'end', 'home')).status).toBe(0)
    expect(await isCordoned('w-1')).toBe(false)
  })

  test('reports a node that stays cordoned because it is about to go down, and reboots no other', async () => {
    const restart = (): void => site.world.hosts.writeFile('w-1', '/run/slipway-restart', '')
    const ran = await interruptedAt(/"step-done","step":"drain-node/, restart)
    expect(ran.json.at(-1)).toMatchObject({ outcome: 'stopped', cordonedBy: 'slipway' })
    expect(ran.err).toMatch(/Ctrl-C again, w-1 may stay cordoned[^]*w-1 is still cordoned[^]*apply home --limit w-1/)
    expect((await cluster.run('node', 'list')).out).toContain('! Slipway cordoned w-1')
    expect((await reboot('w-2', '--yes')).err).toContain('a change of w-1 is running or was interrupted')
    await site.world.hosts.runAsRoot('w-1', 'rm /run/slipway-restart')
    expect(applied(await cluster.run('apply', 'home', '--limit', 'w-1', '--yes', '--json'))).toEqual([
      'uncordon-node/w-1',
    ])
  })

  test.each([
    ['/var/lib/dpkg/updates/0000', '', 'host.restart'],
    ['/var/lib/slipway/fence', '99999999999\n', 'host.fenced'],
  ])('does not reboot a host with %s', async (file, content, code) => {
    site.world.hosts.writeFile('w-1', file, content)
    onTestFinished(async () => void (await site.world.hosts.runAsRoot('w-1', `rm ${file}`)))
    const ran = await reboot('w-1', '--yes', '--json')
    expect(failures(ran)).toMatchObject([{ code }])
    expect(ran.json.at(-1)).toMatchObject({ outcome: 'stopped', rebooted: false })
  })

  test("leaves the user's cordon in place", async () => {
    await kubectl('cordon w-2')
    onTestFinished(async () => void (await kubectl('uncordon w-2')))
    const { status, out } = await reboot('w-2', '--yes')
    expect(out).toContain('✔ w-2 was rebooted, and stays cordoned as it was.')
    expect([status, await isCordoned('w-2')]).toEqual([0, true])
  })

  test('fails if a workload does not come back, and goes on without it when told to', async () => {
    edit(join(cluster.folder, FILE), (spec) => spec.replace(/^ {2}upgrades: .*$/m, '  upgrades: { drainTimeout: 10s }'))
    await kubectl('label node w-1 fragile=here')
    await kubectl('apply -f -', FRAGILE)
    onTestFinished(async () => void (await kubectl('delete deployment fragile')))
    await expect.poll(() => kubectl('get deployment fragile -o jsonpath={.status.availableReplicas}')).toBe('1')
    // The pod keeps running, but has nowhere to return to.
    await kubectl('label node w-1 fragile-')
    const ran = await reboot('w-1', '--yes', '--json')
    expect(failures(ran)).toMatchObject([{ code: 'kube.workloads-unhealthy' }])
    expect(ran).toMatchObject({ status: 1 })
    expect(ran.json.at(-1)).toMatchObject({ outcome: 'stopped', rebooted: true, cordonedBy: null })
    expect(await reboot('w-2', '--yes', '--ignore-unhealthy')).toMatchObject({ status: 0 })
  })

  test('a job waits for it', async () => {
    const lock = lockOutJobs(site.keys, 'home')
    const runner = site.startRunner()
    onTestFinished(() => runner.stop())
    const pull = await site.mergedPullRequest({ [FILE]: site.spec.replace('{1..2}', '{1..3}') })
    await expect.poll(() => site.logs.join('\n')).toContain('the job waits for `slipway node reboot`')
    expect(site.world.hosts.names()).not.toContain('w-3')
    lock[Symbol.dispose]()
    expect(await site.run(pull)).toContain('`: done')
  })
})
