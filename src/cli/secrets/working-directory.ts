import type { Call } from '../call.ts'
import { resolvePath } from '../resolve-path.ts'

export function workingDirectory({ globals, terminal }: Pick<Call<unknown>, 'globals' | 'terminal'>): string {
  return globals.C === undefined ? terminal.cwd : resolvePath(globals.C, terminal.cwd, terminal.environment['HOME'])
}
