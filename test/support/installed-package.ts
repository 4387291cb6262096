import { execFile } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readdirSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { promisify } from 'node:util'
import type { Command } from '../../tour/child.ts'

const ROOT = join(import.meta.dirname, '../..')
/** What `npm run` and the test runner add to the environment. The user's registry settings stay. */
const INJECTED =
  /^(npm_(?!config_)|npm_config_(\w+_)?prefix$|NODE(_PATH|_OPTIONS|_ENV|_COMPILE_CACHE)?$|INIT_CWD$|(OLD)?PWD$|_$)/

/** The environment of a user's shell: the machine's own Node, and no checkout on the PATH. */
export const userEnvironment: NodeJS.ProcessEnv = {
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !INJECTED.test(name))),
  PATH: (process.env['PATH'] ?? '')
    .split(delimiter)
    .filter((directory) => !directory.includes('node_modules') && !directory.startsWith(ROOT))
    .join(delimiter),
  npm_config_prefer_offline: 'true',
  npm_config_audit: 'false',
}

/** Runs a command as a user would and returns its standard output. Rejects unless it exits with 0. */
export async function run(cwd: string, file: string, args: readonly string[], env = userEnvironment): Promise<string> {
  return (await promisify(execFile)(file, args, { cwd, env })).stdout
}

/** Commits the working tree, uncommitted changes included, to a new repository at `directory`. */
export async function snapshotRepository(directory: string): Promise<void> {
  const files = await run(ROOT, 'git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard'])
  for (const file of files.split('\0')) {
    if (file === '' || file === 'node_modules' || !existsSync(join(ROOT, file))) continue
    mkdirSync(dirname(join(directory, file)), { recursive: true })
    cpSync(join(ROOT, file), join(directory, file))
  }
  const git = (...args: readonly string[]): Promise<string> =>
    run(directory, 'git', ['-c', 'user.name=test', '-c', 'user.email=test@example.org', ...args])
  await git('init', '--quiet')
  await git('add', '--all')
  await git('commit', '--quiet', '--no-verify', '--no-gpg-sign', '--message', 'Snapshot')
}

/** Follows docs/how-to/install.md in the checkout at `checkout`, and returns the command installed under `prefix`. */
export async function installFromTarball(checkout: string, prefix: string): Promise<Command> {
  await run(checkout, 'npm', ['ci'])
  await run(checkout, 'npm', ['pack'])
  const tarballs = readdirSync(checkout).filter((name) => name.endsWith('.tgz'))
  await run(checkout, 'npm', ['install', '--global', '--prefix', prefix, ...tarballs.map((name) => `./${name}`)])
  return { file: join(prefix, 'bin/slipway'), args: [], cwd: prefix, env: userEnvironment }
}
