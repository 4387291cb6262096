import { spawn, type ChildProcess } from 'node:child_process'
import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { release } from 'node:os'
import { dirname, join } from 'node:path'
import { waitForSsh, type Guest, type GuestNetworkInterface } from './guest.ts'
import { controlGroups } from './cgroups.ts'
import { containerWorkarounds, tuneHostKernel } from './container-workarounds.ts'
import { DEBIAN_RELEASES } from './debian-release.ts'
import type { LabNetwork } from './network.ts'
import { runCommand } from './command.ts'
import type { Seed } from './seed.ts'

/** A boot takes two seconds on an idle host and ten times as long on a busy one. */
const BOOT_MS = 90_000
/** systemd's default stop timeout, plus a margin. */
const SHUTDOWN_MS = 120_000
const CONSOLE_LINES = 20
/** Exit code of systemd-nspawn when the container requests a reboot. */
const REBOOT = 133

export interface ContainerOptions {
  readonly name: string
  /** Host number in the network, 2 to 250. */
  readonly number: number
  readonly network: LabNetwork
  /** MAC address of the only interface. */
  readonly mac: string
  /** The base root file system, used read-only. */
  readonly root: string
  /** Directory for the machine's writes; removed with the machine. */
  readonly folder: string
  readonly seed: Seed
  /** `http://…/debian`, reachable from the machine. */
  readonly debian: string
}

/** Boots a root file system in a systemd-nspawn container. */
export async function openContainer(options: ContainerOptions): Promise<Guest> {
  const { name, network, root, folder, seed } = options
  const address = network.address(options.number)
  const write = (path: string, text: string, mode = 0o644): void => {
    const full = join(folder, 'changes', path)
    mkdirSync(dirname(full), { recursive: true })
    writeFileSync(full, text, { mode })
  }
  for (const part of ['changes', 'work', 'root', ...PLAIN.map((path) => `data/${path}`)])
    mkdirSync(join(folder, part), { recursive: true })
  const groups = controlGroups(`${network.bridge}-${name}`)
  // A killed lab leaves the cgroups of its pods.
  await groups.empty()
  for (const [path, text] of [
    ['user-data', seed.userData],
    ['meta-data', seed.metaData],
    ['network-config', seed.networkConfig],
  ] as const)
    write(`var/lib/cloud/seed/nocloud/${path}`, text, 0o600)
  // Generating all three host key types takes a second, and no client uses the RSA key.
  write('etc/cloud/cloud.cfg.d/91_keys.cfg', 'ssh_genkeytypes: [ecdsa, ed25519]\n')
  // There is no IPv6 router, and each boot would wait 13 seconds for one before starting SSH.
  write('etc/systemd/network/10-cloud-init-eth0.network.d/lab.conf', '[Network]\nIPv6AcceptRA=no\n')
  // Debian's signature was verified when the lab downloaded the index, which has not left this host since.
  const codename = codenameOf(root)
  write('etc/apt/sources.list', `deb [trusted=yes] ${options.debian} ${codename} main\n`)
  // A default cluster installs security updates. The tests on Debian 12 bring an archive with known contents instead.
  if (codename !== DEBIAN_RELEASES['12'].codename)
    write('etc/apt/sources.list.d/security.list', `deb ${options.debian}-security ${codename}-security main\n`)
  write('etc/lab/hardware-address', `${options.mac}\n`)
  const { files, inside } = containerWorkarounds(release(), groups.folders, folder)
  for (const { path, text, mode } of files) write(path, text, mode)
  tuneHostKernel()

  const consoleFile = join(folder, 'console')
  let wanted = false
  let process: ChildProcess | undefined
  const start = (): void => {
    const child = spawn('bash', ['-c', BOOT, 'machine', ...PLAIN.map(bound), ...inside], {
      stdio: ['ignore', 'pipe', 'pipe'],
      env: {
        PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
        LC_ALL: 'C',
        NAME: name,
        BRIDGE: network.bridge,
        LOWER: root,
        FOLDER: folder,
        GROUPS_LIST: groups.folders.join('\n'),
        KERNEL: release(),
        // Let the container change its own network sysctls.
        SYSTEMD_NSPAWN_API_VFS_WRITABLE: 'network',
      },
    })
    const keep = (part: Buffer): void => appendFileSync(consoleFile, part)
    child.stdout.on('data', keep)
    child.stderr.on('data', keep)
    child.once('exit', (code) => {
      process = undefined
      if (!wanted || code !== REBOOT) return
      groups.empty().then(
        () => wanted && start(),
        (error: unknown) => appendFileSync(consoleFile, `restart failed: ${String(error)}\n`),
      )
    })
    process = child
  }
  const bound = (path: string): string => `--bind=${folder}/data/${path}:/var/lib/${path}`
  /** Addresses are polled constantly, and reading this file is cheaper than scanning all of the host's processes. */
  const children = (pid: number | undefined): readonly number[] => {
    if (pid === undefined) return []
    try {
      return readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ').filter(Boolean).map(Number)
    } catch {
      return []
    }
  }
  const nspawn = (): number | undefined => children(process?.pid)[0]
  const ended = async (child: ChildProcess, end: () => unknown): Promise<void> => {
    wanted = false
    const closed = new Promise((resolve) => child.once('close', resolve))
    await end()
    await closed
    // Unfinished connections keep the network namespace alive for a minute, and it would go on answering at this address.
    // The link is already gone if there were none.
    await runCommand('ip', 'link', 'delete', `vb-${network.bridge}-${name}`).catch(() => undefined)
    await groups.empty()
  }
  const cutPower = async (): Promise<void> => {
    wanted = false
    const child = process
    if (child !== undefined) await ended(child, () => child.kill('SIGKILL'))
  }
  const said = (): string => readFileSync(consoleFile, 'utf8').split('\n').slice(-CONSOLE_LINES).join('\n')
  appendFileSync(consoleFile, '')
  const container: Guest = {
    name,
    address,
    console: said,
    waitForSsh: () => waitForSsh(container, BOOT_MS, () => wanted),
    get isOn() {
      return process !== undefined
    },
    cutPower,
    async shutDown() {
      const child = process
      const pid = nspawn()
      if (child === undefined || pid === undefined) return cutPower()
      const late = setTimeout(() => child.kill('SIGKILL'), SHUTDOWN_MS)
      await ended(child, () => globalThis.process.kill(pid, 'SIGTERM'))
      clearTimeout(late)
    },
    powerOn() {
      if (wanted) return
      wanted = true
      start()
    },
    async run(script) {
      const leader = children(nspawn())[0]
      if (leader === undefined) throw new Error(`${name} is off`)
      return runCommand('nsenter', '--all', `--target=${leader}`, 'sh', '-c', script)
    },
    async interfaces() {
      const leader = children(nspawn())[0]
      if (leader === undefined) return undefined
      const said = await runCommand('nsenter', '--net', `--target=${leader}`, 'ip', '-json', 'address').catch(
        () => '[]',
      )
      return interfacesOf(JSON.parse(said) as readonly IpAddress[])
    },
    async [Symbol.asyncDispose]() {
      await cutPower()
      await groups.remove()
      // Removing gigabytes can be slow on a disk that discards blocks, so do not block the event loop.
      await rm(folder, { recursive: true, force: true })
    },
  }
  return container
}

function codenameOf(root: string): string {
  const codename = /^VERSION_CODENAME=(\w+)$/m.exec(readFileSync(join(root, 'usr/lib/os-release'), 'utf8'))?.[1]
  if (codename === undefined) throw new Error(`${root} is not a Debian root file system`)
  return codename
}

/** What `ip -json address` prints. */
interface IpAddress {
  readonly ifname: string
  readonly address: string
  readonly addr_info: readonly {
    readonly family: 'inet' | 'inet6'
    readonly local: string
    readonly prefixlen: number
  }[]
}

function interfacesOf(list: readonly IpAddress[]): readonly GuestNetworkInterface[] {
  return list.map(({ ifname, address, addr_info: addresses }) => ({
    name: ifname,
    mac: address,
    addresses: addresses.map(({ family, local, prefixlen }) => ({
      address: local,
      prefix: prefixlen,
      family: family === 'inet' ? ('ipv4' as const) : ('ipv6' as const),
    })),
  }))
}

/**
 * Directories under /var/lib that bypass the overlay: overlays cannot be nested, and databases need a plain file
 * system.
 */
const PLAIN = ['containerd', 'containers', 'etcd', 'kubelet'] as const

/**
 * The container has its own mount and PID namespaces and dies with its parent process. Even if the parent is killed,
 * only the bridge, empty cgroups and a directory remain.
 */
const BOOT = `
set -eu
if [ "\${1:-}" != inner ]; then
  while read -r group; do [ -z "$group" ] || echo $$ > "$group/cgroup.procs"; done <<< "$GROUPS_LIST"
  exec setpriv --pdeathsig KILL unshare --mount --propagation private --pid --fork --kill-child=KILL --mount-proc bash -c "$BASH_EXECUTION_STRING" machine inner "$@"
fi
shift
mount -t overlay overlay -o "lowerdir=$LOWER,upperdir=$FOLDER/changes,workdir=$FOLDER/work" "$FOLDER/root"
[ ! -d "$FOLDER/root/usr/lib/modules/$KERNEL" ] || chroot "$FOLDER/root" depmod "$KERNEL"
# The kernel may still hold an interface of this name from a previous machine.
ip link delete "vb-$BRIDGE-$NAME" 2>/dev/null || true
keep=
[ -d /run/systemd/system ] || keep=--keep-unit
exec systemd-nspawn -q -D "$FOLDER/root" --boot --machine="$BRIDGE-$NAME" --hostname="$NAME" --register=no $keep --network-bridge="$BRIDGE" \\
  --resolv-conf=off --timezone=off --link-journal=no --console=pipe "$@"
`
