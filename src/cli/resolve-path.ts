import { join, resolve } from 'node:path'

/** Resolves a path that the user typed. No shell expands `~/` in the answer to a prompt, or after `--option=`. */
export function resolvePath(path: string, cwd: string, home: string | undefined): string {
  return resolve(cwd, home !== undefined && /^~(?:\/|$)/.test(path) ? join(home, path.slice(1)) : path)
}
