// Measures local-path volumes and the room for them. A claim's request is no measure, because nothing enforces it.
import { Problem } from '../../src/core/base/problem.ts'
import { getOwn } from '../../src/core/base/records.ts'
import type { Facts } from '../../src/core/model/facts.ts'
import { type MovableVolume, parentDirectory, type VolumeUsage } from '../../src/core/model/facts/local-path.ts'
import { providerOf } from '../../src/core/providers/index.ts'
import type { ClusterSpec, Machine } from '../../src/core/spec/cluster-spec.ts'
import { readScript } from '../host/run-script.ts'
import { shellScript } from '../host/shell-script.ts'
import { targetOf } from '../host/ssh-target.ts'
import type { Lan } from '../lan/lan.ts'

const VOLUME_USAGE = shellScript('facts/scripts/volume-usage.sh')
/** `du` reads every inode, so the volumes of a machine that stays are measured rarely and briefly. */
const REUSE_MS = 15 * 60_000
const LIMITS = {
  staying: { volumeSeconds: 10, totalSeconds: 5 },
  leaving: { volumeSeconds: 60, totalSeconds: 60 },
} as const
const LOGIN_MS = 30_000
const KIB = 1024

/** Adds the disk usage of every reachable host, and the nodes whose VM is gone. Reads nothing if no volume can move. */
export async function withVolumeUsage(
  { spec, lan, reachable }: { readonly spec: ClusterSpec; readonly lan: Lan; readonly reachable: readonly Machine[] },
  now: Facts,
  before: Facts | undefined,
): Promise<Facts> {
  const { kubernetes } = now
  const local = kubernetes?.localPath
  if (kubernetes === undefined || local === undefined || local.volumes.length === 0) return now
  const measured = await Promise.all(
    reachable.map(async (machine) => {
      const earlier = getOwn(before?.volumeUsage ?? {}, machine.name)
      const usage = await measure(
        machine,
        local.volumes,
        spec.machines.includes(machine) ? { earlier } : 'leaving',
        lan,
      )
      return usage === undefined ? [] : [[machine.name, usage] as const]
    }),
  )
  // Once a machine has left the spec, nothing tells a VM that was deleted from a host that is switched off.
  const goneNodes = [...new Set(local.volumes.map(({ node }) => node))].filter((name) => {
    if (getOwn(kubernetes.nodes, name)?.ready !== false) return false
    const machine = spec.machines.find((one) => one.name === name)
    if (machine !== undefined) return providerOf(machine).presence(now, machine) === 'missing'
    return before?.kubernetes?.localPath?.goneNodes?.includes(name) === true
  })
  return {
    ...now,
    volumeUsage: Object.fromEntries(measured.flat()),
    kubernetes: { ...kubernetes, localPath: { ...local, ...(goneNodes.length > 0 && { goneNodes }) } },
  }
}

/** @returns `undefined` if the host could not be read. */
async function measure(
  machine: Machine,
  all: readonly MovableVolume[],
  state: 'leaving' | { readonly earlier: VolumeUsage | undefined },
  lan: Lan,
): Promise<VolumeUsage | undefined> {
  const now = lan.clock.now()
  const own = all.filter(({ node }) => node === machine.name)
  const earlier = state === 'leaving' ? undefined : state.earlier
  const reused = earlier && Math.abs(now - Date.parse(earlier.measuredAt)) < REUSE_MS ? earlier : undefined
  const wanted = own.filter(({ name }) => reused === undefined || !Object.hasOwn(reused.volumes, name))
  const { volumeSeconds, totalSeconds } = LIMITS[state === 'leaving' ? state : 'staying']
  const parameters = {
    DIRECTORIES: [...new Set(all.map(parentDirectory))].join('\n'),
    VOLUMES: wanted.map(({ path }) => path).join('\n'),
    VOLUME_SECONDS: String(volumeSeconds),
    TOTAL_SECONDS: String(totalSeconds),
  }
  const timeoutMs = LOGIN_MS + (volumeSeconds + totalSeconds) * 1_000
  const stdout = await readScript(lan, targetOf(machine, lan), VOLUME_USAGE, { timeoutMs, parameters }).catch(
    (error: unknown) => {
      if (error instanceof Problem) return undefined
      throw error
    },
  )
  if (stdout === undefined) return undefined
  const sizes = new Map(
    [...stdout.matchAll(/^volume\t(.+)\t(\d{0,15})$/gm)].map(([, path, kib]) => [path, kib ? Number(kib) * KIB : null]),
  )
  const volumes = own.flatMap(({ name, path }) => {
    const bytes = sizes.has(path) ? sizes.get(path) : getOwn(reused?.volumes ?? {}, name)
    return bytes === undefined ? [] : [[name, bytes] as const]
  })
  const disks = [...stdout.matchAll(/^disk\t(.{1,4096})\t(\d{1,15})\t(\d{1,15})\t(.{1,600})$/gm)].map(
    ([, path = '', size, free, mount = '']) =>
      [path, { mount, sizeBytes: Number(size) * KIB, freeBytes: Number(free) * KIB }] as const,
  )
  return {
    measuredAt: reused?.measuredAt ?? new Date(now).toISOString(),
    volumes: Object.fromEntries(volumes),
    disks: Object.fromEntries(disks),
  }
}
