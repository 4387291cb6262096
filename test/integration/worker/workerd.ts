import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { build } from 'esbuild'
import { afterAll, beforeAll } from 'vitest'
import { parse } from 'yaml'
import { bundleWorker, WORKERD_OPTIONS } from '../../../scripts/bundle-worker.ts'
import type { Log } from '../../../src/ports/log.ts'
import { freePort } from '../../support/free-port.ts'
import type { Usage } from './metered-object.ts'

const require = createRequire(import.meta.url)
const WORKERD = (require('workerd') as { readonly default: string }).default

interface WranglerConfig {
  readonly main: string
  readonly compatibility_date: string
  readonly compatibility_flags: readonly string[]
  readonly vars: Readonly<Record<string, string>>
  readonly durable_objects: { readonly bindings: readonly [{ readonly name: string; readonly class_name: string }] }
  readonly version_metadata: { readonly binding: string }
}

type Settings = Readonly<Record<string, string | number>>

export interface Workerd extends AsyncDisposable {
  readonly url: string
  /** Kills the process, and starts another on the same port and storage. With `settings`, as a new deployment. */
  restart(settings?: Settings): Promise<void>
  /** Needs `metered-object.ts`. Counts since the last start. */
  usage(): Promise<Usage>
  stop(): Promise<void>
}

/**
 * Builds the Worker as the package does, once for the calling test file.
 * @returns A function that runs it on workerd with the shipped wrangler configuration. `main` names a module in this
 * directory to run instead, which may import the Worker.
 */
export function useWorkerd(): (settings: Settings, log: Log, main?: string) => Promise<Workerd> {
  const built = mkdtempSync(join(tmpdir(), 'slipway-worker-'))
  beforeAll(() => bundleWorker(built))
  afterAll(() => rmSync(built, { recursive: true, force: true }))

  return (settings, log, main) => startWorkerd(built, settings, log, { main })
}

/**
 * Runs the Worker that `bundleWorker` wrote to `built`.
 * @param options - `inspectorPort` serves the Chrome DevTools protocol on loopback.
 */
export async function startWorkerd(
  built: string,
  firstSettings: Settings,
  log: Log,
  { main, inspectorPort }: { readonly main?: string | undefined; readonly inspectorPort?: number } = {},
): Promise<Workerd> {
  const flags = inspectorPort === undefined ? [] : [`--inspector-addr=127.0.0.1:${inspectorPort}`]
  const directory = mkdtempSync(join(tmpdir(), 'slipway-workerd-'))
  cpSync(built, directory, { recursive: true })
  mkdirSync(join(directory, 'storage'))
  if (main !== undefined) await bundleTestModule(main, directory)
  // Without its comment lines, the file is YAML.
  const text = readFileSync(join(directory, 'wrangler.jsonc'), 'utf8').replaceAll(/^ *\/\/.*\n/gm, '')
  const wrangler = parse(text) as WranglerConfig
  const modules = main === undefined ? [wrangler.main] : ['test.js', wrangler.main]
  const deploy = (settings: Settings) =>
    writeFileSync(join(directory, 'config.capnp'), workerdConfig(wrangler, modules, settings))

  deploy(firstSettings)
  const port = await freePort()
  let child = await serve(directory, port, log, flags)
  const url = `http://127.0.0.1:${port}`
  const kill = async (): Promise<void> => {
    if (child.kill('SIGKILL')) await once(child, 'close')
  }
  const stop = async (): Promise<void> => {
    await kill()
    rmSync(directory, { recursive: true, force: true })
  }
  return {
    url,
    async restart(settings) {
      await kill()
      if (settings !== undefined) deploy(settings)
      child = await serve(directory, port, log, flags)
    },
    usage: async () => (await (await fetch(`${url}/test/usage`)).json()) as Usage,
    stop,
    [Symbol.asyncDispose]: stop,
  }
}

async function bundleTestModule(main: string, directory: string): Promise<void> {
  await build({
    ...WORKERD_OPTIONS,
    entryPoints: [join(import.meta.dirname, main)],
    outfile: join(directory, 'test.js'),
    plugins: [
      {
        name: 'shipped Worker',
        setup: (plugin) =>
          plugin.onResolve({ filter: /entry\/worker\/index\.ts$/ }, () => ({ path: './slipway.js', external: true })),
      },
    ],
  })
}

/** The Worker can reach only loopback. */
function workerdConfig(wrangler: WranglerConfig, modules: readonly string[], settings: Settings): string {
  const quote = JSON.stringify
  const [object] = wrangler.durable_objects.bindings
  const values = { ...wrangler.vars, ...settings, [wrangler.version_metadata.binding]: { id: crypto.randomUUID() } }
  const bindings = Object.entries(values).map(([name, value]) => `(name = "${name}", json = ${quote(quote(value))})`)
  return `using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (
  sockets = [(name = "http", http = (), service = "main")],
  services = [
    (name = "internet", network = (allow = ["127.0.0.1/32"])),
    (name = "storage", disk = (path = "storage", writable = true)),
    (name = "main", worker = (
      modules = [${modules.map((name) => `(name = "${name}", esModule = embed "${name}")`).join()}],
      compatibilityDate = "${wrangler.compatibility_date}",
      compatibilityFlags = ${quote(wrangler.compatibility_flags)},
      bindings = [(name = "${object.name}", durableObjectNamespace = "${object.class_name}"), ${bindings.join()}],
      durableObjectNamespaces = [(className = "${object.class_name}", uniqueKey = "slipway", enableSql = true)],
      durableObjectStorage = (localDisk = "storage"),
    )),
  ],
);`
}

function serve(directory: string, port: number, log: Log, flags: readonly string[]): Promise<ChildProcess> {
  const args = ['serve', 'config.capnp', `--socket-addr=http=127.0.0.1:${port}`, '--control-fd=3', ...flags]
  const child = spawn(WORKERD, args, { cwd: directory, stdio: ['ignore', 'pipe', 'pipe', 'pipe'] })
  const lines = (fd: number) => createInterface({ input: child.stdio[fd] as Readable })
  let errors = ''
  for (const fd of [1, 2]) lines(fd).on('line', (line) => log.info(line))
  child.stderr?.on('data', (data: Buffer) => (errors += data.toString()))
  return new Promise((resolve, reject) => {
    lines(3).on('line', (line) => {
      // The inspector reports its port too.
      const listening = JSON.parse(line) as { readonly socket?: string }
      if (listening.socket === 'http') resolve(child)
    })
    child.once('error', reject).once('close', () => reject(new Error(`workerd did not start: ${errors}`)))
  })
}
