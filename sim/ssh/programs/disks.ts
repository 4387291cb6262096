import { posix } from 'node:path'
import type { BlockDevice } from '../block-device.ts'
import type { SimHost } from '../host.ts'
import type { Program } from '../program.ts'
import { err, out, parseFlags } from '../program.ts'

/**
 * Exit code of `blkid -p` when it finds nothing. @see https://man7.org/linux/man-pages/man8/blkid.8.html (exit status)
 */
const NOTHING_FOUND = 2
const BLOCK_BYTES = 4096

function deviceAt(host: SimHost, path: string | undefined): BlockDevice | undefined {
  return host.devices.find(({ name }) => path === `/dev/${name}`)
}

/** The first bytes of a device, which are all that scripts compare. */
export function firstBytes(host: SimHost, path: string): Buffer | undefined {
  const device = deviceAt(host, path)
  return device === undefined && path !== '/dev/zero'
    ? undefined
    : Buffer.alloc(BLOCK_BYTES, device?.content === undefined ? 0 : 1)
}

/** A disk's content as tools detect it; unrecognized data counts as none. */
function known({ content }: BlockDevice): BlockDevice['content'] {
  return content?.type === 'raw' ? undefined : content
}

const lsblk: Program = ({ argv, host }) => {
  const { flags, values, rest } = parseFlags(argv, ['-o', '--output'])
  const size = host.spec.diskGiB * 2 ** 30
  if (flags.has('-J') || flags.has('--json')) {
    const bytes = flags.has('-b') ? size : `${host.spec.diskGiB}G`
    const child = { name: 'sda1', size: bytes, type: 'part', fstype: 'ext4', mountpoint: '/', mountpoints: ['/'] }
    return out(
      `${JSON.stringify({ blockdevices: [{ name: 'sda', size: bytes, type: 'disk', fstype: null, mountpoint: null, mountpoints: [null], children: [child] }] }, null, 3)}\n`,
    )
  }
  if (flags.has('--raw')) {
    const columns = (values.get('--output')?.[0] ?? 'NAME').split(',')
    const rows = [
      { NAME: 'sda', SERIAL: '' },
      ...(flags.has('--nodeps') ? [] : [{ NAME: 'sda1', SERIAL: '' }]),
      ...host.devices.flatMap(({ name, disk, content }) => [
        { NAME: name, SERIAL: disk.serial },
        ...(content?.type === 'gpt' && !flags.has('--nodeps') ? [{ NAME: `${name}1`, SERIAL: '' }] : []),
      ]),
    ].filter(({ NAME }) => rest.length === 0 || rest.some((path) => `/dev/${NAME}`.startsWith(path)))
    return out(rows.map((row) => `${columns.map((name) => row[name as 'NAME'] ?? '').join(' ')}\n`).join(''))
  }
  return out(
    `NAME   MAJ:MIN RM SIZE RO TYPE MOUNTPOINTS\nsda      8:0    0  ${host.spec.diskGiB}G  0 disk \n└─sda1   8:1    0  ${host.spec.diskGiB}G  0 part /\n`,
  )
}

/** `blkid -p`, which probes the device. A partition table has no file system type or UUID. */
const blkid: Program = ({ argv, host }) => {
  const { values, rest } = parseFlags(argv, ['-s', '-o'])
  const device = deviceAt(host, rest[0])
  const content = device && known(device)
  if (content === undefined) return out('', NOTHING_FOUND)
  const tags: Readonly<Record<string, string>> =
    content.type === 'gpt' ? { PTTYPE: 'gpt' } : { UUID: content.uuid, TYPE: content.type }
  const wanted = values.get('-s')?.[0]
  const shown = Object.entries(tags).filter(([name]) => wanted === undefined || name === wanted)
  if (values.get('-o')?.[0] === 'value') return out(shown.map(([, value]) => `${value}\n`).join(''))
  return out(`${rest[0]}: ${shown.map(([name, value]) => `${name}="${value}"`).join(' ')}\n`)
}

const wipefs: Program = ({ argv, host }) => {
  const { flags, rest } = parseFlags(argv, ['--output'])
  const device = deviceAt(host, rest[0])
  if (device === undefined) return err(`wipefs: error: ${rest[0]}: probing initialization failed: No such file\n`)
  const { mounted } = device
  if (!flags.has('-a') && !flags.has('--all')) return out(known(device) === undefined ? '' : `${known(device)?.type}\n`)
  if (mounted !== undefined)
    return err(`wipefs: error: ${rest[0]}: probing initialization failed: Device or resource busy\n`)
  delete device.content
  host.mutated(`wipefs ${rest[0]}`)
  return out()
}

const mkfs: Program = ({ argv, host, login }) => {
  const device = deviceAt(host, parseFlags(argv, ['-m', '-L']).rest[0])
  if (device === undefined || login.uid !== 0)
    return err('mke2fs 1.47.0 (5-Feb-2023)\nThe file does not exist and no size was specified.\n')
  if (device.mounted !== undefined) return err(`/dev/${device.name} is mounted; will not make a filesystem here!\n`)
  const files = host.disk.entry('dir', 0o755)
  files.children.set('lost+found', host.disk.entry('dir', 0o700))
  device.content = { type: 'ext4', uuid: host.newUuid(), gib: device.disk.sizeGiB, files }
  host.mutated(`mkfs.ext4 /dev/${device.name}`)
  return out()
}

const dumpe2fs: Program = ({ argv, host }) => {
  const content = deviceAt(host, parseFlags(argv).rest[0])?.content
  if (content?.files === undefined) return err('dumpe2fs: Bad magic number in super-block while trying to open it\n')
  const blocks = (content.gib * 2 ** 30) / BLOCK_BYTES
  return out(
    `Filesystem UUID:          ${content.uuid}\nBlock count:              ${blocks}\nBlock size:               ${BLOCK_BYTES}\n`,
  )
}

const resize2fs: Program = ({ argv, host }) => {
  const device = deviceAt(host, argv[0])
  if (device?.content?.files === undefined) return err('resize2fs: Bad magic number in super-block\n')
  if (device.content.gib !== device.disk.sizeGiB) host.mutated(`resize2fs /dev/${device.name}`)
  device.content.gib = device.disk.sizeGiB
  return out()
}

/** Mounts an /etc/fstab entry. Other mounts succeed without effect. */
const mount: Program = ({ argv, host }) => {
  const { flags, rest } = parseFlags(argv, ['-t', '-o'])
  if (argv.length === 0) return out('/dev/sda1 on / type ext4 (rw,relatime)\n')
  const [path = ''] = rest
  if (rest.length !== 1 || flags.size > 0) return out()
  if (!host.mount(path)) return err(`mount: ${path}: can't find in /etc/fstab.\n`)
  host.mutated(`mount ${path}`)
  return out()
}

const umount: Program = ({ argv, host }) => {
  for (const device of host.devices) if (argv.includes(device.mounted?.path ?? '')) host.unmount(device)
  return out()
}

const chattr: Program = ({ argv, files, cwd, login }) => {
  const [change = '', path = ''] = argv
  if (login.uid !== 0) return err(`chattr: Operation not permitted while setting flags on ${path}\n`)
  files.entryAt(posix.resolve(cwd, path)).immutable = change === '+i'
  return out()
}

/**
 * The util-linux and e2fsprogs commands that scripts use on additional disks. @see
 * https://man7.org/linux/man-pages/man8/lsblk.8.html, wipefs.8.html, mke2fs.8.html and resize2fs.8.html
 */
export const diskPrograms: Readonly<Record<string, Program>> = {
  lsblk,
  blkid,
  wipefs,
  'mkfs.ext4': mkfs,
  dumpe2fs,
  resize2fs,
  mount,
  umount,
  chattr,
  udevadm: () => out(),
}
