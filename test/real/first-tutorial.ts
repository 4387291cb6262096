import { execFile, execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFailed, vi } from 'vitest'
import { parse } from 'yaml'
import { artifactDirectory } from '../../lab/artifacts/artifact.ts'
import { kubernetes } from '../../lab/artifacts/kubernetes.ts'
import { machinesDirectory } from '../../lab/machines-directory.ts'
import { openNetwork } from '../../lab/network.ts'
import { scaledClock } from '../../sim/clock.ts'
import { GUIDE_TOKEN } from '../../sim/proxmox/guide-token.ts'
import { nspawnMachines } from '../../sim/proxmox/nspawn-machines.ts'
import { simProxmox } from '../../sim/proxmox/proxmox.ts'
import { firstTutorial } from '../support/first-tutorial-page.ts'
import { BOT_SCOPES, startGitea } from '../support/gitea-server.ts'
import { installFromTarball, snapshotRepository } from '../support/installed-package.ts'
import { privateCa } from '../support/private-ca.ts'
import { openTerminal } from '../support/pseudo-terminal.ts'
import { ARTIFACT_CACHE } from './artifact-cache.ts'
import { writeChartRepository } from './chart-repository.ts'
import { withComponentMirrors } from './component-cluster.ts'
import { type FluxSiteOptions, mirrorsOf, openFluxSite } from './flux-site.ts'

export const REPOSITORY = '/repos/ada/homelab'
export const WAIT = { timeout: 10 * 60_000, interval: 1_000 }
/** Speeds up only the hypervisor's own tasks. The machines run in real time. */
const HYPERVISOR_SPEED = 60
/** On a busy machine, the upgrade of four nodes takes about ten minutes. */
const RUN_TIMEOUT_MS = 20 * 60_000
const UP = '\u001B[A'

interface TutorialOptions extends FluxSiteOptions {
  /** The upstream repository of each chart that the site mirrors, by the chart's name. */
  readonly charts?: Readonly<Record<string, string>>
}

/**
 * Follows the first tutorial on Gitea with the installed package, up to a running cluster whose age key is in `.sops.yaml`.
 * The cluster gets the oldest Kubernetes release of `options`, and `slipway up` keeps running.
 * @param variables - Additional variables of the user's shell.
 */
export async function followFirstTutorial(options: TutorialOptions, variables: NodeJS.ProcessEnv = {}) {
  const version = options.kubernetes.at(-1)!
  await using parts = new AsyncDisposableStack()
  const home = realpathSync(mkdtempSync(join(tmpdir(), 'slipway-tutorial-')))
  parts.defer(() => rmSync(home, { recursive: true, force: true }))
  await snapshotRepository(join(home, 'checkout'))
  const installed = await installFromTarball(join(home, 'checkout'), join(home, 'prefix'))
  rmSync(join(home, 'checkout'), { recursive: true })

  // What the tutorial assumes: Proxmox VE, and Gitea on the LAN with a private CA and its own SSH port.
  const network = parts.use(await openNetwork())
  const site = parts.use(await openFluxSite(network, join(home, 'files'), options))
  const { charts } = options
  if (charts !== undefined) await writeChartRepository(join(home, 'files/charts'), Object.keys(charts))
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
  const kubectlDirectory = artifactDirectory(ARTIFACT_CACHE, kubernetes(options.kubernetes[0]!))
  const env = {
    ...variables,
    HOME: home,
    TERM: 'xterm',
    SHELL: '/bin/sh',
    PATH: [dirname(installed.file), kubectlDirectory, installed.env['PATH']].join(delimiter),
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
  const comment = (pull: number, pattern: RegExp, timeout = WAIT.timeout) =>
    vi.waitFor(
      async () => {
        const comments = await api<{ body: string }[]>('GET', `${REPOSITORY}/issues/${pull}/comments`)
        const found = comments.find(({ body }) => pattern.test(body))
        if (found === undefined) throw new Error(`no comment matches ${pattern}: ${JSON.stringify(comments)}`)
        return found.body
      },
      { ...WAIT, timeout },
    )
  /**
   * Opens a pull request for a pushed branch, and merges it once its plan has passed the check.
   * @param bundlePath - A path that Slipway's own commit adds to the branch.
   */
  const merge = async (head: string, plan: RegExp, bundlePath?: string): Promise<number> => {
    const { number } = await api<{ number: number }>('POST', `${REPOSITORY}/pulls`, { title: head, head, base: 'main' })
    console.log((await comment(number, plan)).split('<details>')[0])
    await vi.waitFor(async () => {
      if (bundlePath !== undefined) await api('GET', `${REPOSITORY}/contents/${bundlePath}?ref=${head}`)
      expect(await api('GET', `${REPOSITORY}/commits/${head}/status`)).toMatchObject({ state: 'success' })
      await api('POST', `${REPOSITORY}/pulls/${number}/merge`, { Do: 'merge' })
    }, WAIT)
    return number
  }
  /** Waits until the run of a merged pull request has succeeded, and returns its comment. */
  const finishRun = async (pull: number): Promise<string> => {
    const run = await comment(pull, /### `home`: (done|failed|refused)/, RUN_TIMEOUT_MS)
    console.log(run)
    expect(run).toContain('### `home`: done')
    return run
  }

  // Create a user for Slipway
  const bot = await gitea.createUser('slipway', BOT_SCOPES)
  await api('PUT', `${REPOSITORY}/collaborators/slipway`, { permission: 'admin' })

  // Set up
  const url = `ssh://git@${network.gateway}:${gitea.sshPort}/ada/homelab.git`
  const setup = openTerminal(`${firstTutorial.clone(url)} && ${firstTutorial.setup}`, home, env)
  await setup.answer('Where should the app run?')
  await setup.answer('What runs on', `${UP}\r`)
  await setup.answer('What is its web address?', `:${new URL(gitea.url).port}\r`)
  await setup.answer('Who adds deploy keys')
  await setup.answer('private CA', `${tls.caFile}\r`)
  await setup.answer("Paste that user's token", `${bot.token}\r`)
  await setup.answer('Do the fingerprints match?', 'y')
  await setup.answer('Do you work alone', `${UP}\r`)
  await setup.answer('Where do the machines come from?')
  await setup.answer('Which Kubernetes distribution?')
  await setup.answer('address of a Proxmox node', `${proxmox.url}\r`)
  await setup.answer('Does it match', 'y')
  await setup.answer('Paste the token', `${GUIDE_TOKEN.id}=${GUIDE_TOKEN.secret}\r`)
  await setup.answer('Which node')
  await setup.answer('How many control planes?')
  await setup.answer('How many workers?')
  await setup.answer('How large is a control plane?')
  await setup.answer('How large is a worker?')
  await setup.answer('Which is the first address?', `${network.address(11)}/24\r`)
  await setup.answer('What is their gateway?')
  await setup.answer('A virtual address for the API?')
  await setup.answer('When may nodes restart')
  await setup.answer('Which previews')
  await setup.answer('Where should backups be copied?')
  await setup.shows('Next: run `slipway up`')
  expect(await setup.exited).toBe(0)

  // The lab has no internet and only some patch releases, so follow the air-gapped guide too. Flux fetches every few
  // seconds, so that a gap during the rotation would show.
  const section = charts === undefined ? mirrorsOf(site) : withComponentMirrors(mirrorsOf(site), site, charts)
  const { mirrors } = parse(section) as { mirrors: object }
  const runnerYaml = readFileSync(join(cwd, 'runner.yaml'), 'utf8')
  expect(runnerYaml).toMatch(/mirrors: \[\]/)
  writeFileSync(
    join(cwd, 'runner.yaml'),
    runnerYaml.replace('mirrors: []', `mirrors: ${JSON.stringify([site.files, site.registry])}`),
  )
  await shell(`slipway config set home kubernetes.version ${version}
slipway config set home providers.pve.nameservers '[${network.gateway}]'
slipway config set home mirrors '${JSON.stringify(mirrors)}'
slipway config set home gitops.interval 3s`)

  // Build the cluster
  let up = openTerminal(firstTutorial.pushAndStart, cwd, env)
  onTestFailed(() => console.log(up.screen(), gitea.log()))
  await up.shows('watching ada/homelab')
  await finishRun(await merge('cluster', /a new cluster of 3 machines/, 'clusters/home/gitops'))
  const nodes = await kubectl('get nodes -o wide')
  console.log(`$ kubectl get nodes -o wide\n${nodes}`)
  for (const name of ['cp-1', 'w-1', 'w-2'])
    expect(nodes).toMatch(new RegExp(`^${name} +Ready .*Debian GNU/Linux 13`, 'm'))
  expect(await kubectl('-n flux-system get deployment notification-controller')).toContain('1/1')
  await shell(firstTutorial.inspect)
  await vi.waitFor(async () => {
    expect(await api('GET', `${REPOSITORY}/pulls/2`)).toMatchObject({ title: 'Add the age key of home to .sops.yaml' })
    await api('POST', `${REPOSITORY}/pulls/2/merge`, { Do: 'merge' })
  }, WAIT)

  // Before you rely on it: the recovery key leaves this machine.
  rmSync(join(cwd, '.slipway/recovery.agekey'))

  const stopUp = async () => {
    await up.answer('watching', '\u0003')
    await up.shows('stopped')
  }
  const owned = parts.move()
  return {
    url,
    cwd,
    network,
    /** The site serves the directory `path` at `url`. */
    files: { path: join(home, 'files'), url: site.files },
    api,
    shell,
    kubectl,
    comment,
    merge,
    finishRun,
    terminal: (line: string) => openTerminal(line, cwd, env),
    stopUp,
    async restartUp() {
      await stopUp()
      await up.exited
      up = openTerminal('slipway up', cwd, env)
      await up.shows('watching ada/homelab')
    },
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  }
}
