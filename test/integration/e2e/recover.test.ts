import { copyFileSync, cpSync, existsSync, globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { parse, stringify } from 'yaml'
import { archiveEntries, fileDigests, openBackup } from '../../../runner/backup/archive.ts'
import { tarStream } from '../../../runner/backup/tar.ts'
import { fileBackups, fileStream } from '../../../runner/state/backup-directory.ts'
import { fileKeystore } from '../../../runner/state/keystore.ts'
import { lockWriter } from '../../../runner/state/writer-lock.ts'
import { createCa } from '../../../sim/kube/pki.ts'
import { type ClusterDocument, type JobDocument, keys } from '../../../src/app/state/documents.ts'
import { encryptStream, newAgeKey } from '../../../src/secrets/age.ts'
import { newSshKey } from '../../../src/secrets/ssh-key.ts'
import { e2eEnvironment, type E2eEnvironment, FILE, REPOSITORY } from '../../e2e/environment.ts'
import { type ConsoleOptions, slipway, temporaryRepository } from '../../unit/cli/console.ts'
import { selectCases } from '../../support/breadth.ts'

const recovery = await newAgeKey()
const WORKERS = / {4}- name: w-\{1\.\.2\}[\s\S]*?disk: 60GiB\n/
/** As if the lost machine's clock had been years ahead. */
const FENCE = 4_000_000_000

const SITES = [
  ['github', 'argocd'],
  ['gitlab', 'fleet'],
] as const

// The tests are the consecutive stages of one recovery.
describe.each(selectCases(SITES, 1))('recovering the runner of a separate app on %s with %s', (forge, engine) => {
  let site: E2eEnvironment
  let clone: ReturnType<typeof temporaryRepository>
  let lostKeys: Record<string, string | undefined>
  let pull: number
  const spec = (workers: number): string =>
    `${site.spec.replace(WORKERS, (block) => (workers === 0 ? '' : block.replace('1..2', `1..${workers}`)))}  backup: { etcd: { recipients: [${recovery.recipient}] } }\n`
  const path = (name: string): string => join(clone.folder, name)
  const home = (): string => `clusters/${site.repo.id}/home`
  const recovered = (name: string): string | undefined =>
    existsSync(path(`state/${name}`)) ? readFileSync(path(`state/${name}`), 'utf8') : undefined
  const cli = (argv: readonly string[], options: ConsoleOptions = {}) =>
    slipway(clone.folder, [...argv, '--known-hosts', 'known_hosts'], {
      environment: { SLIPWAY_ADMIN_TOKEN: site.adminToken },
      input: recovery.identity,
      ...options,
    })
  const recover = (from = 'backup.tar.age', ...more: readonly string[]) =>
    cli(['recover', '--from', from, '--identity', '-', '--name', 'closet', '--yes', '--json', ...more])
  const cluster = async () =>
    (await site.serving.app.store.get<ClusterDocument>(keys.cluster(site.repo, 'home')))!.value
  const job = async () => (await site.serving.app.store.get<JobDocument>(keys.job((await cluster()).job!)))!.value.job

  /** Writes a copy of the backup in which some keystore files differ. */
  async function backupWith(name: string, files: Readonly<Record<string, string>>): Promise<string> {
    await openBackup(fileStream(path('backup.tar.age')), [recovery.identity], async (contents, snapshot) => {
      const keystore = new Map(contents.keystore)
      for (const [file, text] of Object.entries(files)) keystore.set(file, Buffer.from(text))
      const manifest = { ...contents.manifest, files: fileDigests({ ...contents, keystore }) }
      const archive = tarStream(archiveEntries({ ...contents, keystore, manifest }, snapshot))
      writeFileSync(path(name), await buffer(await encryptStream(archive, [recovery.recipient])))
    })
    return name
  }

  beforeAll(async () => {
    site = await e2eEnvironment({ forge, engine, sops: true })
    clone = temporaryRepository(await site.forge.sshUrl(REPOSITORY))
    const runner = site.startRunner()
    await site.run(await site.mergedPullRequest({ [FILE]: spec(0) }))
    const backups = fileBackups(site.keys, site.repo.id, 'home')
    copyFileSync(backups.path(await site.until('a backup', () => backups.list()[0])), path('backup.tar.age'))
    await site.admin('rotate-key', { cluster: 'home' })
    await site.until('the rotation', () => site.logs.find((line) => line.includes('home: forgotten')))
    await runner.stop()

    // An approved job that the lost runner never claimed.
    await site.forge.commit(REPOSITORY, { branch: 'main', author: 'ada', files: { [FILE]: spec(1) } })
    await site.until('the push to be planned', async () => (await job()).state === 'waiting' || undefined)
    pull = 1
    await site.forge.comment(REPOSITORY, pull, 'ada', '/slipway apply')
    await site.until('the approval', async () => (await job()).state === 'queued' || undefined)

    site.world.hosts.writeFile('cp-1', '/var/lib/slipway/fence', `${FENCE}\n`)
    const names = ['site/key', ...['deploy-key', 'age-key', 'host-keys/cp-1'].map((name) => `${home()}/${name}`)]
    lostKeys = Object.fromEntries(names.map((name) => [name, site.keys.read(name)]))
    for (const name of ['runner.yaml', 'proxmox-token']) cpSync(join(site.folder, name), path(name))
    writeFileSync(path('known_hosts'), site.forge.knownHosts)
    mkdirSync(dirname(path(FILE)), { recursive: true })
    writeFileSync(path(FILE), spec(1))
  })
  afterAll(async () => {
    clone?.[Symbol.dispose]()
    await site?.[Symbol.asyncDispose]()
  })

  test('doctor and the plan report the refused login, and do not call the cluster new', async () => {
    const doctor = await cli(['doctor', '--json'])
    expect(doctor.json[0]?.['findings']).toContainEqual(
      expect.objectContaining({
        about: 'home login',
        state: 'problem',
        remedy: expect.stringContaining('recover home'),
      }),
    )
    const plan = await cli(['plan', 'home'])
    expect(plan.status).toBe(1)
    expect(plan.out + plan.err).toContain('plan.login-refused')
    expect(plan.out + plan.err).not.toContain('new cluster')
  })

  test('a restore that finds the cluster running leaves none of the outdated keys behind', async () => {
    rmSync(path('state'), { recursive: true })
    const ran = await cli(['backup', 'restore', 'home', '--from', 'backup.tar.age', '--identity', '-', '--json'])
    expect(ran.json).toMatchObject([{ problems: [{ code: 'restore.occupied' }] }])
    expect(globSync(path('state/clusters/*/home/{deploy-key,age-key,kubeconfig}'))).toEqual([])
  })

  test('a recovery that fails or is declined stores no key and revokes no runner', async () => {
    const problem = async (...argv: Parameters<typeof recover>) => (await recover(...argv)).json[0]?.['problems']
    expect(await problem('missing.tar.age')).toMatchObject([{ code: 'cli.argument' }])
    expect(await problem('runner.yaml')).toMatchObject([{ what: expect.stringContaining('is not a backup') }])
    writeFileSync(path('wrong.agekey'), (await newAgeKey()).identity)
    expect(await problem('backup.tar.age', '--identity', 'wrong.agekey')).toMatchObject([
      { code: 'backup.identity', remedy: expect.stringContaining('recovery key') },
    ])
    expect(await problem('backup.tar.age', '--revoke', 'attic')).toMatchObject([{ code: 'runner.unknown' }])
    const otherKey = await backupWith('other-key.tar.age', { 'site/key': (await newSshKey('other')).privateKey })
    expect(await problem(otherKey)).toMatchObject([{ code: 'recover.login-refused' }])
    const ca = btoa((await createCa('kubernetes', Date.now())).pem)
    const kubeconfig = site.keys.read(`${home()}/kubeconfig`)!.replace(/(?<=certificate-authority-data: ).*/, ca)
    const earlier = await backupWith('earlier.tar.age', { [`${home()}/kubeconfig`]: kubeconfig })
    expect(await problem(earlier)).toMatchObject([{ code: 'recover.other-cluster' }])
    const declined = await cli(['recover', '--from', 'backup.tar.age', '--identity', '-'], { answers: ['n'] })
    expect(declined).toMatchObject({ status: 1, out: expect.stringContaining('revoke runner closet') })
    expect(declined.out).toContain('w-1 has not joined')

    expect(globSync(path('state/{recovery,identity.json,clusters/*/home/{*-key,kubeconfig}}'))).toEqual([])
    expect(await site.admin('list-runners')).toEqual({
      runners: [expect.not.objectContaining({ revoked: expect.anything() })],
    })
    expect((await job()).state).toBe('queued')
  })

  test("takes the cluster's keys over the backup's, also after an interruption, and drops the approval", async () => {
    const mutations = [...site.world.hosts.mutations('cp-1')]
    const deployKeys = async () => (await site.forge.deployKeys(REPOSITORY)).map(({ key }) => key)
    const before = await deployKeys()
    const outdated = await backupWith('outdated.tar.age', {
      [`${home()}/age-key`]: (await newAgeKey()).identity,
      [`${home()}/host-keys/cp-1`]: (await newSshKey('')).publicKey,
    })
    // The invalid name ends the run between the revocation and the enrollment.
    expect((await recover(outdated, '--name', 'Not valid')).json).toMatchObject([
      { problems: [{ code: 'runner.name' }] },
    ])
    expect(await site.admin('list-runners')).toMatchObject({ runners: [{ revoked: expect.any(String) }] })
    for (const _ of ['resumed', 'repeated'])
      expect((await recover(outdated)).json).toMatchObject([
        {
          outcome: 'recovered',
          revoked: [],
          staleDeployKeys: [{ title: 'slipway runner closet' }],
          pendingSteps: expect.arrayContaining(['join-node/w-1']),
        },
      ])

    expect(Object.fromEntries(Object.keys(lostKeys).map((name) => [name, recovered(name)]))).toEqual(lostKeys)
    expect(site.world.hosts.mutations('cp-1')).toEqual(mutations)
    expect((await deployKeys()).slice(0, -1)).toEqual(before)
    expect((await cluster()).wanted?.approval).toBeUndefined()
    expect(recovered(`${home()}/retention-start`)).toBeDefined()
  })

  test('the new runner applies the pending change only after a new approval, above the fence on the host', async () => {
    const stop = new AbortController()
    const running = cli(['runner', 'start'], { interrupted: stop.signal })
    try {
      const held = await site.until('new facts', async () => {
        const now = await job()
        return now.state === 'waiting' && now.why.code === 'plan.looking' ? undefined : now
      })
      expect(held).toMatchObject({ state: 'waiting', why: { code: 'plan.looked' } })
      // Forges report a comment's time in whole seconds.
      const second = Math.floor(Date.now() / 1_000)
      await site.until('the next second', () => Date.now() >= (second + 1) * 1_000 || undefined)
      await site.forge.comment(REPOSITORY, pull, 'ada', '/slipway apply')
      const ended = await site.until('the run', async () =>
        ['succeeded', 'stopped'].includes((await job()).state) ? job() : undefined,
      )
      expect(ended).toMatchObject({ state: 'succeeded' })
      expect(Number(site.world.hosts.readFile('w-1', '/var/lib/slipway/fence'))).toBeGreaterThan(FENCE)
    } finally {
      stop.abort()
      await running
    }
  })

  test('drops a deploy key that the repository no longer accepts, and writes a missing runner.yaml', async () => {
    await site.admin('revoke-key', {
      cluster: 'home',
      confirm: ((await site.admin('revoke-key', { cluster: 'home' })) as { code: string }).code,
    })
    for (const name of ['state', 'runner.yaml']) rmSync(path(name), { recursive: true })
    const { proxmox, lan } = site.world
    const connection = `--admin-url http://127.0.0.1:${site.serving.address.port} --proxy ${lan.socksUrl} --proxmox-url ${proxmox.url} --fingerprint ${proxmox.fingerprint} --proxmox-token-file proxmox-token`
    expect((await recover('backup.tar.age', ...connection.split(' '))).json).toMatchObject([
      {
        revoked: ['closet'],
        machines: [{ state: 'reached' }, { state: 'reached', newHostKey: expect.stringMatching(/^SHA256:/) }],
        pendingSteps: expect.arrayContaining(['register-deploy-key/home']),
      },
    ])
    expect(readFileSync(path(`.slipway/${home()}/deploy-key`), 'utf8')).not.toBe(lostKeys[`${home()}/deploy-key`])
    expect(globSync(path('.slipway/{up.env,app}'))).toEqual([])
    // The lost runner may not have been allowed to purge volumes.
    expect(readFileSync(path('runner.yaml'), 'utf8')).not.toContain('purgeVolumesAfter')
  })

  test('without a backup, authorizing the new key on the machines is enough', async () => {
    rmSync(path('state'), { recursive: true, force: true })
    cpSync(join(site.folder, 'runner.yaml'), path('runner.yaml'))
    const key = /ssh-ed25519 \S+/.exec((await cli(['doctor'])).out)![0]
    for (const name of ['cp-1', 'w-1'])
      await site.world.hosts.runAsRoot(
        name,
        `for file in /home/*/.ssh/authorized_keys; do echo '${key}' >> "$file"; done`,
      )
    const { status, out } = await cli(['plan', 'home'])
    expect({ status, out }).toMatchObject({ out: expect.stringContaining('cluster-level changes only') })
    expect(recovered('clusters/local/home/age-key')).toBe(lostKeys[`${home()}/age-key`])
  })

  test('without an app, the keys are stored for slipway apply, whose next fence exceeds that of the hosts', async () => {
    rmSync(path('state'), { recursive: true })
    const { app: _app, repositories: _repositories, ...local } = parse(readFileSync(path('runner.yaml'), 'utf8'))
    writeFileSync(path('runner.yaml'), stringify(local))
    expect((await recover()).json).toMatchObject([{ outcome: 'recovered', revoked: [], staleDeployKeys: null }])
    expect(recovered('clusters/local/home/age-key')).toBe(lostKeys[`${home()}/age-key`])
    using lock = lockWriter(fileKeystore(path('state')), 'home', Date.now())
    expect(lock.fence).toBeGreaterThan(FENCE)
  })
})
