import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { MIRROR_ADDRESS } from '../../sim/lan-world/lan-world.ts'
import { TASKS } from '../../src/app/background/registry.ts'
import { validatedStore } from '../../src/app/state/validated-store.ts'
import type { Job } from '../../src/core/model/job.ts'
import { type Plan, PLANNER } from '../../src/core/model/plan.ts'
import { newAgeKey } from '../../src/secrets/age.ts'
import { sqliteStore } from '../../src/store/sqlite.ts'
import { machineStates } from '../e2e/impact.ts'
import { selectCases } from '../support/breadth.ts'
import { CURRENT, type SlipwayProcess, unpackRelease } from './release.ts'
import { REPOSITORY, type UpgradeSite, upgradeSite } from './upgrade-site.ts'

/**
 * The releases that wrote format versions 1 to 4. The oldest logs the app's note at every poll, the others once. The
 * sample is the first two rows: the oldest release and the newest.
 */
const UPGRADES = [
  { commit: '66f5c2e', planner: 1, notes: 2, distribution: 'kubeadm' },
  { commit: 'b2695ca4', planner: 4, notes: 1, distribution: 'kubeadm' },
  { commit: '66f5c2e', planner: 1, notes: 2, distribution: 'k3s' },
  { commit: 'e9648db2', planner: 2, notes: 1, distribution: 'kubeadm' },
  { commit: '992d0d0c', planner: 3, notes: 1, distribution: 'kubeadm' },
]

/** States in which a job makes no more progress by itself. */
const ENDED = ['succeeded', 'stopped', 'waiting']
const KNOWN_HOSTS = ['--known-hosts', 'known_hosts']
const recovery = await newAgeKey()

const machine = (name: string, role: string, index: number): string =>
  `    - { name: ${name}, role: ${role}, provider: pve, node: pve1, id: ${400 + index}, address: 10.4.0.${10 + index}/24, cores: 2, memory: 4GiB, disk: 40GiB }`

const clusterSpec = (distribution: string, workers: readonly string[]): string => `apiVersion: slipway.dev/v1alpha1
kind: Cluster
metadata: { name: home }
spec:
  kubernetes: { distribution: ${distribution}, version: 1.36${distribution === 'kubeadm' ? ', firewall: managed' : ''} }
  network: { pods: 10.244.0.0/16, services: 10.96.0.0/16, cni: { kind: flannel } }
  providers:
    pve: { kind: proxmox, connection: lab, image: debian-13, storage: local-lvm, bridge: vmbr0, gateway: 10.4.0.1 }
  machines:
${[machine('cp-1', 'control-plane', 1), ...workers.map((name, index) => machine(name, 'worker', index + 2))].join('\n')}
  gitops: { engine: flux, secrets: { sops: true } }
  backup: { etcd: { recipients: [${recovery.recipient}] } }
  mirrors:
    binaries: { 'https://github.com': 'http://${MIRROR_ADDRESS}/github.com' }
    manifests: { 'https://github.com': 'http://${MIRROR_ADDRESS}/github.com' }
`

// The tests of one group are the consecutive stages of one upgrade.
describe.each(selectCases(UPGRADES, 2))(
  'upgrading from $commit with a $distribution cluster',
  ({ commit, planner, notes, distribution }) => {
    const OLD = unpackRelease(commit)
    const built = clusterSpec(distribution, ['w-1'])
    const grown = clusterSpec(distribution, ['w-1', 'w-2'])
    let site: UpgradeSite
    let app: SlipwayProcess
    let backup: string
    let queuedPullRequest: number
    let lives: ReturnType<typeof machineStates>

    const jobIn = (pull: number, states: readonly string[]): Promise<Job> =>
      site.waitFor(`the job of #${pull} to be ${states.join(' or ')}`, () => {
        const job = readJob(site, pull)
        return job !== undefined && states.includes(job.state) && job
      })
    const setPhoto = (value: string): Promise<string> =>
      site.kubectl(
        ['apply', '-f', '-'],
        JSON.stringify({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'photos' }, data: { value } }),
      )

    beforeAll(async () => {
      site = await upgradeSite()
      app = await site.startApp(OLD)
      const { token } = await site.run<{ token: string }>(OLD, ['token', 'create', '--repo', REPOSITORY])
      site.write('token', token)
      await site.run(OLD, ['runner', 'enroll', '--name', 'closet', '--token-file', 'token'])
      const runner = site.start(OLD, 'runner', 'start')
      const first = await jobIn(await site.merge(built), ENDED)
      if (first.state !== 'succeeded') throw new Error(`The old release built no cluster: ${JSON.stringify(first)}`)
      await runner.stop()

      site.checkOut(built)
      await setPhoto('before the backup')
      backup = (await site.run<{ file: string }>(OLD, ['backup', 'now', 'home', ...KNOWN_HOSTS])).file
      await setPhoto('after the backup')

      queuedPullRequest = await site.merge(grown)
      await jobIn(queuedPullRequest, ['queued'])
      lives = machineStates(site.world)
    })
    afterAll(() => site?.close())

    // With the same planner version, either runner could take the queued job.
    const otherPlanner = planner === PLANNER ? [] : [planner]

    test.each(otherPlanner)('a new runner takes no job from the old app and says to upgrade the app', async () => {
      // A copy, so that the old runner finds its state as it left it.
      cpSync(join(site.folder, 'state'), join(site.folder, 'state-copy'), { recursive: true })
      site.write('copy.yaml', site.runnerYaml('state-copy'))
      const runner = site.start(CURRENT, '--config', 'copy.yaml', 'runner', 'start')
      await site.waitFor('the advice', () => runner.output().includes('upgrade the app'))
      await runner.stop()
      expect(readJob(site, queuedPullRequest)).toMatchObject({ state: 'queued', order: { planner } })
    })

    test('the new app reads every document and plans the queued job again', async () => {
      await app.stop()
      const sqlite = sqliteStore(join(site.folder, 'app.sqlite'))
      const errors: string[] = []
      const store = validatedStore(sqlite, { error: (message) => void errors.push(message) })
      // The task queue reads its own documents, with its own schemas.
      const stored = (await sqlite.list('')).filter(({ key }) => !/^(task|due)\//.test(key))
      expect(await Promise.all(stored.map(({ key }) => store.get(key)))).toEqual(stored)
      expect(errors).toEqual([])
      for (const { value } of await sqlite.list<{ name: string; key: string }>('task/')) {
        const task = TASKS.find(({ name }) => name === value.name)
        expect(task?.key.safeParse(JSON.parse(value.key))).toMatchObject({ success: true })
      }
      sqlite.close()

      app = await site.startApp(CURRENT)
      await site.waitFor('the new plan', () => readJob(site, queuedPullRequest)?.order.planner === PLANNER)
      expect(readJob(site, queuedPullRequest)?.state).toBe('queued')
    })

    test.each(otherPlanner)(
      'the old runner keeps polling, and it and the pull request are told to upgrade it',
      async () => {
        const runner = site.start(OLD, 'runner', 'start')
        // It logs the note only after the response has passed its strict schema.
        await site.waitFor('the note', () => runner.output().split('upgrade the runner').length > notes)
        await site.waitFor('the comment', async () =>
          (await site.comment(queuedPullRequest, 'run'))?.includes('upgrade the runner'),
        )
        await runner.stop()
        expect(runner.output()).not.toMatch(/asking for work|poll failed/)
        expect(readJob(site, queuedPullRequest)?.state).toBe('queued')
      },
    )

    test('the upgrade alone plans nothing', async () => {
      const { clusters } = await site.run<{ clusters: { plan: Plan }[] }>(
        CURRENT,
        ['plan', 'home', '--facts', 'live', ...KNOWN_HOSTS],
        [0, 2],
      )
      expect(clusters[0]?.plan.steps.map(({ id, impact }) => `${id}: ${impact}`)).toEqual([])
    })

    test('the new runner joins the worker and restarts nothing on the existing nodes', async () => {
      const runner = site.start(CURRENT, 'runner', 'start')
      expect(await jobIn(queuedPullRequest, ENDED)).toMatchObject({ state: 'succeeded' })
      await runner.stop()
      expect(await site.kubectl(['get', 'nodes', '-o', 'name'])).toBe('node/cp-1\nnode/w-1\nnode/w-2')
      expect([...lives.keys()].toSorted()).toEqual(['cp-1', 'w-1'])
      expect(Object.fromEntries(machineStates(site.world))).toMatchObject(Object.fromEntries(lives))
      expect(app.output() + runner.output()).not.toContain('"level":"error"')
    })

    test('the old backup restores', async () => {
      site.write('recovery.agekey', `${recovery.identity}\n`)
      site.checkOut(grown)
      const restore = ['backup', 'restore', 'home', '--from', backup, '--identity', 'recovery.agekey', '--over', 'home']
      expect(await site.run(CURRENT, [...restore, '--yes', ...KNOWN_HOSTS])).toMatchObject({ outcome: 'restored' })
      expect(await site.kubectl(['get', 'configmap', 'photos', '-o', 'jsonpath={.data.value}'])).toBe(
        'before the backup',
      )
    })
  },
)

/** Reads the job of a pull request without opening the database for writing, which would raise its format version. */
function readJob({ folder }: UpgradeSite, pull: number): Job | undefined {
  using database = new DatabaseSync(join(folder, 'app.sqlite'), { readOnly: true, timeout: 5_000 })
  const query = `SELECT value ->> '$.job' AS job FROM documents WHERE key LIKE 'job/%' AND value ->> '$.job.order.pull' = ?`
  const row = database.prepare(query).get(pull)
  return row && (JSON.parse(String(row['job'])) as Job)
}
