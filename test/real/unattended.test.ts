import { mkdtempSync, readFileSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { newSigningKey, writeRepository } from '../../lab/apt-repository.ts'
import { fileBackups } from '../../runner/state/backup-directory.ts'
import { readIdentity } from '../../runner/state/identity.ts'
import { fileKeystore } from '../../runner/state/keystore.ts'
import { updateStore } from '../../runner/state/update-state.ts'
import { newAgeKey } from '../../src/secrets/age.ts'
import { installFromTarball, snapshotRepository } from '../support/installed-package.ts'
import { FILE, REPOSITORY, realEnvironment } from './environment.ts'
import { deployWorkload, watchAvailability } from './workload.ts'
import { missingForArtifacts, missingForLab } from '../../lab/requirements.ts'
import { skipWithout } from './prerequisites.ts'

const NODES = ['cp-1', 'w-1', 'w-2']

/** The UTC time of day, some hours from now. */
const inHours = (hours: number): string => new Date(Date.now() + hours * 3_600_000).toISOString().slice(11, 16)

const missing = missingForLab() ?? missingForArtifacts()

test(
  'the installed package installs a security update on every node, unattended, while a workload stays available, and reports a lost archive',
  skipWithout(missing),
  async () => {
    await using parts = new AsyncDisposableStack()
    const directory = realpathSync(mkdtempSync(join(tmpdir(), 'slipway-unattended-')))
    parts.defer(() => rmSync(directory, { recursive: true, force: true }))
    await snapshotRepository(join(directory, 'checkout'))
    const command = await installFromTarball(join(directory, 'checkout'), join(directory, 'prefix'))
    const site = parts.use(await realEnvironment({ kubernetes: ['1.36.3'], command, allow: { impact: 'reboot' } }))
    const merge = async (text: string) => {
      const pull = await site.openPullRequest({ [FILE]: text })
      await site.plan(pull)
      await site.forge.merge(REPOSITORY, pull.number, 'ada')
      return pull
    }
    const spec = site.spec(2, { more: `  backup: { etcd: { recipients: [${(await newAgeKey()).recipient}] } }\n` })
    expect(await site.run(await merge(spec))).toContain('### `home`: done')
    await deployWorkload(site, spec)

    await writeRepository(
      join(site.folder, 'files/debian-security'),
      { codename: 'bookworm-security', component: 'main' },
      ['1.0', '2.0'].map((version) => ({
        name: 'lab-fix',
        version,
        description: 'has a security update',
        files: { 'usr/share/doc/lab-fix/version': `${version}\n` },
      })),
      parts.use(await newSigningKey()),
    )
    const onEachNode = (script: string) => Promise.all(NODES.map((name) => site.on(spec, name, script)))
    await onEachNode(`set -e
echo 'deb [trusted=yes] ${site.lab.files}/debian-security bookworm-security main' > /etc/apt/sources.list.d/lab.list
apt-get -q -y update && apt-get -q -y install lab-fix=1.0
touch /run/lab-was-here`)
    // A source that answers 404 must not hide the update.
    const gone = `deb ${site.lab.files}/gone stable main`
    await site.on(spec, 'w-1', `echo '${gone}' > /etc/apt/sources.list.d/gone.list`)
    await site.on(spec, 'w-2', 'touch /run/reboot-required')

    // This merge plans no step, so everything that follows is the runner's own doing.
    const watch = watchAvailability(site, spec)
    const window = `{ from: '${inHours(-1)}', to: '${inHours(3)}' }`
    await merge(`${spec}  upgrades: { unattended: true, window: ${window} }\n`)
    const keys = fileKeystore(join(site.folder, 'state'))
    const { repository } = readIdentity(keys)!.repositories[0]!
    const result = await site.until('the unattended run', () => updateStore(keys, repository, 'home').read().result)
    const seen = await watch.end()
    const log = readFileSync(join(site.folder, 'runner.log'), 'utf8').split('\n')
    console.log(`${log.filter((line) => line.includes('updates')).join('\n')}\nThe shop: ${JSON.stringify(seen)}`)

    expect(result).toMatchObject({ state: 'succeeded', machines: NODES, remaining: [] })
    expect(seen.looks).toBeGreaterThan(0)
    expect(seen.least).toBeGreaterThanOrEqual(1)
    expect(
      fileBackups(keys, repository, 'home')
        .list()
        .map(({ reason }) => reason),
    ).toContain('before unattended updates')
    const state = "dpkg-query -W -f '${Version}\\n' lab-fix; [ -e /run/lab-was-here ] || echo rebooted"
    expect(await onEachNode(state)).toEqual(['2.0', '2.0', '2.0\nrebooted'])
    expect(await site.kubectl(spec, 'get', 'nodes', '-o', 'jsonpath={.items[*].spec.unschedulable}')).toBe('')
    expect(await site.stepsLeft(spec)).toEqual([])

    // w-1 keeps its lists but cannot connect, so apt only warns.
    await site.on(
      spec,
      'w-1',
      `set -e
rm /etc/apt/sources.list.d/gone.list /var/lib/slipway/lists
echo 'Acquire::http::Proxy::${new URL(site.lab.files).hostname} "http://127.0.0.1:9";' > /etc/apt/apt.conf.d/99lab-cut
apt-get -q -y update`,
    )
    const store = updateStore(keys, repository, 'home')
    store.write({ notBefore: undefined })
    const waiting = await site.until('the report of the lost archive', () => {
      const latest = store.read().result
      return latest?.state === 'waiting' && latest.problem.code === 'updates.unknown' ? latest : undefined
    })
    expect(waiting.problem.what).toContain('on w-1,')
  },
)
