import { spawn } from 'node:child_process'
import { closeSync, fsyncSync, openSync, readFileSync, rmSync, statSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Problem } from '../../core/problem.ts'
import type { SopsFormat } from '../../secrets/sops/index.ts'
import type { Terminal } from '../terminal.ts'
import { newEditFolder } from './edit-folder.ts'

/** A text in an editor. */
export interface EditSession {
  /** Opens the editor and waits until it is closed. */
  edit(): Promise<Uint8Array>
  /** Removes the text. */
  end(): void
}

/** No sealed file is longer; an editor may be told to read anything into it. */
const MAX_BYTES = 8 * 1024 * 1024
const ENDINGS: Readonly<Record<SopsFormat, string>> = {
  yaml: '.yaml',
  json: '.json',
  dotenv: '.env',
  ini: '.ini',
  binary: '',
}

/**
 * Puts a text in clear where only this account and only memory hold it, for an editor.
 * @throws Problem `secrets.no-memory`
 */
export function editText(
  terminal: Terminal,
  name: string,
  format: SopsFormat,
  clear: Uint8Array,
  allowDisk: boolean,
): EditSession {
  const folder = newEditFolder(terminal.environment, allowDisk ? tmpdir() : undefined)
  const file = join(folder, name.endsWith(ENDINGS[format]) ? name : `${name}${ENDINGS[format]}`)
  const end = (): void => rmSync(folder, { recursive: true, force: true })
  const onSignal = (signal: NodeJS.Signals): void => {
    end()
    process.kill(process.pid, signal)
  }
  try {
    write(file, clear)
  } catch (error) {
    end()
    throw error
  }
  for (const signal of ['SIGTERM', 'SIGHUP'] as const) process.once(signal, onSignal)
  return {
    async edit() {
      await runEditor(terminal, folder, file)
      if ((statSync(file, { throwIfNoEntry: false })?.size ?? MAX_BYTES + 1) > MAX_BYTES)
        throw new Problem({
          code: 'secrets.editor',
          what: `the edited file is missing or larger than ${MAX_BYTES} bytes`,
          retry: 'never',
        })
      return readFileSync(file)
    },
    end() {
      for (const signal of ['SIGTERM', 'SIGHUP'] as const) process.removeListener(signal, onSignal)
      end()
    },
  }
}

function write(path: string, content: Uint8Array): void {
  const file = openSync(path, 'wx', 0o600)
  try {
    let at = 0
    while (at < content.length) at += writeSync(file, content, at)
    fsyncSync(file)
  } finally {
    closeSync(file)
  }
}

/** Runs the editor as a shell would, since people write `code --wait` into the variable. */
function runEditor({ environment }: Terminal, folder: string, file: string): Promise<void> {
  const editor = [environment['SOPS_EDITOR'], environment['VISUAL'], environment['EDITOR']].find(
    (one) => (one ?? '').trim() !== '',
  )
  const failed = (what: string, cause?: unknown): Problem =>
    new Problem(
      {
        code: 'secrets.editor',
        what: `the editor ${what}; the file is unchanged`,
        remedy: 'Set EDITOR to a command that waits until you close the file, such as "vim" or "code --wait".',
        retry: 'never',
      },
      { cause },
    )
  // While the editor has the terminal, Ctrl-C is for it.
  const ignore = (): void => undefined
  process.on('SIGINT', ignore)
  return new Promise<void>((resolve, reject) => {
    const child = spawn('/bin/sh', ['-c', `${editor ?? 'vi'} "$1"`, 'sh', file], {
      stdio: 'inherit',
      // Its own temporary and backup files stay in memory too, as far as it asks there.
      env: { ...environment, TMPDIR: folder },
    })
    child.on('error', (cause) => reject(failed('could not be started', cause)))
    child.on('close', (exit, signal) =>
      exit === 0 ? resolve() : reject(failed(`exited with ${signal ?? `status ${exit}`}`)),
    )
  }).finally(() => process.removeListener('SIGINT', ignore))
}
