import { spawn, type ChildProcess } from 'node:child_process'
import { appendFileSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { acceleratorArgs, detectAccelerator } from './accelerator.ts'
import { waitForSsh, type Guest, type GuestNetworkInterface } from './guest.ts'
import type { DiskImage } from './disk-image.ts'
import { callGuestAgent } from './guest-agent.ts'
import type { LabNetwork } from './network.ts'
import { runCommand } from './command.ts'
import { qmpCommand, qmpJob } from './qemu-monitor.ts'
import { writeSeedDrive } from './seed-drive.ts'
import type { Seed } from './seed.ts'

/** An emulated boot takes 20 seconds on an idle host and over a minute on a busy one. */
const BOOT_MS = 300_000
/** Time for QEMU to allocate its memory and open its sockets. */
const START_MS = 20_000
/** systemd's default stop timeout, plus a margin. */
const SHUTDOWN_MS = 180_000
/** Long enough to wait for cloud-init on a busy host. */
const SCRIPT_MS = 300_000
const POLL_INTERVAL_MS = 100
const CONSOLE_LINES = 20
const SAVED = 'saved'

export interface VirtualMachineOptions {
  readonly name: string
  /** Host number in the network, 2 to 250. */
  readonly number: number
  readonly network: LabNetwork
  /** MAC address of the only interface. */
  readonly mac: string
  readonly image: DiskImage
  readonly cores: number
  readonly memoryMiB: number
  /** At least 2. */
  readonly diskGiB: number
  /** Directory for the disk; removed with the machine. */
  readonly folder: string
  readonly seed: Seed
  /** `http://…/debian`, reachable from the machine. */
  readonly debian: string
}

/** A QEMU virtual machine with its own kernel, clock and disk. */
export interface VirtualMachine extends Guest {
  /**
   * Sends a guest agent command, e.g. `guest-get-osinfo`.
   * @returns `undefined` while the agent is not responding.
   */
  agent(
    command: string,
    parameters?: Readonly<Record<string, unknown>>,
  ): Promise<{ readonly answer: unknown } | undefined>
  /** Hard reset, without a shutdown. */
  reset(): Promise<void>
  /** Saves a snapshot of memory and disk, replacing the previous one. The machine keeps running. */
  save(): Promise<void>
  /** Restores the snapshot in seconds, whether the machine is on or off, and sets its clock. */
  restore(): Promise<void>
  /** Changes the seed or grows the disk for the next start. The machine must be off. */
  reconfigure(changes: Pick<VirtualMachineOptions, 'seed' | 'cores' | 'memoryMiB' | 'diskGiB'>): Promise<void>
}

/** Creates a virtual machine's disk and seed without starting it. */
export async function openVirtualMachine(options: VirtualMachineOptions): Promise<VirtualMachine> {
  const { name, number, network, image, folder } = options
  const address = network.address(number)
  mkdirSync(folder, { recursive: true })
  const file = (path: string): string => join(folder, path)
  const [disk, seedDrive, consoleFile] = [file('disk.qcow2'), file('seed.iso'), file('console')]
  const [monitor, agentSocket, plug] = [file('monitor'), file('agent'), file('plug')]
  // QEMU creates the tap device, so it disappears however QEMU exits.
  writeFileSync(plug, `#!/bin/sh\nip link set "$1" master ${network.bridge} up\n`, { mode: 0o755 })
  appendFileSync(consoleFile, '')
  const kind = await detectAccelerator(image)
  if (!existsSync(disk))
    await runCommand('qemu-img', 'create', '-q', '-f', 'qcow2', '-F', 'qcow2', '-b', image.disk, disk)

  let fitted = options as Pick<VirtualMachineOptions, 'seed' | 'cores' | 'memoryMiB' | 'diskGiB'>
  const fit = async (changes: typeof fitted): Promise<void> => {
    fitted = changes
    await runCommand('qemu-img', 'resize', '-q', '-f', 'qcow2', disk, `${fitted.diskGiB}G`)
    await writeSeedDrive(seedDrive, fitted.seed)
  }
  await fit(fitted)

  let wanted = false
  let process: ChildProcess | undefined
  const hardware = (): readonly (readonly [flag: string, value: string])[] => [
    ['-name', name],
    ['-machine', 'q35'],
    ['-smp', String(fitted.cores)],
    ['-m', String(fitted.memoryMiB)],
    ['-display', 'none'],
    ['-chardev', `file,id=console,path=${consoleFile},append=on`],
    ['-serial', 'chardev:console'],
    ['-qmp', `unix:${monitor},server=on,wait=off`],
    // Guest writes reach at least the host's page cache, which is enough to survive a power cut of the guest.
    ['-drive', `file=${disk},format=qcow2,if=none,id=drive,node-name=disk,cache=unsafe,discard=unmap`],
    ['-device', 'virtio-blk-pci,drive=drive'],
    ['-drive', `file=${seedDrive},format=raw,if=none,id=seed,readonly=on`],
    ['-device', 'virtio-scsi-pci'],
    ['-device', 'scsi-cd,drive=seed'],
    ['-netdev', `tap,id=lan,ifname=${network.bridge}-${number},script=${plug},downscript=no`],
    ['-device', `virtio-net-pci,netdev=lan,mac=${options.mac},romfile=`],
    ['-device', 'virtio-rng-pci'],
    ['-device', 'virtio-serial'],
    ['-chardev', `socket,id=agent,path=${agentSocket},server=on,wait=off`],
    ['-device', 'virtserialport,chardev=agent,name=org.qemu.guest_agent.0'],
    ['-kernel', image.kernel],
    ['-initrd', image.initrd],
    ['-append', `root=LABEL=root ro console=ttyS0 quiet mitigations=off lab.debian=${options.debian}`],
  ]
  const start = (...more: readonly string[]): void => {
    const parameters = ['-no-user-config', '-nodefaults', ...acceleratorArgs(kind), ...hardware().flat(), ...more]
    const child = spawn('setpriv', ['--pdeathsig', 'KILL', 'qemu-system-x86_64', ...parameters], {
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    const keep = (part: Buffer): void => appendFileSync(consoleFile, part)
    child.stdout.on('data', keep)
    child.stderr.on('data', keep)
    child.once('exit', () => {
      if (process !== child) return
      process = undefined
      wanted = false
    })
    process = child
  }
  const ended = async (child: ChildProcess, end: () => unknown): Promise<void> => {
    wanted = false
    const closed = new Promise((resolve) => child.once('close', resolve))
    await end()
    await closed
  }
  const cutPower = async (): Promise<void> => {
    wanted = false
    const child = process
    if (child !== undefined) await ended(child, () => child.kill('SIGKILL'))
  }
  /** The monitor socket takes a moment to appear. */
  const ready = async (): Promise<void> => {
    const until = Date.now() + START_MS
    while ((await qmpCommand(monitor, 'query-status')) === undefined) {
      if (process === undefined || Date.now() > until) throw new Error(`${name} failed to start: ${said()}`)
      await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL_MS))
    }
  }
  const said = (): string => readFileSync(consoleFile, 'utf8').split('\n').slice(-CONSOLE_LINES).join('\n')

  // The agent's port accepts one client at a time.
  let asked: Promise<unknown> = Promise.resolve()
  let messages = 0
  const agent: VirtualMachine['agent'] = (command, parameters) => {
    const next = asked.then(() => callGuestAgent(agentSocket, (messages += 2), command, parameters))
    asked = next.catch(() => undefined)
    return next
  }
  const answered = async <T>(command: string, parameters?: Readonly<Record<string, unknown>>): Promise<T> => {
    const found = await agent(command, parameters)
    if (found === undefined) throw new Error(`${name}: the guest agent did not respond to ${command}`)
    return found.answer as T
  }

  const machine: VirtualMachine = {
    name,
    address,
    console: said,
    waitForSsh: () => waitForSsh(machine, BOOT_MS, () => wanted),
    get isOn() {
      return process !== undefined
    },
    cutPower,
    async shutDown() {
      const child = process
      if (child === undefined) return cutPower()
      const late = setTimeout(() => child.kill('SIGKILL'), SHUTDOWN_MS)
      await ended(child, () => qmpCommand(monitor, 'system_powerdown'))
      clearTimeout(late)
    },
    powerOn() {
      if (process !== undefined) return
      wanted = true
      start()
    },
    async run(script) {
      const { pid } = await answered<{ readonly pid: number }>('guest-exec', {
        path: '/bin/sh',
        arg: ['-c', script],
        'capture-output': true,
      })
      const until = Date.now() + SCRIPT_MS
      for (;;) {
        const status = await answered<ExecStatus>('guest-exec-status', { pid })
        const [output, problem] = [status['out-data'], status['err-data']].map((text) =>
          Buffer.from(text ?? '', 'base64').toString('utf8'),
        )
        if (status.exited && status.exitcode === 0) return output ?? ''
        if (status.exited) throw new Error(`${name}: ${script}: ${status.exitcode} ${problem?.trim()}`)
        if (Date.now() > until) throw new Error(`${name}: ${script}: timed out after ${SCRIPT_MS / 1_000} s`)
        await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL_MS))
      }
    },
    async interfaces() {
      if (process === undefined) return undefined
      const found = await agent('guest-network-get-interfaces')
      return found === undefined ? undefined : interfacesOf(found.answer as readonly AgentInterface[])
    },
    agent,
    reset: async () => void (await qmpCommand(monitor, 'system_reset')),
    async save() {
      const saved = (await qmpCommand(monitor, 'query-named-block-nodes', { flat: true })) as
        | readonly BlockNode[]
        | undefined
      if (saved === undefined) throw new Error(`${name} is off`)
      const there = saved
        .find((node) => node['node-name'] === 'disk')
        ?.image.snapshots?.some((one) => one.name === SAVED)
      if (there === true) await qmpJob(monitor, 'snapshot-delete', { tag: SAVED, devices: ['disk'] })
      await qmpJob(monitor, 'snapshot-save', { tag: SAVED, vmstate: 'disk', devices: ['disk'] })
    },
    async restore() {
      if (process === undefined) start('-S')
      wanted = true
      await ready()
      await qmpJob(monitor, 'snapshot-load', { tag: SAVED, vmstate: 'disk', devices: ['disk'] })
      await qmpCommand(monitor, 'cont')
      await agent('guest-set-time', { time: Date.now() * NANOSECONDS_A_MS })
    },
    async reconfigure(changes) {
      if (process !== undefined) throw new Error(`${name} is on`)
      await fit(changes)
    },
    async [Symbol.asyncDispose]() {
      await cutPower()
      rmSync(folder, { recursive: true, force: true })
    },
  }
  return machine
}

const NANOSECONDS_A_MS = 1_000_000

interface ExecStatus {
  readonly exited: boolean
  readonly exitcode?: number
  readonly 'out-data'?: string
  readonly 'err-data'?: string
}

interface BlockNode {
  readonly 'node-name': string
  readonly image: { readonly snapshots?: readonly { readonly name: string }[] }
}

/** An entry of the `guest-network-get-interfaces` response. */
interface AgentInterface {
  readonly name: string
  readonly 'hardware-address'?: string
  readonly 'ip-addresses'?: readonly {
    readonly 'ip-address': string
    readonly 'ip-address-type': 'ipv4' | 'ipv6'
    readonly prefix: number
  }[]
}

function interfacesOf(list: readonly AgentInterface[]): readonly GuestNetworkInterface[] {
  return list.map((one) => ({
    name: one.name,
    mac: one['hardware-address'] ?? '',
    addresses: (one['ip-addresses'] ?? []).map((found) => ({
      address: found['ip-address'],
      prefix: found.prefix,
      family: found['ip-address-type'],
    })),
  }))
}
