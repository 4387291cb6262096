import { readFileSync, statSync } from 'node:fs'
import { resolve } from 'node:path'
import { Problem } from '../../../core/model/problem.ts'
import type { Terminal } from '../../output/terminal.ts'

/** A key file of age has a few lines. */
const MAX_BYTES = 64 * 1024

/**
 * The identities of a key file as `age-keygen` writes it.
 * @param file - `-` for standard input, so that a key can come out of a password manager without touching a disk.
 * @throws Problem `cli.identity`
 */
export async function readIdentityFile(file: string | undefined, terminal: Terminal): Promise<readonly string[]> {
  const text = file === undefined ? undefined : file === '-' ? await terminal.input() : fileText(file, terminal)
  const identities = [...(text ?? '').matchAll(/^AGE-SECRET-KEY-1[02-9AC-HJ-NP-Z]{58}\s*$/gim)].map(([line]) =>
    line.trim(),
  )
  if (identities.length > 0) return identities
  throw new Problem({
    code: 'cli.identity',
    what: file === undefined ? 'a backup is opened with an identity' : `there is no age identity in ${file}`,
    remedy: 'Give --identity FILE with a line AGE-SECRET-KEY-1…, or - for standard input.',
    retry: 'never',
  })
}

function fileText(file: string, { folder }: Terminal): string {
  const path = resolve(folder, file)
  try {
    if (statSync(path).size <= MAX_BYTES) return readFileSync(path, 'utf8')
    throw new RangeError('the file is larger than 64 KiB')
  } catch (cause) {
    throw new Problem({ code: 'cli.identity', what: `reading the identity in ${path}`, retry: 'never' }, { cause })
  }
}
