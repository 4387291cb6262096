import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import ssh2, { type ParsedKey } from 'ssh2'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { clustersIn } from '../../../runner/state/backup-directory.ts'
import { lockForChange, lockForDetach } from '../../../runner/state/change-lock.ts'
import { ageRecipient } from '../../../src/secrets/age.ts'
import { newSshKey, type SshKeyPair } from '../../../src/secrets/ssh-key.ts'
import { type E2eEnvironment, e2eEnvironment, FILE, REPOSITORY } from '../../e2e/environment.ts'
import { machineStates } from '../../e2e/impact.ts'
import { slipway } from '../../unit/cli/console.ts'
import { runningCluster } from './running-cluster.ts'

const MACHINES = ['cp-1', 'w-1', 'w-2']
const AUTHORIZED = '/home/slipway/.ssh/authorized_keys'
const MARKER = '/var/lib/slipway/cluster'
const CLOUD_INIT = '/etc/cloud/cloud.cfg.d/99-slipway.cfg'
const APPS = 'clusters/home/apps'
const CLAIM = `apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: photos, namespace: default }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
`

let site: E2eEnvironment
let cluster: Awaited<ReturnType<typeof runningCluster>>
let own: SshKeyPair
let spec: string
let home: string

const disk = (name: string) => site.world.hosts.host(name).disk
const blobOf = (publicKey: string): string => publicKey.split(' ')[1]!
const runnerKey = () => site.keys.sshKey('site/key', '')
const vms = () => site.world.proxmox.control.vms().filter(({ vmid }) => vmid >= 400)
const run = (argv: readonly string[], options: Parameters<typeof slipway>[2] = {}) =>
  slipway(cluster.folder, [...argv, ...cluster.globals], {
    ...options,
    environment: { HOME: home, ...options.environment },
  })
const detach = (...flags: readonly string[]) => run(['detach', 'home', '--ssh-key', '~/own', ...flags])

async function expectUntouched(): Promise<void> {
  const { publicKey } = await runnerKey()
  for (const name of MACHINES) {
    expect(disk(name).text(MARKER)).toContain('slipway:cluster=home')
    expect(disk(name).text(AUTHORIZED)).toContain(blobOf(publicKey))
  }
  expect(clustersIn(site.keys, site.repo.id)).toEqual(['home'])
  expect(existsSync(join(home, 'slipway-home'))).toBe(false)
}

/** An ssh-agent with these keys. Returns its socket. */
async function agentWith(name: string, ...pairs: readonly SshKeyPair[]): Promise<string> {
  const keys = pairs.map(({ privateKey }) => ssh2.utils.parseKey(privateKey) as ParsedKey)
  const server = createServer((socket) => {
    const agent = new ssh2.AgentProtocol(false)
    agent.on('identities', (request) => agent.getIdentitiesReply(request, keys))
    agent.on('sign', (request, key: ParsedKey, data: Buffer) =>
      agent.signReply(request, keys.find((one) => one.getPublicSSH().equals(key.getPublicSSH()))!.sign(data)),
    )
    socket.on('error', () => undefined)
    socket.pipe(agent).pipe(socket)
  })
  await new Promise<void>((resolve) => server.listen(join(home, name), resolve))
  onTestFinished(() => void server.close())
  return join(home, name)
}

beforeAll(async () => {
  site = await e2eEnvironment({ sops: true })
  own = await newSshKey('ada')
  home = join(site.folder, 'home')
  mkdirSync(home)
  writeFileSync(join(home, 'own'), own.privateKey)
  spec = site.spec.replace('  machines:', `      authorizedKeys: ['${own.publicKey}']\n  machines:`)
  cluster = await runningCluster(site, FILE, spec)
}, 300_000)
afterAll(async () => {
  cluster[Symbol.dispose]()
  await site[Symbol.asyncDispose]()
})

test("refuses without a login of the user's own, and the runner's key does not count", async () => {
  const environment = { SSH_AUTH_SOCK: await agentWith('runner.sock', await runnerKey(), await newSshKey('other')) }
  for (const options of [{}, { environment }])
    expect((await run(['detach', 'home', '--yes', '--json'], options)).json).toMatchObject([
      { outcome: 'refused', problems: MACHINES.map((where) => ({ code: 'detach.no-login', where })) },
    ])
  expect((await run(['detach', 'home', '--yes', '--ssh-key', site.keys.path('site/key')])).err).toContain(
    'detach.ssh-key',
  )
  await expectUntouched()
})

test('accepts a key in the agent, and changes nothing if the prompt is declined', async () => {
  const environment = { SSH_AUTH_SOCK: await agentWith('own.sock', own) }
  const { status, out } = await run(['detach', 'home'], { environment, answers: ['n'] })
  expect(out).toMatch(/logs in and becomes root on cp-1, w-1, w-2[^]*Nothing was changed/)
  expect(status).toBe(1)
  expect((await detach()).err).toContain('detach.not-confirmed')
  await expectUntouched()
})

test('never overwrites a file, and writes no key into the repository', async () => {
  writeFileSync(join(home, 'age.agekey'), 'mine')
  expect((await detach('--yes', '-o', home)).out).toContain('age.agekey already exists')
  expect(readFileSync(join(home, 'age.agekey'), 'utf8')).toBe('mine')
  expect((await detach('--yes', '-o', 'keys')).err).toContain('inside the repository')
  await expectUntouched()
})

test('refuses a cluster file that lacks a node, and a host in the middle of an upgrade', async () => {
  writeFileSync(join(cluster.folder, FILE), spec.replace('w-{1..2}', 'w-1'))
  disk('w-1').put('/var/lib/slipway/upgrading', '1.36.3\n')
  const { json } = await detach('--yes', '--json')
  writeFileSync(join(cluster.folder, FILE), spec)
  disk('w-1').remove('/var/lib/slipway/upgrading')
  expect(json).toMatchObject([{ problems: ['w-1', 'w-2'].map((where) => ({ code: 'detach.unfinished', where })) }])
  await expectUntouched()
})

test('does not run beside a job, nor a job beside it', async () => {
  {
    using _job = lockForChange(site.keys, 'home')
    using _another = lockForChange(site.keys, 'home')
    expect((await detach('--yes')).err).toContain('detach.busy')
  }
  using _ = lockForDetach(site.keys, 'home')
  expect((await run(['apply', 'home', '--yes'])).err).toContain('cluster.detaching')
})

test('hands the cluster over across an interruption and a skipped machine, and restarts nothing', async () => {
  const { recipient } = (await site.facts(spec)).gitops!
  const volume = {
    apiVersion: 'v1',
    kind: 'PersistentVolume',
    metadata: { name: 'old', annotations: { 'slipway.dev/retention': '{"days":7}' } },
    spec: { capacity: { storage: '1Gi' }, accessModes: ['ReadWriteOnce'], persistentVolumeReclaimPolicy: 'Retain' },
  }
  await site.world.hosts.host('cp-1').node!.cluster.kubectl(['apply', '-f', '-'], JSON.stringify(volume))
  // As on a VM that an earlier release prepared.
  disk('w-1').remove(CLOUD_INIT)
  const before = machineStates(site.world)

  const interrupt = new AbortController()
  const first = await run(['detach', 'home', '--ssh-key', '~/own', '--yes'], {
    interrupted: interrupt.signal,
    onOut: (text) => text.includes('released cp-1') && interrupt.abort(),
  })
  expect(first).toMatchObject({ status: 130 })
  expect(disk('w-1').text(MARKER)).toBeDefined()
  expect(await site.stepsLeft(spec)).toEqual([])
  expect((await detach('--yes', '--json', '--skip', 'w-2')).json).toMatchObject([
    { outcome: 'detached', machines: ['cp-1', 'w-1'], warnings: [expect.stringContaining('w-2 was skipped')] },
  ])
  const last = await detach('--yes')
  expect(last.out).toMatch(/first certificate expires on \d{4}-\d\d-\d\d[^]*Backups by Slipway have ended/)
  expect(last.out).not.toContain('still accepts')
  expect((await detach('--json')).json).toMatchObject([{ outcome: 'detached', machines: MACHINES, warnings: [] }])

  const output = join(home, 'slipway-home')
  expect(readdirSync(output).toSorted()).toEqual(['age.agekey', 'kubeconfig'])
  for (const name of readdirSync(output)) expect(statSync(join(output, name)).mode & 0o777).toBe(0o600)
  expect(await ageRecipient(readFileSync(join(output, 'age.agekey'), 'utf8').trim())).toBe(recipient)
  expect(readFileSync(join(output, 'kubeconfig'), 'utf8')).toContain('client-key-data')
  expect(first.out + last.out).not.toMatch(/AGE-SECRET-KEY|client-key-data/)

  const { publicKey } = await runnerKey()
  for (const name of MACHINES) {
    expect(disk(name).text(MARKER)).toBeUndefined()
    expect(disk(name).text(AUTHORIZED)).toContain(blobOf(own.publicKey))
    expect(disk(name).text(AUTHORIZED)).not.toContain(blobOf(publicKey))
    expect(disk(name).text(CLOUD_INIT)).toContain('ssh_deletekeys: false')
    const mutations = site.world.hosts.mutations(name).join('\n')
    expect(mutations).toContain('unmask apt-daily-upgrade.timer')
    expect(mutations).not.toMatch(/unmask swap|unhold/)
  }
  expect(vms()).toHaveLength(MACHINES.length)
  for (const { config, pending } of vms()) {
    expect(config['description']).toBeUndefined()
    expect(config['tags']).toBe('home')
    expect(decodeURIComponent(String({ ...config, ...pending }['sshkeys']))).toBe(
      `ssh-ed25519 ${blobOf(own.publicKey)}`,
    )
  }
  expect(machineStates(site.world)).toEqual(before)
  expect(await site.kubectl('get', 'nodes', '-o', 'json')).not.toContain('slipway.dev/owner')
  const kept = JSON.parse(await site.kubectl('get', 'pv', 'old', '-o', 'json')) as typeof volume
  expect(kept.spec.persistentVolumeReclaimPolicy).toBe('Retain')
  expect(JSON.stringify(kept.metadata.annotations ?? {})).not.toMatch(/(?<!\\)"slipway.dev\/retention"/)
  // The timers for volumes and backups go by this list.
  expect(clustersIn(site.keys, site.repo.id)).toEqual([])
  rmSync(output, { recursive: true })
})

test('later commands do nothing, and say why', async () => {
  const requests = site.proxmox.length
  for (const argv of [['plan'], ['status'], ['apply', 'home', '--yes']])
    expect(await run(argv)).toMatchObject({ status: 0, out: expect.stringContaining('home was detached on') })
  for (const argv of [
    'verify home',
    'backup now home',
    'volumes purge home old --yes',
    'adopt home --yes',
    'sync home',
  ]) {
    const { status, out, err } = await run(argv.split(' '))
    expect({ status, text: out + err }).toMatchObject({ status: 1, text: expect.stringContaining('was detached on') })
  }
  expect(site.proxmox).toHaveLength(requests)
})

test('the app neither changes nor destroys it, keeps its deploy key, and still reviews deletions', async () => {
  const registered = async () => (await site.forge.deployKeys(REPOSITORY)).map(({ key }) => key)
  const deployKeys = await registered()
  const before = { effects: site.effects(), machines: machineStates(site.world) }
  // This plan is made from facts that predate the detachment.
  const stale = await site.mergedPullRequest({ [FILE]: spec.replace('w-{1..2}', 'w-{1..3}') })
  site.startRunner()
  expect(await site.run(stale)).toContain('was detached on')
  await site.until('the app to learn of it', async () =>
    JSON.stringify(await site.admin('list-clusters')).includes('"detached":{') ? true : undefined,
  )

  const changed = await site.openPullRequest({
    [FILE]: `${spec}  components: { metrics-server: { insecureKubeletTls: true } }\n`,
  })
  expect(await site.plan(changed)).toMatch(/`home`: detached[^]*does not apply this spec[^]*was detached on/)
  expect((await site.forge.pull(REPOSITORY, changed.number)).headSha).toBe(changed.headSha)
  const destroy = await site.mergedPullRequest({ [FILE]: `${spec}  lifecycle: destroy\n` })
  expect(await site.run(destroy)).toMatch(/done[^]*was detached on/)
  await expect(site.admin('rotate-key', { cluster: 'home' })).rejects.toThrow('cluster.detached')

  await site.mergedPullRequest({
    [FILE]: spec,
    [`${APPS}/photos.yaml`]: CLAIM,
    [`${APPS}/kustomization.yaml`]: 'resources: [photos.yaml]\n',
  })
  const deletion = await site.openPullRequest({ [`${APPS}/kustomization.yaml`]: 'resources: []\n' })
  expect(await site.plan(deletion)).toContain('photos')
  const { headSha } = await site.forge.pull(REPOSITORY, deletion.number)
  expect((await site.forge.checks(REPOSITORY, headSha)).map(({ state }) => state)).not.toContain('success')

  await site.mergedPullRequest({ [FILE]: null })
  await site.until('the cluster to be orphaned', async () =>
    JSON.stringify(await site.admin('list-clusters')).includes('"orphaned":true') ? true : undefined,
  )
  expect(await registered()).toEqual(deployKeys)
  expect({ effects: site.effects(), machines: machineStates(site.world) }).toEqual(before)
})
