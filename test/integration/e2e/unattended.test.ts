import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { appClient } from '../../../runner/agent/app-client.ts'
import type { UpdateDependencies } from '../../../runner/agent/unattended/context.ts'
import { updateTimer } from '../../../runner/agent/unattended/timer.ts'
import { gitMirror, type GitMirror } from '../../../runner/clients/git-mirror.ts'
import { systemClock } from '../../../runner/clients/system-clock.ts'
import { readRunnerConfig } from '../../../runner/config.ts'
import type { ClusterLan } from '../../../runner/lan/lan.ts'
import { fileBackups } from '../../../runner/state/backup-directory.ts'
import { recordDetachment } from '../../../runner/state/detachment.ts'
import { factsArchive } from '../../../runner/state/facts-archive.ts'
import { gitKeyFile, readIdentity, repositoryOf, SIGNING_KEY_FILE } from '../../../runner/state/identity.ts'
import { resumeUpdates, updateStore } from '../../../runner/state/update-state.ts'
import { actions } from '../../../runner/workflows/actions.ts'
import { lanAccess } from '../../../runner/workflows/lan-access.ts'
import { openLan } from '../../../runner/workflows/open-lan.ts'
import { issue, readCa } from '../../../sim/kube/pki.ts'
import { forgetMaintenance } from '../../../runner/state/maintenance.ts'
import { Problem } from '../../../src/core/base/problem.ts'
import type { UpdatesStatus } from '../../../src/core/protocol/wire.ts'
import { builtSpec } from '../../../src/core/spec/built-spec.ts'
import { newAgeKey } from '../../../src/secrets/age.ts'
import { e2eEnvironment, type E2eEnvironment, FILE, REPOSITORY } from '../../e2e/environment.ts'
import { collectedLog } from '../../support/collected-log.ts'
import { acceleratedClock } from '../../support/fast-clock.ts'
import { pauseCluster } from '../../support/maintenance.ts'
import { slipway, temporaryRepository } from '../../unit/cli/console.ts'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
const POLICY = 'slipway.policy.yaml'
const SOURCES = '/etc/apt/sources.list.d/debian.sources'
const PKI = '/etc/kubernetes/pki'
const BOOT_ID = '/proc/sys/kernel/random/boot_id'
const NIGHTLY = "unattended: true, window: { from: '02:00', to: '05:00' }"
const ALWAYS = "unattended: true, window: { from: '00:00', to: '00:00' }"
const BACKUP = 'snapshot-etcd/home'
const update = (name: string) => ['drain-node', 'update-packages', 'uncordon-node'].map((kind) => `${kind}/${name}`)

// The tests share one cluster. All but the last poll the timer themselves, with a clock that they set.
let site: E2eEnvironment
let mirror: GitMirror
let specWith: (upgrades: string) => string
let now = 0
let timer = updateTimer<ClusterLan>(0)
let reported: UpdatesStatus | undefined
/** Shortens the wait for workloads, but not the drain, whose limit is in its step. */
let workloadSeconds: number | undefined

const store = () => updateStore(site.keys, site.repo.id, 'home')
const host = (name: string) => site.world.hosts.host(name)
const outdate = (name: string, one = 'openssl') =>
  host(name).packages.set(one, { name: one, version: '0.9-1', held: false, auto: true })
const isOutdated = (name: string) => host(name).packages.get('openssl')?.version === '0.9-1'
const cordoned = async () =>
  Object.entries((await site.facts(specWith(''))).kubernetes!.nodes).flatMap(([name, node]) =>
    node.unschedulable ? [name] : [],
  )
const nextDayAt = (hour: number) => void (now = (Math.floor(now / DAY_MS) + 1) * DAY_MS + hour * HOUR_MS)

async function push(files: Record<string, string>): Promise<void> {
  await site.forge.commit(REPOSITORY, { branch: 'main', files, message: 'change', author: 'ada' })
  await mirror.fetch()
}

/** Polls the timer once, and returns the steps that it completed. */
async function poll(
  changes: Partial<UpdateDependencies<ClusterLan>> = {},
  beforeStep = (_step: string): void => undefined,
) {
  const { keys } = site
  const identity = readIdentity(keys)!
  const config = readRunnerConfig(join(site.folder, 'runner.yaml'))
  const client = await appClient(identity, keys.read(SIGNING_KEY_FILE)!, systemClock)
  const fast = acceleratedClock(10)
  const access = lanAccess(config, keys)
  const done: string[] = []
  await timer({
    identity,
    config,
    keys,
    archive: factsArchive(keys),
    client: {
      ...client,
      reportUpdates: (report) => client.reportUpdates(report).then(() => void (reported = report.status)),
    },
    journal: {
      entries: async () => [],
      record: async ({ kind, step }) =>
        void (kind === 'intent' ? beforeStep(step) : kind === 'done' && done.push(step)),
    },
    actions: actions,
    lan: {
      ...access,
      async open(input) {
        const spec = builtSpec(input.spec)
        const upgrades = { ...spec.upgrades, drainTimeoutSeconds: workloadSeconds ?? spec.upgrades.drainTimeoutSeconds }
        return await openLan(config, keys, { ...input, spec: { ...spec, upgrades } }, fast)
      },
      gather: async (spec, lan) => ({ ...(await access.gather(spec, lan)), takenAt: new Date(now).toISOString() }),
    },
    clock: { now: () => now, sleep: (ms, signal) => fast.sleep(ms, signal) },
    log: collectedLog().log,
    mirror: () => mirror,
    abortBackup: async () => undefined,
    signal: new AbortController().signal,
    ...changes,
  })
  return done
}

/** Runs a command in a clone on the runner's machine, and returns its output. */
async function run(...command: string[]): Promise<string> {
  using clone = temporaryRepository(await site.forge.sshUrl(REPOSITORY))
  mkdirSync(dirname(join(clone.folder, FILE)), { recursive: true })
  writeFileSync(join(clone.folder, FILE), specWith(NIGHTLY))
  writeFileSync(join(clone.folder, 'known_hosts'), site.forge.knownHosts)
  const options = ['--config', join(site.folder, 'runner.yaml'), '--known-hosts', 'known_hosts']
  const { out, err } = await slipway(clone.folder, [...command, ...options])
  return out + err
}

beforeAll(async () => {
  site = await e2eEnvironment({ allow: { impact: 'reboot' } })
  const backup = `  backup: { etcd: { recipients: [${(await newAgeKey()).recipient}] } }\n`
  specWith = (upgrades) => site.spec.replace(/^ {2}upgrades: .*$/m, `  upgrades: { ${upgrades} }`) + backup
  const runner = site.startRunner()
  const comment = await site.run(await site.mergedPullRequest({ [FILE]: specWith('') }))
  if (!comment.includes(': done')) throw new Error(comment)
  await runner.stop()
  const { keys, repo } = site
  const repository = repositoryOf(readIdentity(keys)!.repositories[0]!)
  mirror = gitMirror(keys.path(`git/${repo.id}`), repository, keys.path(gitKeyFile(repo.id)), keys)
  await mirror.fetch()
  // The executor derives its deadlines from this clock, so it must not be behind the LAN's.
  now = Date.now() + DAY_MS
})
afterAll(() => site?.[Symbol.asyncDispose]())

test('without the key, pending updates are reported but not installed', async () => {
  outdate('w-1')
  nextDayAt(3)
  expect(await poll()).toEqual([])
  expect(reported).toEqual({ pending: { 'w-1': new Date(now).toISOString() } })
})

test('nothing starts outside the window', async () => {
  // The second change is pushed without a plan, so it waits for approval.
  await push({ [FILE]: specWith(NIGHTLY).replace('memory: 8GiB', 'memory: 16GiB') })
  nextDayAt(5)
  expect(await poll()).toEqual([])
  expect(store().read().result).toBeUndefined()
})

/** Polls in the next window, and returns the code of the problem that the run waits for. */
async function waitsFor(changes?: Parameters<typeof poll>[0]): Promise<string | undefined> {
  nextDayAt(3)
  expect(await poll(changes)).toEqual([])
  expect(isOutdated('w-1')).toBe(true)
  return reported?.result?.state === 'waiting' ? reported.result.problem.code : undefined
}

test('waits if the policy would make the plan wait', async () => {
  const policy = (await site.forge.readFile(REPOSITORY, 'main', POLICY))!
  await push({ [POLICY]: 'apiVersion: slipway.dev/v1alpha1\nkind: Policy\nspec: { apply: { onMerge: drain } }\n' })
  expect(await waitsFor()).toBe('updates.policy')
  await push({ [POLICY]: policy })
})

test('waits if runner.yaml denies the plan', async () => {
  site.allow({ impact: 'drain' })
  expect(await waitsFor()).toBe('runner.denied')
  site.allow({ impact: 'reboot' })
})

test('waits if another node is down', async () => {
  await site.world.hosts.crash('w-2')
  expect(await waitsFor()).toBe('updates.unhealthy')
  await site.world.hosts.start('w-2')
  await site.world.hosts.ready('w-2')
  await site.until('w-2', async () => (await site.facts(specWith(''))).kubernetes?.nodes['w-2']?.ready || undefined)
})

test('does nothing in maintenance', async () => {
  pauseCluster(site.keys)
  onTestFinished(() => forgetMaintenance(site.keys, 'home'))
  const before = store().read()
  nextDayAt(3)
  expect([await poll(), store().read()]).toEqual([[], before])
})

test('waits if the backup fails', async () => {
  const apply = () => Promise.reject(new Problem({ code: 'backup.no-space', what: 'the disk is full', retry: 'later' }))
  expect(await waitsFor({ actions: { ...actions, 'snapshot-etcd': { ...actions['snapshot-etcd'], apply } } })).toBe(
    'updates.backup',
  )
})

test('starts no node if the window closes during the backup', async () => {
  nextDayAt(3)
  expect(await poll({}, () => void (now += 2 * HOUR_MS))).toEqual([BACKUP])
})

test('starts no node if maintenance begins during the backup', async () => {
  onTestFinished(() => forgetMaintenance(site.keys, 'home'))
  const backup = actions['snapshot-etcd']
  const check: typeof backup.check = (...args) => backup.check(...args).finally(() => pauseCluster(site.keys))
  nextDayAt(3)
  expect(await poll({ actions: { ...actions, 'snapshot-etcd': { ...backup, check } } })).toEqual([BACKUP])
})

test('backs up, finishes the current node when the window closes, and applies no pending change', async () => {
  outdate('w-2')
  nextDayAt(3)
  const closeWindow = (step: string) => void (step === 'drain-node/w-1' && (now += 2 * HOUR_MS))
  expect(await poll({}, closeWindow)).toEqual([BACKUP, ...update('w-1')])
  expect(reported?.result).toMatchObject({ state: 'succeeded', machines: ['w-1'], remaining: ['w-2'] })
  expect([isOutdated('w-1'), isOutdated('w-2')]).toEqual([false, true])
  expect(fileBackups(site.keys, site.repo.id, 'home').list()[0]?.reason).toBe('before unattended updates')
  expect(site.world.proxmox.control.vm(402)?.config['memory']).toMatch(/^8192$/)
})

test('after a failure it uncordons the node, and stays stopped until it is resumed', async () => {
  const { hosts } = site.world
  const sources = hosts.readFile('w-2', SOURCES)!
  const breakApt = (step: string) => void (step === 'update-packages/w-2' && hosts.writeFile('w-2', SOURCES, ''))
  nextDayAt(3)
  expect(await poll({}, breakApt)).toEqual([BACKUP, 'drain-node/w-2', 'uncordon-node/w-2'])
  expect(reported?.result).toMatchObject({ state: 'stopped', machine: 'w-2', mayBeCordoned: false })
  expect(await cordoned()).toEqual([])

  hosts.writeFile('w-2', SOURCES, sources)
  expect((await hosts.runAsRoot('w-2', 'apt-get -q -y update')).exit).toBe(0)
  timer = updateTimer(0)
  nextDayAt(3)
  expect(await poll()).toEqual([])
  const [, id = ''] = /failed on w-2 and are stopped[^]*`slipway logs (\S+)`/.exec(await run('status', 'home')) ?? []
  expect(await run('logs', id)).toMatch(
    /update-packages\/w-2: failed[^]*To continue, run `slipway updates resume home`/,
  )
  expect(await run('updates', 'resume', 'home')).toContain('are resumed')
  expect(await poll()).toEqual([BACKUP, ...update('w-2')])
  expect(reported).toMatchObject({ result: { state: 'succeeded', machines: ['w-2'] } })
  expect(reported?.pending).toEqual({})
})

const FRAGILE = `apiVersion: apps/v1
kind: Deployment
metadata: { name: fragile, namespace: default }
spec:
  selector: { matchLabels: { app: fragile } }
  template:
    metadata: { labels: { app: fragile } }
    spec: { nodeSelector: { fragile: here }, containers: [{ name: fragile, image: busybox }] }
`

test('stops after the node that a workload did not survive, and goes on without it when told to', async () => {
  const kubectl = async (line: string, input = ''): Promise<string> => {
    const { stdout, stderr, exit } = await site.world.kube.clusters[0]!.kubectl(line.split(' '), input)
    if (exit !== 0) throw new Error(stderr)
    return stdout.trim()
  }
  await kubectl('label node w-1 fragile=here')
  await kubectl('apply -f -', FRAGILE)
  const available = () => kubectl('get deployment fragile -o jsonpath={.status.availableReplicas}')
  await site.until('the workload', async () => (await available()) || undefined)
  // The pod keeps running, but has nowhere to return to.
  await kubectl('label node w-1 fragile-')
  for (const name of ['w-1', 'w-2']) outdate(name)
  nextDayAt(3)
  workloadSeconds = 0
  expect(await poll()).toEqual([BACKUP, 'drain-node/w-1', 'update-packages/w-1'])
  workloadSeconds = undefined
  const problem = { code: 'kube.workloads-unhealthy', what: expect.stringContaining('Deployment default/fragile') }
  expect(reported?.result).toMatchObject({ state: 'stopped', machine: 'w-1', mayBeCordoned: false, problem })
  expect(isOutdated('w-2')).toBe(true)

  expect(await run('updates', 'resume', 'home', '--ignore-unhealthy')).toContain('are resumed')
  expect(await poll()).toEqual([BACKUP, ...update('w-2')])
  expect(store().read()).not.toHaveProperty('ignoreUnhealthy')
  await kubectl('delete deployment fragile')
})

test('a node whose installation was interrupted stays cordoned, and comes first after the resume', async () => {
  outdate('w-1')
  outdate('w-2')
  const shutdown = new AbortController()
  nextDayAt(3)
  await poll({ signal: shutdown.signal }, (step) => void (step === 'update-packages/w-2' && shutdown.abort()))
  outdate('w-1')
  timer = updateTimer(0)
  expect(await poll()).toEqual([])
  expect(reported?.result).toMatchObject({ problem: { code: 'updates.interrupted' }, mayBeCordoned: true })
  expect(await cordoned()).toEqual(['w-2'])
  resumeUpdates(store(), now)
  expect(await poll()).toEqual([BACKUP, ...update('w-2'), ...update('w-1')])
})

test('uncordons a node whose drain was interrupted as soon as Git is reachable again', async () => {
  outdate('w-1')
  const shutdown = new AbortController()
  nextDayAt(3)
  await poll({ signal: shutdown.signal }, (step) => void (step === 'update-packages/w-1' && shutdown.abort()))
  store().write({ running: { ...store().read().running!, step: 'drain-node/w-1', kind: 'drain-node' } })
  timer = updateTimer(0)
  const offline = { mirror: () => ({ ...mirror, fetch: () => Promise.reject(new Error('no route to host')) }) }
  expect([...(await poll(offline)), ...(await poll(offline))]).toEqual([])
  expect(reported?.result).toMatchObject({ state: 'stopped', mayBeCordoned: true })
  now += HOUR_MS / 6
  expect(await poll()).toEqual(['uncordon-node/w-1'])
  expect(reported?.result).toMatchObject({ state: 'stopped', mayBeCordoned: false })
  expect(await cordoned()).toEqual([])
  resumeUpdates(store(), now)
  expect(await poll()).toEqual([BACKUP, ...update('w-1')])
})

test('updates the other nodes if one cannot reach its security archive, and names it instead of reporting success', async () => {
  const { hosts } = site.world
  const broken = '/etc/apt/sources.list.d/broken.list'
  host('w-2').unreachableArchives.add('http://deb.debian.org/debian-security')
  // This source stays broken, and hides nothing.
  hosts.writeFile('w-2', broken, 'deb https://packages.example.org/gone stable main\n')
  hosts.writeFile('w-2', '/var/lib/slipway/lists', '0\n')
  outdate('w-1')
  outdate('w-2')
  nextDayAt(3)
  expect(await poll()).toEqual([BACKUP, ...update('w-1')])
  expect(reported?.result).toMatchObject({
    state: 'waiting',
    problem: { code: 'updates.unknown', what: expect.stringMatching(/apt .* on w-2.* updated w-1/) },
  })

  host('w-2').unreachableArchives.clear()
  now += HOUR_MS
  expect(await poll()).toEqual([BACKUP, ...update('w-2')])
  hosts.writeFile('w-2', broken, '')
  expect(reported?.result).toMatchObject({ state: 'succeeded', machines: ['w-1', 'w-2'] })
})

test("renews certificates that expire soon, and does nothing else on the runner's own host", async () => {
  const { hosts } = site.world
  const { bootId } = host('cp-1')
  host('cp-1').bootId = readFileSync(BOOT_ID, 'utf8').trim()
  outdate('cp-1')
  const ca = await readCa(hosts.readFile('cp-1', `${PKI}/etcd/ca.crt`)!, hosts.readFile('cp-1', `${PKI}/etcd/ca.key`)!)
  const subject = { commonName: 'kube-apiserver-etcd-client', usages: ['client'] } as const
  hosts.writeFile('cp-1', `${PKI}/apiserver-etcd-client.crt`, (await issue(ca, subject, Date.now() - 338 * DAY_MS)).pem)
  nextDayAt(3)
  expect(await poll()).toEqual([BACKUP, 'renew-certificates/cp-1'])
  nextDayAt(3)
  expect(await poll()).toEqual([])
  host('cp-1').bootId = bootId
  nextDayAt(3)
  expect(await poll()).toEqual([BACKUP, ...update('cp-1')])
})

test("skips the runner's own host, and keeps reporting its updates", async () => {
  const { bootId } = host('w-1')
  host('w-1').bootId = readFileSync(BOOT_ID, 'utf8').trim()
  outdate('w-1')
  nextDayAt(3)
  expect(await poll()).toEqual([])
  expect(Object.keys(reported!.pending)).toEqual(['w-1'])
  host('w-1').bootId = bootId
})

test('continues past midnight if the next window follows at once', async () => {
  await push({ [FILE]: specWith(ALWAYS) })
  nextDayAt(23)
  // The run calls this between its two checks of the window.
  const abortBackup = async () => void (now += 2 * HOUR_MS)
  expect(await poll({ abortBackup })).toEqual([BACKUP, ...update('w-1')])
})

test('leaves a detached cluster alone', async () => {
  outdate('w-1')
  const released = { kubernetes: false, machines: [] }
  recordDetachment(site.keys, site.repo.id, 'home', { since: new Date().toISOString(), files: {}, released })
  nextDayAt(3)
  const before = store().read()
  expect(await poll()).toEqual([])
  expect(store().read()).toEqual(before)
  site.keys.remove(`clusters/${site.repo.id}/home/detached.json`)
})

test('the running agent reboots a control plane for a new kernel, with no pull request', async () => {
  outdate('cp-1', 'linux-image-cloud-amd64')
  const { bootId } = host('cp-1')
  store().write({ result: undefined, notBefore: undefined })
  site.startRunner()
  const result = await site.until('the unattended run', () => store().read().result)
  expect(result).toMatchObject({ state: 'succeeded', machines: ['cp-1', 'w-1'] })
  expect(host('cp-1').bootId).not.toBe(bootId)
  expect(await cordoned()).toEqual([])
})
