import { execFile, execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFailed, test, vi } from 'vitest'
import { parse } from 'yaml'
import { machinesDirectory } from '../../lab/machines-directory.ts'
import { openNetwork } from '../../lab/network.ts'
import { scaledClock } from '../../sim/clock.ts'
import { GUIDE_TOKEN } from '../../sim/proxmox/guide-token.ts'
import { nspawnMachines } from '../../sim/proxmox/nspawn-machines.ts'
import { simProxmox } from '../../sim/proxmox/proxmox.ts'
import { BOT_SCOPES, startGitea } from '../support/gitea-server.ts'
import { installFromTarball, snapshotRepository } from '../support/installed-package.ts'
import { privateCa } from '../support/private-ca.ts'
import { openTerminal } from '../support/pseudo-terminal.ts'
import { ARTIFACT_CACHE } from './artifact-cache.ts'
import { mirrorsOf, openFluxSite } from './flux-site.ts'
import { codeBlocks } from './guide.ts'

const PAGE = '../tutorials/proxmox-gitea.md'
const REPOSITORY = '/repos/ada/homelab'
const WAIT = { timeout: 10 * 60_000, interval: 1_000 }
/** Speeds up only the hypervisor's own tasks. The machines run in real time. */
const HYPERVISOR_SPEED = 60
const UP = '\u001B[A'

test('the installed package follows the Gitea tutorial to three Ready nodes, and rotates the deploy key', async () => {
  const [clone, setupCommand, push, upCommand, inspect, keyStatus] = codeBlocks(PAGE, 'sh').map((one) => one.trim())
  const [rotateCommand] = codeBlocks(PAGE, 'text')
  await using parts = new AsyncDisposableStack()
  const home = realpathSync(mkdtempSync(join(tmpdir(), 'slipway-tutorial-')))
  parts.defer(() => rmSync(home, { recursive: true, force: true }))
  await snapshotRepository(join(home, 'checkout'))
  const installed = await installFromTarball(join(home, 'checkout'), join(home, 'prefix'))
  rmSync(join(home, 'checkout'), { recursive: true })

  // What the tutorial assumes: Proxmox VE, and Gitea on the LAN with a private CA and its own SSH port.
  const network = parts.use(await openNetwork())
  const site = parts.use(await openFluxSite(network, join(home, 'files'), { kubernetes: ['1.36.3'] }))
  const folder = parts.use(machinesDirectory(ARTIFACT_CACHE, network, 'story')).path
  const machines = parts.use(nspawnMachines({ network, cacheDir: ARTIFACT_CACHE, folder, debian: site.debian }))
  const proxmox = parts.use(await simProxmox({ machines, tokens: [GUIDE_TOKEN], clock: scaledClock(HYPERVISOR_SPEED) }))
  const tls = privateCa(join(home, 'tls'), network.gateway)
  const gitea = parts.use(await startGitea({ address: network.gateway, tls }))
  const ada = await gitea.createUser('ada')
  const api = <T = unknown>(method: string, path: string, body?: unknown) => gitea.api<T>(ada, method, path, body)
  await api('POST', '/user/repos', { name: 'homelab', private: true, auto_init: true })
  execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', join(home, 'key')])
  await api('POST', '/user/keys', { title: 'laptop', key: readFileSync(join(home, 'key.pub'), 'utf8') })
  writeFileSync(join(home, 'known_hosts'), `${gitea.knownHosts}\n`)
  writeFileSync(join(home, '.gitconfig'), '[user]\nname = ada\nemail = ada@example.org\n')
  const env = {
    HOME: home,
    TERM: 'xterm',
    SHELL: '/bin/sh',
    PATH: [dirname(installed.file), installed.env['PATH']].join(delimiter),
    GIT_SSH_COMMAND: `ssh -F /dev/null -i ${home}/key -o IdentitiesOnly=yes -o UserKnownHostsFile=${home}/known_hosts`,
  }
  const cwd = join(home, 'homelab')
  const shell = async (script = '') => {
    const { stdout, stderr } = await promisify(execFile)('bash', ['--norc', '-ec', script], { cwd, env }).catch(
      (error: { stdout: string; stderr: string }) =>
        Promise.reject(new Error(`${script}\n${error.stdout}${error.stderr}`)),
    )
    console.log(`$ ${script}\n${stdout}${stderr}`.replace(/(?<=-data: ).*/g, '…'))
    return stdout
  }
  const kubectl = (args: string) =>
    machines.container('cp-1').run(`kubectl --kubeconfig /etc/kubernetes/admin.conf ${args}`)
  const comment = (pattern: RegExp) =>
    vi.waitFor(async () => {
      const comments = await api<{ body: string }[]>('GET', `${REPOSITORY}/issues/1/comments`)
      const found = comments.find(({ body }) => pattern.test(body))
      if (found === undefined) throw new Error(`no comment matches ${pattern}: ${JSON.stringify(comments)}`)
      return found.body
    }, WAIT)

  // Create a user for Slipway
  const bot = await gitea.createUser('slipway', BOT_SCOPES)
  await api('PUT', `${REPOSITORY}/collaborators/slipway`, { permission: 'admin' })

  // Set up
  const url = `ssh://git@${network.gateway}:${gitea.sshPort}/ada/homelab.git`
  const setup = openTerminal(`${clone!.replace(/ssh:\S+/, url)} && ${setupCommand}`, home, env)
  await setup.answer('Where should the app run?')
  await setup.answer('What runs on', `${UP}\r`)
  await setup.answer('What is its web address?', `:${new URL(gitea.url).port}\r`)
  await setup.answer('Who adds deploy keys')
  await setup.answer('private CA', `${tls.caFile}\r`)
  await setup.answer("Paste that user's token", `${bot.token}\r`)
  await setup.answer('Do the fingerprints match?', 'y')
  await setup.answer('Do you work alone', `${UP}\r`)
  await setup.answer('Where do the machines come from?')
  await setup.answer('address of a Proxmox node', `${proxmox.url}\r`)
  await setup.answer('Does it match', 'y')
  await setup.answer('Paste the token', `${GUIDE_TOKEN.id}=${GUIDE_TOKEN.secret}\r`)
  await setup.answer('Which node')
  await setup.answer('Which is the first address?', `${network.address(11)}/24\r`)
  await setup.answer('What is their gateway?')
  await setup.answer('When may nodes restart')
  await setup.answer('Where should backups be copied?')
  await setup.shows('Next: run `slipway up`')
  expect(await setup.exited).toBe(0)

  // The lab has no internet and only this patch release, so follow the air-gapped guide too. Flux fetches every few
  // seconds, so that a gap during the rotation would show.
  const { mirrors } = parse(mirrorsOf(site)) as { mirrors: object }
  const runnerYaml = readFileSync(join(cwd, 'runner.yaml'), 'utf8')
  expect(runnerYaml).toMatch(/mirrors: \[\]/)
  writeFileSync(
    join(cwd, 'runner.yaml'),
    runnerYaml.replace('mirrors: []', `mirrors: ${JSON.stringify([site.files, site.registry])}`),
  )
  await shell(`slipway config set home kubernetes.version 1.36.3
slipway config set home providers.pve.nameservers '[${network.gateway}]'
slipway config set home mirrors '${JSON.stringify(mirrors)}'
slipway config set home gitops.interval 3s`)

  // Build the cluster
  await shell(push)
  const up = openTerminal(upCommand!, cwd, env)
  onTestFailed(() => console.log(up.screen(), gitea.log()))
  await up.shows('watching ada/homelab')
  await api('POST', `${REPOSITORY}/pulls`, { title: 'Add the home cluster', head: 'cluster', base: 'main' })
  console.log((await comment(/a new cluster of 3 machines/)).split('<details>')[0])
  await vi.waitFor(async () => {
    expect(await api('GET', `${REPOSITORY}/commits/cluster/status`)).toMatchObject({ state: 'success' })
    await api('GET', `${REPOSITORY}/contents/clusters/home/gitops?ref=cluster`)
    await api('POST', `${REPOSITORY}/pulls/1/merge`, { Do: 'merge' })
  }, WAIT)
  const run = await comment(/### `home`: (done|failed|refused)/)
  console.log(run)
  expect(run).toContain('### `home`: done')
  const nodes = await kubectl('get nodes -o wide')
  console.log(`$ kubectl get nodes -o wide\n${nodes}`)
  for (const name of ['cp-1', 'w-1', 'w-2'])
    expect(nodes).toMatch(new RegExp(`^${name} +Ready .*Debian GNU/Linux 13`, 'm'))
  expect(await kubectl('-n flux-system get deployment notification-controller')).toContain('1/1')
  await shell(inspect)
  await vi.waitFor(async () => {
    expect(await api('GET', `${REPOSITORY}/pulls/2`)).toMatchObject({ title: 'Add the age key of home to .sops.yaml' })
    await api('POST', `${REPOSITORY}/pulls/2/merge`, { Do: 'merge' })
  }, WAIT)

  // Rotate the deploy key
  const deployKeys = async () =>
    (await api<{ title: string; fingerprint: string; read_only: boolean }[]>('GET', `${REPOSITORY}/keys`)).filter(
      ({ title }) => title.includes('home'),
    )
  const [old, ...others] = await deployKeys()
  expect(others).toEqual([])
  const since = new Date().toISOString()
  await api('POST', `${REPOSITORY}/issues/1/comments`, { body: rotateCommand })
  console.log(await comment(/deploy key rotated/))
  await shell(keyStatus)
  const keys = await deployKeys()
  expect(keys).toMatchObject([{ read_only: true }])
  expect(keys[0]!.fingerprint).not.toBe(old!.fingerprint)

  const { commit } = await api<{ commit: { sha: string } }>('POST', `${REPOSITORY}/contents/NOTES.md`, {
    content: btoa('Pushed after the rotation.\n'),
  })
  const flux = '-n flux-system get gitrepository,kustomization flux-system'
  await vi.waitFor(
    async () => expect(await kubectl(flux)).toMatch(new RegExp(`Applied revision: \\S*${commit.sha}`)),
    WAIT,
  )
  const log = (await kubectl(`-n flux-system logs deployment/source-controller --since-time=${since}`))
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as { level: string; msg: string })
  const fetches = log.filter(({ msg }) => /^(no changes since|stored artifact)/.test(msg))
  const errors = log.filter(({ level }) => level === 'error')
  console.log(
    `$ kubectl ${flux}\n${await kubectl(flux)}${fetches.length} fetches since the comment, ${errors.length} errors`,
  )
  expect(errors).toEqual([])
  expect(fetches.length).toBeGreaterThan(1)
  expect(await kubectl('-n flux-system get gitrepository flux-system -o jsonpath={.spec.url}')).toBe(url)

  await up.answer('watching', '\u0003')
  await up.shows('stopped')
})
