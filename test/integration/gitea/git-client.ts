import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import type { Files } from '../../../sim/forge.ts'
import type { GiteaUser } from '../../support/gitea-server.ts'

/** A user's clone. */
export interface GitClient extends Disposable {
  git(...args: readonly string[]): Promise<string>
  /** Fetches a branch and checks it out. */
  checkout(branch: string): Promise<void>
  /** Commits on top of the checkout, and returns the commit's ID. */
  commit(files: Files, message?: string): Promise<string>
}

export async function gitClient(url: string, { login, token }: GiteaUser): Promise<GitClient> {
  const cwd = mkdtempSync(join(tmpdir(), 'slipway-clone-'))
  const env = {
    PATH: process.env['PATH'],
    GIT_CONFIG_GLOBAL: '/dev/null',
    GIT_TERMINAL_PROMPT: '0',
    GIT_CONFIG_COUNT: '1',
    GIT_CONFIG_KEY_0: 'http.extraHeader',
    GIT_CONFIG_VALUE_0: `Authorization: token ${token}`,
  }
  const identity = ['-c', `user.name=${login}`, '-c', `user.email=${login}@example.com`]
  const git: GitClient['git'] = async (...args) =>
    (await promisify(execFile)('git', [...identity, ...args], { cwd, env })).stdout.trim()
  await git('init', '--quiet')
  await git('remote', 'add', 'origin', url)
  return {
    git,
    async checkout(branch) {
      await git('fetch', 'origin', branch)
      await git('checkout', '--detach', 'FETCH_HEAD')
    },
    async commit(files, message = 'Change files') {
      for (const [path, text] of Object.entries(files)) {
        mkdirSync(dirname(join(cwd, path)), { recursive: true })
        if (text === null) rmSync(join(cwd, path), { force: true })
        else writeFileSync(join(cwd, path), text)
      }
      await git('add', '--all')
      await git('commit', '--quiet', '--allow-empty', '--message', message)
      return git('rev-parse', 'HEAD')
    },
    [Symbol.dispose]: () => rmSync(cwd, { recursive: true, force: true }),
  }
}
