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

/** Shared with the tests on real machines. */
const KEPT = process.env['LAB_KEPT'] ?? '/var/tmp/debian-lab'
const FIRST_NUMBER = 11
/** A first pass on a machine where others build. */
export const PATIENCE_MS = 15 * 60_000

/** Hosts that have just been installed; disposing of them switches them off and removes them. */
export type Hosts = AsyncDisposable & { readonly hosts: readonly Machine[] }

/** A site without an uplink, and the credentials of who works on it. */
export interface Place extends AsyncDisposable {
  /** For files of the bench. */
  readonly folder: string
  readonly site: Site
  readonly runnerYaml: string
  readonly keyFile: string
  /** For `ssh`: the key, and no questions. */
  readonly ssh: readonly string[]
  /** Puts a file among those of the site; returns its address. */
  publish(path: string, content: string): string
  /**
   * Hosts whose cloud-init is done.
   * @param label - Of this set, once per bench.
   * @param from - How many others there are at the same time.
   */
  fresh(count: number, label: string, from?: number): Promise<Hosts>
  /** Seconds of a processor that hosts have used since they were switched on, by both versions of control groups. */
  processorSeconds(hosts: readonly Machine[]): Promise<number>
}

export async function openPlace(): Promise<Place> {
  const parts = new AsyncDisposableStack()
  try {
    const temporary = (path: string): string =>
      parts.adopt(mkdtempSync(path), (made) => rmSync(made, { recursive: true, force: true }))
    const folder = temporary(join(tmpdir(), 'slipway-bench-'))
    const disks = temporary(join(KEPT, 'bench-'))
    const more = join(folder, 'files')
    mkdirSync(more)
    const root = await rootFilesystem(KEPT)
    const network = parts.use(await openNetwork())
    const site = parts.use(
      await openSite({ network, kept: KEPT, kubernetes: ['1.36.3'], more, report: (line) => console.log(line) }),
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
          await Promise.all(hosts.map((host) => host.answers()))
          for (const { user, address } of hosts)
            await run('ssh', [...ssh, `${user}@${address}`, 'cloud-init status --wait'])
          return { hosts, [Symbol.asyncDispose]: () => own.disposeAsync() }
        } catch (error) {
          await own.disposeAsync()
          throw error
        }
      },
      async processorSeconds(hosts) {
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

/** Runs a program to its end; what it printed. */
export async function run(
  program: string,
  parameters: readonly string[],
  input = '',
  environment: Readonly<Record<string, string>> = {},
): Promise<string> {
  const child = spawn(program, parameters, {
    stdio: ['pipe', 'pipe', 'pipe'],
    env: { ...process.env, ...environment },
    timeout: PATIENCE_MS,
  })
  // A program that ends early leaves nobody to read the rest.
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
