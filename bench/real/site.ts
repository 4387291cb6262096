import { spawn } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { loadavg, tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { openMachine, type Machine } from '../../lab/machine.ts'
import { openNetwork } from '../../lab/network.ts'
import { rootFilesystem } from '../../lab/root-filesystem.ts'
import { openSite, type Site } from '../../lab/site.ts'
import { readRunnerConfig } from '../../runner/config.ts'
import { fileKeystore } from '../../runner/state/keystore.ts'
import { fileLanKeys } from '../../runner/state/file-keys.ts'
import { systemClock } from '../../runner/clients/system-clock.ts'

/** The lab's cache directory, shared with the tests on real machines. */
const CACHE_DIR = process.env['LAB_KEPT'] ?? '/var/tmp/debian-lab'
const FIRST_NUMBER = 11
/** Long enough for a first pass on a busy machine. */
export const PASS_TIMEOUT_MS = 15 * 60_000

/** Freshly installed hosts, which are stopped and removed on disposal. */
export type Hosts = AsyncDisposable & { readonly hosts: readonly Machine[] }

/** An air-gapped lab site and the credentials for its hosts. */
export interface BenchSite extends AsyncDisposable {
  /** A scratch directory. */
  readonly folder: string
  readonly site: Site
  readonly runnerYaml: string
  readonly keyFile: string
  /** Arguments for non-interactive `ssh` with the key. */
  readonly ssh: readonly string[]
  /** Serves a file from the site and returns its URL. */
  publish(path: string, content: string): string
  /**
   * Starts hosts and waits for cloud-init.
   * @param label - A name for this set, unique within the benchmark.
   * @param from - The number of other hosts that run at the same time.
   */
  fresh(count: number, label: string, from?: number): Promise<Hosts>
  /** CPU seconds that the hosts have used since boot, with cgroup v1 or v2. */
  cpuSeconds(hosts: readonly Machine[]): Promise<number>
}

export async function openBenchSite(): Promise<BenchSite> {
  const parts = new AsyncDisposableStack()
  try {
    const temporary = (path: string): string =>
      parts.adopt(mkdtempSync(path), (made) => rmSync(made, { recursive: true, force: true }))
    const folder = temporary(join(tmpdir(), 'slipway-bench-'))
    const disks = temporary(join(CACHE_DIR, 'bench-'))
    const more = join(folder, 'files')
    mkdirSync(more)
    const root = await rootFilesystem(CACHE_DIR)
    const network = parts.use(await openNetwork())
    const site = parts.use(
      await openSite({
        network,
        cacheDir: CACHE_DIR,
        kubernetes: ['1.36.3'],
        extraFiles: more,
        report: (line) => console.log(line),
      }),
    )
    const runnerYaml = join(folder, 'runner.yaml')
    writeFileSync(runnerYaml, 'connections: {}\n', { mode: 0o600 })
    const keystore = fileKeystore(readRunnerConfig(runnerYaml).state)
    const keys = await fileLanKeys(keystore, 'local', 'any', systemClock).site()
    const keyFile = join(folder, 'key')
    writeFileSync(keyFile, keys.privateKey, { mode: 0o600 })
    const ssh = [
      '-F',
      'none',
      '-i',
      keyFile,
      ...['StrictHostKeyChecking=no', 'UserKnownHostsFile=/dev/null', 'LogLevel=ERROR'].flatMap((one) => ['-o', one]),
    ]
    return {
      folder,
      site,
      runnerYaml,
      keyFile,
      ssh,
      publish(path, content) {
        writeFileSync(join(more, path), content)
        return `${site.files}/${path}`
      },
      async fresh(count, label, from = 0) {
        const own = new AsyncDisposableStack()
        try {
          const hosts: Machine[] = []
          for (let at = from; at < from + count; at++) {
            const options = { network, root, authorizedKeys: [keys.publicKey], debian: site.debian }
            const folderOfHost = join(disks, `${label}-${at}`)
            hosts.push(
              own.use(
                await openMachine({ ...options, folder: folderOfHost, name: `n-${at + 1}`, number: FIRST_NUMBER + at }),
              ),
            )
          }
          await Promise.all(hosts.map((host) => host.waitForSsh()))
          for (const { user, address } of hosts)
            await run('ssh', [...ssh, `${user}@${address}`, 'cloud-init status --wait'])
          return { hosts, [Symbol.asyncDispose]: () => own.disposeAsync() }
        } catch (error) {
          await own.disposeAsync()
          throw error
        }
      },
      async cpuSeconds(hosts) {
        const look =
          "cat /sys/fs/cgroup/cpuacct/cpuacct.usage 2>/dev/null || sed -n 's/^usage_usec \\(.*\\)/\\1000/p' /sys/fs/cgroup/cpu.stat"
        const said = await Promise.all(
          hosts.map(({ user, address }) => run('ssh', [...ssh, `${user}@${address}`, look])),
        )
        return said.reduce((sum, nanoseconds) => sum + Number(nanoseconds) / 1e9, 0)
      },
      [Symbol.asyncDispose]: () => parts.disposeAsync(),
    }
  } catch (error) {
    await parts.disposeAsync()
    throw error
  }
}

/** Runs a command to completion and returns its output. */
export async function run(
  program: string,
  parameters: readonly string[],
  input = '',
  environment: Readonly<Record<string, string>> = {},
): Promise<string> {
  const child = spawn(program, parameters, {
    stdio: ['pipe', 'pipe', 'pipe'],
    env: { ...process.env, ...environment },
    timeout: PASS_TIMEOUT_MS,
  })
  // Ignore EPIPE from a command that exits without reading its input.
  child.stdin.on('error', () => undefined)
  child.stdin.end(input)
  const ended = new Promise<number | null>((resolve, reject) => {
    child.once('error', reject)
    child.once('close', resolve)
  })
  const [said, complained] = await Promise.all([text(child.stdout), text(child.stderr)])
  if ((await ended) !== 0) throw new Error(`${program}: ${said.slice(-2_000)}${complained.slice(-2_000)}`)
  return said
}

export async function seconds(work: () => Promise<void>): Promise<number> {
  const start = performance.now()
  await work()
  return (performance.now() - start) / 1_000
}

export const median = (numbers: readonly number[]): number =>
  numbers.toSorted((a, b) => a - b)[Math.floor(numbers.length / 2)] ?? Number.NaN
export const load = (): string => loadavg()[0]?.toFixed(1) ?? ''
