import { mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { localPath } from '../../lab/artifacts/local-path.ts'
import { postgresql } from '../../lab/components/postgresql.ts'
import { rclone } from '../../lab/components/rclone.ts'
import { openS3Server, type S3Server, seaweedfs } from '../../lab/components/seaweedfs.ts'
import type { Finding } from '../../src/core/health/finding.ts'
import { newAgeKey } from '../../src/secrets/age.ts'
import { starterPolicy, starterSops } from '../../templates/starters/repository.ts'
import { type NtfyServer, startNtfy } from '../support/ntfy-server.ts'
import { ARTIFACT_CACHE, missingForCi } from './artifact-cache.ts'
import { runLogged } from './checkout.ts'
import { type ComponentCluster, missingForComponents, openComponentCluster } from './component-cluster.ts'
import { FILE, REPOSITORY } from './environment.ts'
import { codeBlocks } from './guide.ts'
import { missingPrograms, skipWithout } from './prerequisites.ts'

const OPTIONS = {
  images: [postgresql, rclone],
  controllers: [
    { reference: `docker.io/rancher/local-path-provisioner:v${localPath.version}`, artifact: localPath, user: 'root' },
  ],
  charts: { 'cloudnative-pg': 'https://cloudnative-pg.github.io/charts' },
} as const
const missing = missingForComponents(OPTIONS) ?? missingForCi(seaweedfs) ?? missingPrograms('rclone')

const [BACK_UP = '', NEW_SECRET = '', DOWNLOAD = '', , RESTORE = ''] = codeBlocks('back-up-and-restore.md', 'sh')
const [DUMP_NOW = '', RECREATE = '', LIST = '', RESTORE_DUMP = ''] = codeBlocks('back-up-postgresql.md', 'sh')
const DUMP_NAME = /\d{8}T\d{6}Z-\d+\.dump/g
const TWO_HOURS_MS = 2 * 3_600_000
const ROW = 'written before the loss'

const serverOf = (dump: string): string => dump.slice(dump.indexOf('-'))

describe('backups in S3', skipWithout(missing), () => {
  let cluster: ComponentCluster
  let s3: S3Server
  let ntfy: NtfyServer
  let spec: string
  /** The dump that has the row. */
  let dump: string

  beforeAll(async () => {
    ntfy = await startNtfy()
    cluster = await openComponentCluster({ ...OPTIONS, appSettings: { SLIPWAY_NOTIFY_NTFY_URL: ntfy.topicUrl } })
    s3 = await openS3Server(ARTIFACT_CACHE, cluster.site.network.gateway, ['home-etcd', 'dumps'])
  })
  afterEach(async ({ task }) => {
    if (task.result?.state === 'fail') await cluster.explainFailure()
  })
  afterAll(async () => {
    await s3?.[Symbol.asyncDispose]()
    await cluster?.[Symbol.asyncDispose]()
    ntfy?.[Symbol.dispose]()
  })

  const run = (commands: string): Promise<string> => runLogged(cluster.checkout, commands)
  /** Runs statements as the application's role. */
  const sql = (statements: string): Promise<string> =>
    cluster.kubectl(
      ...'exec -n postgresql postgresql-1 -c postgres -- psql -qtA -d app -c'.split(' '),
      `SET ROLE app; ${statements}`,
    )
  const databaseIsReady = async (): Promise<void> => {
    await cluster.until('the database', () => sql('SELECT 1'), 240)
    await cluster.kubectl('wait', '-n', 'postgresql', 'pod/postgresql-1', '--for=condition=Ready', '--timeout=60s')
    await cluster.until('the CronJob', () => cluster.kubectl('get', '-n', 'postgresql', 'cronjob', 'postgresql-dump'))
    expect(await run('slipway status home --pods')).toMatch(/postgresql-1 .*1\/1/)
  }
  const restoreRow = async (): Promise<void> => {
    expect(await sql(`SELECT to_regclass('notes')`)).toBe('')
    expect(await run(LIST)).toContain(dump)
    await run(RESTORE_DUMP.replace(DUMP_NAME, dump))
    expect(await sql('SELECT body FROM notes')).toBe(ROW)
  }

  test('pull requests add a database, both kinds of backup and their keys', async () => {
    const { site, checkout } = cluster
    const recovery = await newAgeKey()
    checkout.put('../recovery.agekey', `${recovery.identity}\n`)
    mkdirSync(join(checkout.folder, '../.config/rclone'), { recursive: true })
    const { endpoint, readWrite, writeOnly } = s3
    checkout.put(
      '../.config/rclone/rclone.conf',
      `[s3]\ntype = s3\nprovider = SeaweedFS\nendpoint = ${endpoint}\naccess_key_id = ${readWrite.accessKey}\nsecret_access_key = ${readWrite.secretKey}\n`,
    )
    await site.runner.stop()
    site.allow({ buckets: [`${endpoint}/home-etcd`], destroys: 1 })
    await site.startRunner()
    const settings = readFileSync(join(site.folder, 'runner.yaml'), 'utf8')
    checkout.put('runner.yaml', settings.replace(/^state: .*$/m, `state: ${join(site.folder, 'state')}`))

    const sections = `  components:
    local-path: { default: true }
    postgresql: { storage: { size: 1Gi } }
  backup:
    etcd:
      recipients: [${recovery.recipient}]
      s3: { endpoint: '${endpoint}', bucket: home-etcd, secret: etcd-s3 }
    postgresql:
      schedule: '* * * * *'
      s3: { endpoint: '${endpoint}', bucket: dumps, secret: dumps-s3 }
`
    spec = cluster.spec(0, sections).replace('engine: flux', 'engine: flux, secrets: { sops: true, separate: true }')
    await cluster.apply(spec, {
      '.sops.yaml': starterSops('home', [recovery.recipient]),
      'slipway.policy.yaml': starterPolicy().replace('coolingOff: 10m', 'coolingOff: 0s'),
    })

    const dumpsKey = { AWS_ACCESS_KEY_ID: readWrite.accessKey, AWS_SECRET_ACCESS_KEY: readWrite.secretKey }
    const etcdKey = { 'etcd-s3-access-key': writeOnly.accessKey, 'etcd-s3-secret-key': writeOnly.secretKey }
    checkout.put('../keys.json', JSON.stringify({ ...dumpsKey, ...etcdKey }))
    await run(`git switch --quiet --create keys
slipway secrets new home < ../keys.json
${NEW_SECRET.trim()} < ../keys.json
git add --all && git commit --quiet --message keys && git push --quiet origin keys && git switch --quiet main`)
    const pull = await checkout.openPullRequest('keys')
    expect(await site.plan(pull)).toContain('added Secret `kube-system/etcd-s3`')
    await site.forge.merge(REPOSITORY, pull.number, 'ada')
    await checkout.run('git pull --quiet --ff-only')
    await cluster.until('the keys', () => cluster.kubectl('get', 'secret', '-n', 'kube-system', 'etcd-s3'))
    await databaseIsReady()
    await sql(`CREATE TABLE notes (body text); INSERT INTO notes VALUES ('${ROW}')`)
  })

  test('a scheduled dump is encrypted, uploaded and shown in `status`', async () => {
    const status = await cluster.until('a scheduled dump', async () => {
      const time = await cluster.kubectl('get', 'cronjobs', '-A', '-o=jsonpath={..lastSuccessfulTime}')
      expect(time).not.toBe('')
      return run('slipway status home')
    })
    expect(status).toMatch(/^ {2}postgresql: latest dump .* UTC$/m)
    await run('rclone copy s3:dumps/home.dumps/postgresql ../dumps')
    const directory = join(cluster.checkout.folder, '../dumps')
    const [scheduled = ''] = readdirSync(directory)
    expect(scheduled).toMatch(/\.dump\.bin$/)
    const stored = readFileSync(join(directory, scheduled), 'latin1')
    expect(stored).toMatch(/^RCLONE/)
    expect(stored).not.toContain('PGDMP')

    // The scheduled one may have started before the row was written.
    dump = (await run(DUMP_NOW)).match(DUMP_NAME)![0]
  })

  test('the datastore is restored from the bucket after the runner has lost its backups', async () => {
    const { site, checkout } = cluster
    await cluster.kubectl('create', 'configmap', 'before')
    expect(await run(BACK_UP)).toContain(`all are in ${s3.endpoint}/home-etcd`)
    await cluster.kubectl('create', 'configmap', 'after')
    await site.runner.stop()
    const listed = JSON.parse(await checkout.run('slipway backup list home --json 2> /dev/null'))
    // The first one was taken before the cluster had the bucket's key, so it was uploaded last.
    expect(listed.clusters[0].backups.length).toBeGreaterThan(1)
    rmSync(listed.clusters[0].folder, { recursive: true })

    await run(DOWNLOAD)
    await run(RESTORE.replace('--yes', '--yes --over home'))
    await site.startRunner()
    const kept = await cluster.until('the API', () =>
      cluster.kubectl('get', 'configmap', 'before', 'after', '-o=name', '--ignore-not-found'),
    )
    expect(kept).toBe('configmap/before')
    await cluster.until('the database', async () => expect(await sql('SELECT body FROM notes')).toBe(ROW))
  })

  test('a destroyed cluster is rebuilt from Git and the bucket, with the row', async () => {
    const { site } = cluster
    const pull = await cluster.merge({ [FILE]: spec.replace('spec:\n', 'spec:\n  lifecycle: destroy\n') })
    await site.run(pull, (body) => body.includes('waiting'))
    for (const person of ['ada', 'grace'])
      await site.forge.comment(REPOSITORY, pull.number, person, '/slipway destroy home')
    expect(await site.run(pull)).toContain('### `home`: done')
    expect(site.proxmox.control.vms()).toEqual([])

    await cluster.apply(spec)
    await databaseIsReady()
    await restoreRow()
  })

  test('`slipway verify` passes', async () => {
    const report = await run('slipway verify home --json 2> /dev/null')
    const { findings } = JSON.parse(report) as { findings: Finding[] }
    expect(findings.filter(({ state }) => state === 'problem')).toEqual([])
    expect(findings).toContainEqual(expect.objectContaining({ about: 'PostgreSQL', state: 'fine' }))
  })

  test('a database that has lost its volume is created again and restored', async () => {
    const path = await cluster.kubectl(
      'get',
      'pv',
      '-o=jsonpath={.items[?(@.spec.claimRef.name=="postgresql-1")].spec.local.path}',
    )
    expect(path).toMatch(/^\/\S+_postgresql-1$/)
    await cluster.site.on(spec, 'cp-1', `mv '${path}' '${path}.lost'`)
    await cluster.kubectl('delete', 'pod', '-n', 'postgresql', 'postgresql-1', '--grace-period=1')

    await run(`export KUBECONFIG=${join(cluster.site.folder, 'admin.conf')}\n${RECREATE}`)
    await databaseIsReady()
    await restoreRow()
    const [next = ''] = (await run(DUMP_NOW)).match(DUMP_NAME)!
    expect(serverOf(next)).not.toBe(serverOf(dump))
  })

  test('an overdue dump is shown and notified, until one is taken', async () => {
    const { site } = cluster
    const alerts = async () => (await ntfy.messages()).filter(({ title }) => String(title).includes('dump'))
    expect(await alerts()).toEqual([])

    // Instead of waiting, move the last success back. Flux keeps what this field manager sets.
    const patch = (change: object, option: string): Promise<string> =>
      cluster.kubectl(
        ...'patch cronjob -n postgresql postgresql-dump --type=merge -p'.split(' '),
        JSON.stringify(change),
        option,
      )
    await patch({ spec: { suspend: true } }, '--field-manager=flux-client-side-apply')
    await cluster.kubectl('delete', 'jobs', '-n', 'postgresql', '--all', '--cascade=foreground')
    const lastSuccessfulTime = new Date(Date.now() - TWO_HOURS_MS).toISOString()
    await patch({ status: { lastSuccessfulTime } }, '--subresource=status')
    expect(await run('slipway status home')).toMatch(/^! postgresql: latest dump .* UTC, overdue$/m)

    // Any merged pull request can request new facts, which the app otherwise gets at its next inspection.
    await site.forge.comment(REPOSITORY, 1, 'ada', '/slipway plan home')
    await cluster.until('the notification', async () =>
      expect(await alerts()).toMatchObject([
        { tags: ['backup.overdue'], message: expect.stringContaining('slipway dumps now home') },
      ]),
    )

    await run(DUMP_NOW)
    await cluster.until('the new dump', async () =>
      expect(await run('slipway status home')).toMatch(/^ {2}postgresql: latest dump .* UTC$/m),
    )
  })
})
