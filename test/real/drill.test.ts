import { mkdirSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { localPath } from '../../lab/artifacts/local-path.ts'
import { postgresql } from '../../lab/components/postgresql.ts'
import { rclone } from '../../lab/components/rclone.ts'
import { openS3Server, type S3Server, seaweedfs } from '../../lab/components/seaweedfs.ts'
import { newAgeKey } from '../../src/secrets/age.ts'
import { starterSops } from '../../templates/starters/repository.ts'
import { type NtfyServer, startNtfy } from '../support/ntfy-server.ts'
import { ARTIFACT_CACHE, missingForCi } from './artifact-cache.ts'
import { runLogged } from './checkout.ts'
import { type ComponentCluster, missingForComponents, openComponentCluster } from './component-cluster.ts'
import { REPOSITORY } from './environment.ts'
import { missingPrograms, skipWithout } from './prerequisites.ts'

const OPTIONS = {
  images: [postgresql, rclone],
  controllers: [
    { reference: `docker.io/rancher/local-path-provisioner:v${localPath.version}`, artifact: localPath, user: 'root' },
  ],
  charts: { 'cloudnative-pg': 'https://cloudnative-pg.github.io/charts' },
} as const
const missing = missingForComponents(OPTIONS) ?? missingForCi(seaweedfs) ?? missingPrograms('rclone')

const DUMPS = 's3:dumps/home.dumps/postgresql'
/** rclone's header and two whole blocks. It decrypts such a file, so only the restore finds that the rest is missing. */
const TRUNCATED_BYTES = 32 + 2 * (65_536 + 16)

describe('the restore drill', skipWithout(missing), () => {
  let cluster: ComponentCluster
  let s3: S3Server
  let ntfy: NtfyServer
  let dump: string

  beforeAll(async () => {
    ntfy = await startNtfy()
    cluster = await openComponentCluster({ ...OPTIONS, appSettings: { SLIPWAY_NOTIFY_NTFY_URL: ntfy.topicUrl } })
    s3 = await openS3Server(ARTIFACT_CACHE, cluster.site.network.gateway, ['dumps'])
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
  const kubectl = (command: string, ...more: readonly string[]): Promise<string> =>
    cluster.kubectl('-n', 'postgresql', ...command.split(' '), ...more)
  const sql = (statements: string): Promise<string> =>
    kubectl('exec postgresql-1 -c postgres -- psql -qtA -d app -c', `SET ROLE app; ${statements}`)
  const statusShows = (line: RegExp): Promise<void> =>
    cluster.until(String(line), async () => expect(await run('slipway status home')).toMatch(line), 60)
  const alerts = async () => (await ntfy.messages()).filter(({ title }) => String(title).includes('drill'))

  test('pull requests add a database, its dumps and their keys', async () => {
    const { site, checkout } = cluster
    const { endpoint, readWrite } = s3
    mkdirSync(join(checkout.folder, '../.config/rclone'), { recursive: true })
    checkout.put(
      '../.config/rclone/rclone.conf',
      `[s3]\ntype = s3\nprovider = SeaweedFS\nendpoint = ${endpoint}\naccess_key_id = ${readWrite.accessKey}\nsecret_access_key = ${readWrite.secretKey}\nno_check_bucket = true\n`,
    )
    // Neither schedule comes due during the story.
    const sections = `  components:
    local-path: { default: true }
    postgresql: { storage: { size: 1Gi } }
  backup:
    postgresql:
      schedule: '0 0 29 2 *'
      drill: { schedule: '0 5 29 2 *' }
      s3: { endpoint: '${endpoint}', bucket: dumps, secret: dumps-s3 }
`
    const spec = cluster
      .spec(0, sections)
      .replace('engine: flux', 'engine: flux, secrets: { sops: true, separate: true }')
    await cluster.apply(spec, { '.sops.yaml': starterSops('home', [(await newAgeKey()).recipient]) })

    const key = { AWS_ACCESS_KEY_ID: readWrite.accessKey, AWS_SECRET_ACCESS_KEY: readWrite.secretKey }
    checkout.put('../keys.json', JSON.stringify(key))
    await run(`git switch --quiet --create keys
slipway secrets new home < ../keys.json
git add --all && git commit --quiet --message keys && git push --quiet origin keys && git switch --quiet main`)
    const pull = await checkout.openPullRequest('keys')
    await site.plan(pull)
    await site.forge.merge(REPOSITORY, pull.number, 'ada')
    await checkout.run('git pull --quiet --ff-only')
    await cluster.until('the database', () => sql('SELECT 1'), 360)
    await kubectl('wait pod/postgresql-1 --for=condition=Ready --timeout=100s')
    await cluster.until('the drill', () =>
      kubectl('get cronjob/postgresql-drill secret/dumps-s3 secret/postgresql-dump'),
    )
    await sql('CREATE TABLE notes AS SELECT md5(n::text) FROM generate_series(1, 20000) n')
    expect(await run('slipway status home')).toMatch(/^ {2}postgresql: no restore drill yet$/m)
  })

  test('a drill passes', async () => {
    dump = /\d{8}T\d{6}Z-\d+\.dump/.exec(await run('slipway dumps now home'))![0]
    expect(await run('slipway dumps drill home')).toContain(`the drill restored 1 table from ${dump}`)
    await statusShows(/^ {2}postgresql: restore drill passed .* UTC$/m)
    expect(await alerts()).toEqual([])
  })

  test('a scheduled drill fails on a truncated dump, which is shown and notified', async () => {
    await run(`rclone copyto ${DUMPS}/${dump}.bin ../dump`)
    truncateSync(join(cluster.checkout.folder, '../dump'), TRUNCATED_BYTES)
    await run(`rclone copyto ../dump ${DUMPS}/${dump}.bin`)

    // Instead of waiting, let the CronJob start one Job now. Flux keeps what this field manager sets.
    const patch = (spec: object): Promise<string> =>
      kubectl(
        'patch cronjob postgresql-drill --type=merge --field-manager=flux-client-side-apply -p',
        JSON.stringify({ spec }),
      )
    await cluster.until('a scheduled drill', async () => {
      await patch({ schedule: '* * * * *' })
      expect(await kubectl('get cronjob postgresql-drill -o=jsonpath={.status.lastScheduleTime}')).not.toBe('')
    })
    await patch({ suspend: true })
    await cluster.until('its failure', async () =>
      expect(await kubectl('get jobs -o=jsonpath={.items[*].status.conditions[*].type}')).toMatch(/\bFailed\b/),
    )
    await statusShows(/^! postgresql: restore drill failed .* UTC: the newest dump could not be restored$/m)

    // Any merged pull request can request new facts, which the app otherwise gets at its next inspection.
    await cluster.site.forge.comment(REPOSITORY, 1, 'ada', '/slipway plan home')
    await cluster.until('the notification', async () =>
      expect(await alerts()).toMatchObject([
        { tags: ['backup.drill-failed'], message: expect.stringContaining('slipway dumps drill home') },
      ]),
    )
    await expect(run('slipway dumps drill home')).rejects.toThrow('end of file')
    expect(await sql('SELECT count(*) FROM notes')).toBe('20000')
  })

  test('it passes again after a new dump', async () => {
    expect(await run('slipway dumps now home && slipway dumps drill home')).toContain('restored 1 table')
    await statusShows(/^ {2}postgresql: restore drill passed .* UTC$/m)
  })
})
