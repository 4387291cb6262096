import { chmodSync, existsSync, mkdirSync, readFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { Problem } from '../../core/model/problem.ts'
import { gitLine } from '../../forge/local/git.ts'
import { launcherPath } from '../installation.ts'
import { writeFileAtomic } from './file-io.ts'

const MARK = '# Written by slipway secrets check --install-hook.'

/**
 * Writes the hook that Git runs before a commit. One of somebody else's is left alone.
 * @returns its path.
 * @throws Problem `secrets.hook`
 */
export async function installHook(folder: string): Promise<string> {
  const root = await gitLine(folder, 'rev-parse', '--show-toplevel')
  const common = await gitLine(folder, 'rev-parse', '--git-common-dir')
  if (root === undefined || common === undefined)
    throw new Problem({
      code: 'secrets.hook',
      what: `${folder} is under no Git`,
      remedy: 'Run it inside a checkout.',
      retry: 'never',
    })
  // Asked file by file, since Git is run here with hooks turned off.
  const configured =
    (await gitLine(folder, 'config', '--local', '--get', '--type=path', 'core.hooksPath')) ??
    (await gitLine(folder, 'config', '--global', '--get', '--type=path', 'core.hooksPath'))
  const hooks = configured === undefined ? join(resolve(folder, common), 'hooks') : resolve(root, configured)
  const path = join(hooks, 'pre-commit')
  const before = existsSync(path) ? readFileSync(path, 'utf8') : undefined
  if (before !== undefined && !before.includes(MARK))
    throw new Problem({
      code: 'secrets.hook',
      what: 'there is a pre-commit hook already',
      where: path,
      remedy: `Add this line to it: ${command()}`,
      retry: 'never',
    })
  mkdirSync(dirname(path), { recursive: true })
  writeFileAtomic(path, Buffer.from(`#!/bin/sh\n${MARK}\nexec ${command()}\n`), 0o755)
  chmodSync(path, 0o755)
  return path
}

/** This very program, so that the hook needs no PATH. */
function command(): string {
  const quoted = (text: string): string => `'${text.replaceAll("'", String.raw`'\''`)}'`
  return `${quoted(process.execPath)} ${quoted(launcherPath())} secrets check --staged`
}
