import { chmodSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, request, type ServerResponse } from 'node:http'
import { join } from 'node:path'
import type { DebianVersion } from './debian-release.ts'
import { diskImage } from './disk-image.ts'
import { isVirtual, openMachine, type Machine } from './machine.ts'
import { openNetwork } from './network.ts'
import { runCommand } from './command.ts'
import { rootFilesystem } from './root-filesystem.ts'
import { openSite } from './site.ts'
import type { KubernetesVersion } from './artifacts/kubernetes.ts'
import type { VirtualMachine } from './virtual-machine.ts'

/** Host number of the first machine. Lower numbers are reserved for manual use. */
const FIRST_NUMBER = 11
const MAX_MACHINES = 20
/** Long enough to build all artifacts from scratch. */
const RESPONSE_TIMEOUT_MS = 3 * 60 * 60_000

/** systemd-nspawn containers boot in seconds; QEMU virtual machines have their own kernel. */
export const MACHINE_KINDS = ['nspawn', 'qemu'] as const
type MachineKind = (typeof MACHINE_KINDS)[number]

/** Runtime files of a running lab: its control socket, SSH key and machine disks. */
export interface LabPaths {
  readonly folder: string
  readonly socket: string
  readonly key: string
  readonly knownHosts: string
  readonly log: string
}

export function labPaths(cacheDir: string): LabPaths {
  const folder = join(cacheDir, 'up')
  return {
    folder,
    socket: join(folder, 'control'),
    key: join(folder, 'key'),
    knownHosts: join(folder, 'known_hosts'),
    log: join(folder, 'log'),
  }
}

export interface LabStatus {
  readonly pid: number
  readonly bridge: string
  readonly debian: string
  readonly files: string
  readonly registry: string
  readonly machines: readonly {
    readonly name: string
    readonly address: string
    readonly user: string
    readonly hostKey: string
    readonly state: 'on' | 'off'
  }[]
}

/**
 * Runs the lab daemon, which owns the machines and servers: they stop when it does. It serves a control socket until it
 * receives `down`.
 */
export async function runDaemon(cacheDir: string, kubernetes: readonly KubernetesVersion[]): Promise<void> {
  const paths = labPaths(cacheDir)
  mkdirSync(paths.folder, { recursive: true, mode: 0o700 })
  const parts = new AsyncDisposableStack()
  try {
    await runCommand('ssh-keygen', '-q', '-t', 'ed25519', '-N', '', '-C', 'lab', '-f', paths.key)
    const network = parts.use(await openNetwork())
    const site = parts.use(await openSite({ network, cacheDir, kubernetes, report: (line) => console.log(line) }))
    const machines = new Map<string, Machine>()

    const status = (): LabStatus => ({
      pid: process.pid,
      bridge: network.bridge,
      debian: site.debian,
      files: site.files,
      registry: site.registry,
      machines: [...machines.values()].map(({ name, address, user, hostKey, isOn }) => ({
        name,
        address,
        user,
        hostKey,
        state: isOn ? 'on' : 'off',
      })),
    })
    const up = async (count: number, kind: MachineKind, debian: DebianVersion): Promise<LabStatus> => {
      const base =
        kind === 'qemu' ? { image: await diskImage(cacheDir) } : { root: await rootFilesystem(cacheDir, debian) }
      if (!(count >= 1 && count <= MAX_MACHINES)) throw new Error(`a lab has 1 to ${MAX_MACHINES} machines`)
      for (let number = machines.size + 1; number <= count; number++) {
        const name = `n-${number}`
        const machine = await openMachine({
          name,
          number: FIRST_NUMBER + number - 1,
          network,
          ...base,
          folder: join(paths.folder, name),
          authorizedKeys: [readFileSync(`${paths.key}.pub`, 'utf8').trim()],
          debian: site.debian,
        })
        parts.use(machine)
        machines.set(name, machine)
      }
      writeFileSync(
        paths.knownHosts,
        [...machines.values()].map(({ address, hostKey }) => `${address} ${hostKey}\n`).join(''),
      )
      await Promise.all([...machines.values()].filter(({ isOn }) => isOn).map((machine) => machine.waitForSsh()))
      return status()
    }
    const one = (name: string): Machine => {
      const machine = machines.get(name)
      if (machine === undefined) throw new Error(`unknown machine ${name}`)
      return machine
    }
    const virtual = (name: string): VirtualMachine => {
      const machine = one(name)
      if (!isVirtual(machine)) throw new Error(`${name} is a container; snapshots need a virtual machine (--kind qemu)`)
      return machine
    }
    let end: () => void = () => undefined
    const stopped = new Promise<void>((resolve) => (end = resolve))
    const verbs: Readonly<Record<string, (of: string, ...more: readonly string[]) => unknown>> = {
      status,
      up: (count, kind, debian) =>
        up(Number(count), kind === 'qemu' ? kind : 'nspawn', debian === '13' ? debian : '12'),
      crash: async (name) => (await one(name).cutPower(), status()),
      off: async (name) => (await one(name).shutDown(), status()),
      on: async (name) => (one(name).powerOn(), await one(name).waitForSsh(), status()),
      console: (name) => one(name).console(),
      save: async (name) => (await virtual(name).save(), status()),
      restore: async (name) => (await virtual(name).restore(), status()),
      down: () => end(),
    }
    const server = createServer((incoming, response) => {
      const [, verb = '', of = '', ...more] = (incoming.url ?? '').split('/')
      void (async () => {
        try {
          send(response, 200, await verbs[verb]?.(of, ...more))
        } catch (error) {
          send(response, 500, error instanceof Error ? error.message : String(error))
        }
      })()
    })
    await new Promise<void>((resolve, reject) => server.once('error', reject).listen(paths.socket, resolve))
    chmodSync(paths.socket, 0o600)
    parts.defer(() => void server.close())
    for (const signal of ['SIGTERM', 'SIGINT'] as const) process.once(signal, end)
    await stopped
  } finally {
    await parts.disposeAsync()
    rmSync(paths.folder, { recursive: true, force: true })
  }
}

function send(response: ServerResponse, status: number, result: unknown): void {
  response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(result ?? {}))
}

/**
 * Sends a request to the lab daemon.
 * @param what - `status`, `up/3`, `crash/n-1`, …
 * @returns The response; `undefined` if the lab is not running.
 * @throws Error with the daemon's error message.
 */
export function callDaemon(cacheDir: string, what: string): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const outgoing = request(
      { socketPath: labPaths(cacheDir).socket, path: `/${what}`, timeout: RESPONSE_TIMEOUT_MS },
      (response) => {
        let text = ''
        response.setEncoding('utf8')
        response.on('data', (part: string) => (text += part))
        response.once('end', () => {
          const body: unknown = JSON.parse(text)
          if (response.statusCode === 200) resolve(body)
          else reject(new Error(String(body)))
        })
      },
    )
    outgoing.once('timeout', () => outgoing.destroy(new Error('the lab daemon did not respond')))
    outgoing.once('error', (error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT' || error.code === 'ECONNREFUSED') resolve(undefined)
      else reject(error)
    })
    outgoing.end()
  })
}
