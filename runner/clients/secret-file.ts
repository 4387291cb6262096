import { readFileSync, statSync } from 'node:fs'
import { Problem } from '../../src/core/model/problem.ts'

interface Expected {
  /** Code of what is thrown, e.g. `proxmox.token-file`. */
  readonly code: string
  /** In words: `API token`. */
  readonly holds: string
  readonly form: RegExp
  /** What to do when it cannot be read, and when something else is in it. */
  readonly remedies: { readonly unread: string; readonly other: string }
}

/**
 * The secret that a connection of `runner.yaml` has in a file, which only the runner's account may read. What the file holds
 * is in no message.
 * @throws Problem with the code that is given when it cannot be read, can be read by others, or holds something else.
 */
export function readSecretFile(connection: string, file: string, { code, holds, form, remedies }: Expected): string {
  const bad = (what: string, remedy: string, cause?: unknown): Problem =>
    new Problem({ code, what: `connection "${connection}": ${what}`, where: file, remedy, retry: 'never' }, { cause })
  let text: string
  try {
    if ((statSync(file).mode & 0o077) !== 0) throw bad(`${file} can be read by others`, `chmod 0600 ${file}`)
    text = readFileSync(file, 'utf8').trim()
  } catch (error) {
    if (error instanceof Problem) throw error
    throw bad(`reading ${file}`, remedies.unread, error)
  }
  if (!form.test(text)) throw bad(`${file} holds no ${holds}`, remedies.other)
  return text
}
