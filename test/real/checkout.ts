import { execFile } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { kubernetes } from '../../lab/artifacts/kubernetes.ts'
import { artifactDirectory } from '../../lab/artifacts/artifact.ts'
import type { SimPullRequest } from '../../sim/forge.ts'
import { newSshKey } from '../../src/secrets/ssh-key.ts'
import { ARTIFACT_CACHE } from './artifact-cache.ts'
import { REPOSITORY, type RealEnvironment } from './environment.ts'

const ROOT = join(import.meta.dirname, '../..')
const PERSON = 'lin'
/** The timeout for one code block of a guide, which may restore a control plane. */
const BLOCK_MS = 20 * 60_000

/** A clone of the repository on the runner's machine, for following a guide. */
export interface Checkout extends Disposable {
  readonly folder: string
  put(name: string, content: string | Buffer): void
  /** Runs a guide's code block unchanged in bash, stopping at the first failure. Returns its output. */
  run(block: string): Promise<string>
  /** Opens a pull request for the branch that {@link run} pushed. */
  openPullRequest(branch: string): Promise<SimPullRequest>
}

export async function openCheckout(site: RealEnvironment): Promise<Checkout> {
  const home = mkdtempSync(join(tmpdir(), 'slipway-person-'))
  const folder = join(home, 'homelab')
  const write = (name: string, content: string | Buffer, mode = 0o600): void =>
    writeFileSync(join(home, name), content, { mode })
  const key = await newSshKey(PERSON)
  const { token } = await site.forge.createUser(PERSON)
  await site.forge.grant(REPOSITORY, PERSON, 'write')
  await site.forge.addUserKey(PERSON, key.publicKey)
  write('key', key.privateKey)
  write('known_hosts', `${site.forge.knownHosts.trim()}\n`)
  write('gitconfig', `[user]\n  name = ${PERSON}\n  email = ${PERSON}@example.org\n`)
  mkdirSync(join(home, 'bin'))
  // The host keys of github.com and gitlab.com are built in, but this forge's are not.
  const slipway = `exec '${process.execPath}' '${join(ROOT, 'bin/slipway.js')}' --known-hosts '${join(home, 'known_hosts')}' "$@"`
  write('bin/slipway', `#!/bin/sh\n${slipway}\n`, 0o700)
  cpSync(join(artifactDirectory(ARTIFACT_CACHE, kubernetes('1.36.3')), 'kubectl'), join(home, 'bin/kubectl'))
  const bash = async (script: string, cwd: string): Promise<string> => {
    const ssh = `ssh -F none -i ${join(home, 'key')} -o IdentitiesOnly=yes -o UserKnownHostsFile=${join(home, 'known_hosts')}`
    const { stdout, stderr } = await promisify(execFile)('bash', ['--norc', '-euo', 'pipefail', '-c', script], {
      cwd,
      timeout: BLOCK_MS,
      env: {
        PATH: `${join(home, 'bin')}:${process.env['PATH']}`,
        HOME: home,
        GIT_CONFIG_GLOBAL: join(home, 'gitconfig'),
        GIT_CONFIG_NOSYSTEM: '1',
        GIT_SSH_COMMAND: ssh,
      },
    })
    return stdout + stderr
  }
  await bash(`git clone --quiet '${await site.forge.sshUrl(REPOSITORY)}' homelab`, home)
  const settings = readFileSync(join(site.folder, 'runner.yaml'), 'utf8')
  const checkout: Checkout = {
    folder,
    put: (name, content) => write(join('homelab', name), content),
    run: (block) => bash(block, folder),
    async openPullRequest(branch) {
      const answer = await fetch(`${site.forge.apiUrl}/repos/${REPOSITORY}/pulls`, {
        method: 'POST',
        headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
        body: JSON.stringify({ title: branch, head: branch, base: 'main' }),
      })
      if (!answer.ok) throw new Error(`${branch}: ${answer.status} ${await answer.text()}`)
      const { number } = (await answer.json()) as { readonly number: number }
      return site.forge.pull(REPOSITORY, number)
    },
    [Symbol.dispose]: () => rmSync(home, { recursive: true, force: true }),
  }
  checkout.put('runner.yaml', settings.replace(/^state: .*$/m, `state: ${join(site.folder, 'state')}`))
  checkout.put('proxmox-token', readFileSync(join(site.folder, 'proxmox-token')))
  writeFileSync(join(folder, '.git/info/exclude'), 'runner.yaml\nproxmox-token\n')
  return checkout
}

/** Runs commands in the checkout, and logs them with their output. */
export async function runLogged(checkout: Checkout, commands: string): Promise<string> {
  const output = await checkout.run(commands).catch((error: Error & { stdout?: string }) => {
    throw new Error(`${error.message}\n${error.stdout}`)
  })
  console.log(`$ ${commands.trim()}\n${output}`)
  return output
}
