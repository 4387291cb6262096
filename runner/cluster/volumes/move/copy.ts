// Copies a volume's directory between two hosts. Nothing here changes the source.
import { randomUUID } from 'node:crypto'
import { posix } from 'node:path'
import { DAY_MS, MINUTE_MS } from '../../../../src/core/base/duration.ts'
import { Problem } from '../../../../src/core/base/problem.ts'
import { formatBytes } from '../../../../src/core/base/quantity.ts'
import type { VolumeHost } from '../../../../src/core/model/steps/volumes.ts'
import { shellQuoted } from '../../../clients/shell.ts'
import type { ActionContext } from '../../../executor/action.ts'
import { outputField, runScript } from '../../../host/run-script.ts'
import { shellScript } from '../../../host/shell-script.ts'
import type { Lan } from '../../../lan/lan.ts'

const DIRECTORY = shellScript('cluster/volumes/move/scripts/directory.sh')

/** Enough for several terabytes over gigabit Ethernet. */
export const MOVE_TIMEOUT_MS = 2 * DAY_MS
const STALL_MS = 5 * MINUTE_MS
/** The same files take more blocks on some file systems. */
const ROOM_FACTOR = 1.05
/**
 * ACLs travel as the extended attributes that store them, because `--acls` writes user names, which differ between
 * hosts. The host's SELinux labels are not the volume's.
 */
const TAR =
  "tar --file=- --blocking-factor=128 --numeric-owner --xattrs --xattrs-include='*' --xattrs-exclude=security.selinux"

export interface Copy {
  readonly lan: Pick<Lan, 'remote' | 'fence'>
  readonly context: Pick<ActionContext, 'signal' | 'progress'>
  readonly volume: string
  /** The same on both hosts. */
  readonly path: string
  readonly from: VolumeHost
  readonly to: VolumeHost
}

type Mode =
  | 'measure'
  | 'stamp'
  | 'prepare'
  | 'find-marker'
  | 'remove-marker'
  | 'checksum'
  | 'checksum-copy'
  | 'place'
  | 'discard'
  | 'delete'

/** Runs one mode of the script. @returns a reader of the fields that it printed. */
export async function onHost(
  { lan, context, volume, path }: Omit<Copy, 'from' | 'to'>,
  { node, target, mark }: VolumeHost,
  mode: Mode,
  name = '',
): Promise<(field: string) => string> {
  const stdout = await runScript(lan, target, DIRECTORY, {
    timeoutMs: MOVE_TIMEOUT_MS,
    signal: context.signal,
    mark,
    parameters: { MODE: mode, DIRECTORY: path, STAGING: stagingOf({ volume, path }), NAME: name },
    lastLine: /^finished$/m,
    failure: {
      operation: `handling ${path} on ${node}`,
      code: 'volume.directory',
      remedy: `Fix the reported error on ${node}.`,
      next: 'apply',
    },
  })
  return (field) => outputField(stdout, field)
}

/** `occupied`: the destination has a directory of its own at the path, such as one that an earlier move left. */
type Destination = 'free' | 'occupied' | 'shared'

/** Creates an empty staging directory, and finds out what is at the volume's path on the destination. */
export async function prepareDestination(copy: Copy): Promise<{ state: Destination; freeBytes: number }> {
  const marker = `.slipway-marker-${randomUUID()}`
  const prepared = await onHost(copy, copy.to, 'prepare', marker)
  const freeBytes = Number(prepared('free'))
  if (prepared('exists') === '') return { state: 'free', freeBytes }
  const isShared = (await onHost(copy, copy.from, 'find-marker', marker))('found') !== ''
  await onHost(copy, copy.to, 'remove-marker')
  return { state: isShared ? 'shared' : 'occupied', freeBytes }
}

/** @returns the volume's size in bytes. @throws Problem `volume.no-room` */
export async function assertRoom(copy: Copy, freeBytes: number): Promise<number> {
  const usedBytes = Number((await onHost(copy, copy.from, 'measure'))('used'))
  if (usedBytes * ROOM_FACTOR <= freeBytes) return usedBytes
  throw new Problem({
    code: 'volume.no-room',
    what: `${copy.volume} needs ${formatBytes(usedBytes * ROOM_FACTOR)}, but ${copy.to.node} has ${formatBytes(freeBytes)} free in ${posix.dirname(copy.path)}`,
    where: copy.to.node,
    remedy: `The volume stays on ${copy.from.node}. Free space on ${copy.to.node}, or enlarge its disk.`,
    next: 'apply',
    retry: 'later',
  })
}

/** Streams the directory into the staging directory. */
export async function transfer(copy: Copy, usedBytes: number): Promise<void> {
  const { lan, context, path, from, to } = copy
  const staging = stagingOf(copy)
  let reported: number | undefined
  await lan.remote.pipe(
    {
      target: from.target,
      path,
      command: `${TAR} --create --format=posix --sparse --directory=${shellQuoted(path)} .`,
    },
    {
      target: to.target,
      path: staging,
      command: `${TAR} --extract --same-owner --same-permissions --directory=${shellQuoted(staging)}`,
    },
    {
      timeoutMs: MOVE_TIMEOUT_MS,
      stallMs: STALL_MS,
      signal: context.signal,
      onProgress(bytes) {
        const percent = Math.min(90, 10 * Math.floor((10 * bytes) / Math.max(1, usedBytes)))
        if (percent === reported) return
        reported = percent
        context.progress(`copying ${formatBytes(usedBytes)} to ${to.node}: ${percent}%`)
      },
    },
  )
}

/** What differs between the source and a directory on the destination: the staged copy, or the one at the path. */
export async function differences(copy: Copy, mode: 'checksum' | 'checksum-copy'): Promise<readonly string[]> {
  copy.context.progress('comparing checksums')
  const [source, destination] = await Promise.all([onHost(copy, copy.from, 'checksum'), onHost(copy, copy.to, mode)])
  return ['contents', 'metadata'].filter((field) => source(field) === '' || source(field) !== destination(field))
}

/** A new path beside the volume's, for what is there now. */
export function asidePath({ path }: Copy): string {
  return posix.join(posix.dirname(path), `.slipway-aside-${randomUUID()}`)
}

/** Beside the volume's directory, so that a rename puts it into place. */
function stagingOf({ volume, path }: Pick<Copy, 'volume' | 'path'>): string {
  return posix.join(posix.dirname(path), `.slipway-move-${volume}`)
}
