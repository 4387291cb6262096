import { execFileSync } from 'node:child_process'
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { openMachine } from '../../lab/machine.ts'
import { machinesDirectory } from '../../lab/machines-directory.ts'
import { openNetwork } from '../../lab/network.ts'
import { openPackageServer } from '../../lab/package-server.ts'
import { debianMirror, rootFilesystem } from '../../lab/root-filesystem.ts'
import { BOT_SCOPES, startGitea } from '../support/gitea-server.ts'
import { installFromTarball, snapshotRepository } from '../support/installed-package.ts'
import { privateCa } from '../support/private-ca.ts'
import { homeSpec } from '../unit/app/harness.ts'
import { ARTIFACT_CACHE } from './artifact-cache.ts'
import { codeBlocks } from './guide.ts'
import { missingForLab } from '../../lab/requirements.ts'
import { missingPrograms, skipWithout } from './prerequisites.ts'

const REPOSITORY = '/repos/ada/homelab'
/** The unit must quote this. */
const CLONE = '/home/admin/my 100% homelab'
const WAIT = { timeout: 120_000, interval: 500 }

const missing = missingForLab() ?? missingPrograms('gitea')

test(
  'the installed package runs `up` as a service through a reboot, with the CLI beside it',
  skipWithout(missing),
  async () => {
    const install = codeBlocks('setup.md', 'sh').find((block) => block.includes('service install'))!
    await using parts = new AsyncDisposableStack()
    const home = realpathSync(mkdtempSync(join(tmpdir(), 'slipway-service-')))
    parts.defer(() => rmSync(home, { recursive: true, force: true }))
    mkdirSync(join(home, 'files'))
    const network = parts.use(await openNetwork())
    const files = parts.use(
      await openPackageServer(network.gateway, debianMirror(), join(ARTIFACT_CACHE, 'packages'), join(home, 'files')),
    )
    const tls = privateCa(join(home, 'tls'), network.gateway)
    const gitea = parts.use(await startGitea({ address: network.gateway, tls }))
    const machine = parts.use(
      await openMachine({
        name: 'closet',
        number: 11,
        network,
        root: await rootFilesystem(ARTIFACT_CACHE),
        folder: join(parts.use(machinesDirectory(ARTIFACT_CACHE, network, 'service')).path, 'closet'),
        authorizedKeys: [],
        debian: `${files.url}/debian`,
      }),
    )
    const booted = () => machine.waitForSsh().then(() => machine.run('cloud-init status --wait > /dev/null'))

    // The lab has no npm registry, so the package is installed here and copied, with Node, to the machine's /usr/local.
    await Promise.all([
      snapshotRepository(join(home, 'checkout')).then(() =>
        installFromTarball(join(home, 'checkout'), join(home, 'prefix')),
      ),
      booted().then(() =>
        machine.run('apt-get update -qq && apt-get install -qqy --no-install-recommends git > /dev/null'),
      ),
    ])
    copyFileSync(process.execPath, join(home, 'prefix/bin/node'))
    execFileSync('tar', [
      '-cf',
      join(home, 'files/slipway.tar'),
      '--exclude=node-linux-*',
      '-C',
      join(home, 'prefix'),
      '.',
    ])
    await machine.run(`/usr/lib/apt/apt-helper -qq download-file ${files.url}/site/slipway.tar /tmp/slipway.tar
tar -xf /tmp/slipway.tar --no-same-owner -C /usr/local
cat > /usr/local/share/ca-certificates/lab.crt <<'END'\n${readFileSync(tls.caFile, 'utf8')}\nEND
update-ca-certificates`)

    const ada = await gitea.createUser('ada')
    const bot = await gitea.createUser('slipway', BOT_SCOPES)
    const api = <T = unknown>(method: string, path: string, body?: unknown) => gitea.api<T>(ada, method, path, body)
    for (const name of ['homelab', 'blog']) {
      await api('POST', '/user/repos', { name, private: true, auto_init: true })
      await api('PUT', `/repos/ada/${name}/collaborators/slipway`, { permission: 'admin' })
    }
    /** Runs a script in the clone as an ordinary user with sudo. */
    const shell = async (script: string): Promise<string> => {
      const output = await machine.run(
        `sudo -iu admin bash -e 2>&1 <<'SCRIPT'\numask 077; mkdir -p '${CLONE}'; cd '${CLONE}'\n${script}\nSCRIPT`,
      )
      console.log(`$ ${script}\n${output}`.replaceAll(bot.token, '…'))
      return output
    }
    const key = await shell("ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519; cat ~/.ssh/id_ed25519.pub")
    await api('POST', '/user/keys', { title: 'closet', key: key.trim() })
    await shell(`echo '${gitea.knownHosts}' > ~/.ssh/known_hosts
git config --global user.name ada; git config --global user.email ada@example.org
git clone -q ssh://git@${network.gateway}:${gitea.sshPort}/ada/homelab.git .
slipway --known-hosts ~/.ssh/known_hosts init home
mkdir -p .slipway
printf 'state: .slipway\\nrepositories: [ada/homelab]\\nclusters: []\\n' > runner.yaml
cat > .slipway/up.env <<'END'
SLIPWAY_GITEA_URL=${gitea.url}
SLIPWAY_GITEA_TOKEN=${bot.token}
SLIPWAY_GITEA_CA_FILE=/usr/local/share/ca-certificates/lab.crt
SLIPWAY_GITEA_KNOWN_HOSTS="${gitea.knownHosts}"
SLIPWAY_CATCH_UP_SECONDS=1
END`)
    // `slipway setup` would have created this key, by which the command knows which service to install.
    await shell(`${install.trim()} up`)
    const journal = () => machine.run('journalctl --boot --unit slipway-up --output cat')
    const comments = (repository: string) => api<{ body: string }[]>('GET', `${repository}/issues/1/comments`)
    const service = () => machine.run('systemctl show --property=ActiveState,MainPID,NRestarts slipway-up')

    const checkBesideIt = async (): Promise<void> => {
      await vi.waitFor(async () => expect(await journal()).toContain('watching ada/homelab'), WAIT)
      const before = await service()
      expect(before).toMatch(/^ActiveState=active$/m)
      expect(await shell('slipway runner list')).toMatch(/^ +up +gitea/m)
      await shell('slipway keys status')
      expect(await shell('slipway --known-hosts ~/.ssh/known_hosts doctor || true')).toMatch(
        /✔ Gitea: the token of slipway/,
      )
      expect(await shell('slipway up 2>&1 || true')).toContain('runner.busy')
      expect(await shell(install)).toContain('(unchanged)')
      expect(await service()).toBe(before)
    }
    await checkBesideIt()

    const bootId = () => machine.run('systemctl show --property=UserspaceTimestampMonotonic')
    const firstBoot = await bootId()
    await machine.shutDown()
    // These are opened while the machine is off. Only the first is in a repository that runner.yaml lists.
    for (const repository of [REPOSITORY, '/repos/ada/blog']) {
      await api('POST', `${repository}/contents/clusters/lab/cluster.yaml`, {
        new_branch: 'cluster',
        content: btoa(homeSpec([], 'lab')),
      })
      await api('POST', `${repository}/pulls`, { title: 'Add a cluster', head: 'cluster', base: 'main' })
    }
    machine.powerOn()
    await booted()
    expect(await bootId()).not.toBe(firstBoot)
    await vi.waitFor(async () => expect((await comments(REPOSITORY))[0]?.body).toContain('`lab`'), WAIT)
    await checkBesideIt()
    expect(await comments('/repos/ada/blog')).toEqual([])
    expect(await api('GET', '/repos/ada/blog/statuses/cluster')).toEqual([])
    expect(await api('GET', `${REPOSITORY}/keys`)).toMatchObject([{ title: 'slipway runner up' }])

    // The runner fetches the merged spec with git and ssh, inside the unit's sandbox.
    await vi.waitFor(() => api('POST', `${REPOSITORY}/pulls/1/merge`, { Do: 'merge' }), WAIT)
    await vi.waitFor(async () => expect(await journal()).toMatch(/cannot gather facts for lab.*denies access/), WAIT)

    expect(await machine.run(`cd '${CLONE}' && slipway status 2>&1 || true`)).toContain('git.ownership')
    await machine.run('systemctl stop slipway-up')
    expect(await machine.run('systemctl show --property=Result slipway-up')).toContain('success')
    console.log(await journal(), await machine.run('systemd-analyze security slipway-up | tail -n 1'))
  },
)
