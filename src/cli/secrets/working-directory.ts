import { resolve } from 'node:path'
import type { Call } from '../call.ts'

export function workingDirectory({ globals, terminal }: Pick<Call<unknown>, 'globals' | 'terminal'>): string {
  return globals.C === undefined ? terminal.cwd : resolve(terminal.cwd, globals.C)
}
