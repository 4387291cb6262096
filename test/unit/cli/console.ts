import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable, Writable } from 'node:stream'
import { main } from '../../../src/cli/main.ts'
import type { Terminal } from '../../../src/cli/terminal/terminal.ts'

export interface Ran {
  readonly status: number
  readonly out: string
  readonly err: string
  /** The lines of standard output as JSON documents. */
  readonly json: readonly Record<string, unknown>[]
}

export interface ConsoleOptions {
  readonly environment?: Readonly<Record<string, string>>
  readonly input?: string
  /** Responses to prompts. Without any, the terminal is non-interactive. */
  readonly answers?: string[]
  readonly interrupted?: AbortSignal
  readonly onOut?: (text: string) => void
}

/** Runs a command in this process and captures its output. */
export async function slipway(folder: string, argv: readonly string[], options: ConsoleOptions = {}): Promise<Ran> {
  let out = ''
  let err = ''
  const { answers } = options
  const terminal: Terminal = {
    out: (text) => {
      out += text
      options.onOut?.(text)
    },
    outBytes: (content) => {
      out += Buffer.from(content).toString('utf8')
    },
    err: (text) => {
      err += text
    },
    interactive: answers !== undefined,
    colour: false,
    columns: 100,
    cwd: folder,
    environment: options.environment ?? {},
    input: async () => options.input ?? '',
    inputBytes: async () => Buffer.from(options.input ?? ''),
    askSecret: async (question) => {
      out += question
      return answers?.shift() ?? ''
    },
    ask: async (question) => {
      out += question
      return answers?.shift() ?? ''
    },
    attach: (withScreen) => ({
      input: Readable.from([options.input ?? '']),
      output: writingTo(terminal.out),
      errors: writingTo(terminal.err),
      screen: withScreen
        ? { type: 'xterm', size: () => ({ rows: 24, columns: 100 }), onResize: () => undefined }
        : undefined,
      [Symbol.dispose]: () => undefined,
    }),
    interrupted: options.interrupted ?? new AbortController().signal,
  }
  const status = await main(argv, terminal)
  const json = out
    .split('\n')
    .flatMap((line) =>
      line.startsWith('{') && line.endsWith('}') ? [JSON.parse(line) as Record<string, unknown>] : [],
    )
  return { status, out, err, json }
}

function writingTo(write: (text: string) => void): Writable {
  return new Writable({
    write(part: Buffer, _, done) {
      write(part.toString())
      done()
    },
  })
}

/**
 * An empty Git repository in a temporary directory. Writing the files directly saves running `git init` and `git remote
 * add`.
 * @see https://git-scm.com/docs/gitrepository-layout
 */
export function temporaryRepository(
  origin?: string,
): { readonly folder: string; readonly git: (...args: readonly string[]) => string } & Disposable {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'slipway-cli-')))
  const git = (...args: readonly string[]): string =>
    execFileSync('git', ['-c', 'user.name=ada', '-c', 'user.email=ada@example.org', ...args], {
      cwd: folder,
      encoding: 'utf8',
      stdio: ['ignore', 'pipe', 'pipe'],
      env: { ...process.env, GIT_CONFIG_GLOBAL: '/dev/null', GIT_CONFIG_NOSYSTEM: '1' },
    }).trim()
  for (const name of ['objects', 'refs']) mkdirSync(join(folder, '.git', name), { recursive: true })
  writeFileSync(join(folder, '.git/HEAD'), 'ref: refs/heads/main\n')
  const remote = `[remote "origin"]\n\turl = ${origin}\n\tfetch = +refs/heads/*:refs/remotes/origin/*\n`
  const core = '[core]\n\trepositoryformatversion = 0\n\tfilemode = true\n\tbare = false\n'
  writeFileSync(join(folder, '.git/config'), `${core}${origin === undefined ? '' : remote}`)
  return { folder, git, [Symbol.dispose]: () => rmSync(folder, { recursive: true, force: true }) }
}
