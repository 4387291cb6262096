import { type ClusterShape, STARTER_SHAPE, type VmSize } from '../../../templates/starters/cluster.ts'
import { parseAddress } from '../../core/base/ipv4.ts'
import { mebibytes } from '../../core/base/quantity.ts'
import { MIN_CONTROL_PLANE, MIN_DISK_GIB, MIN_WORKER } from '../../core/catalog/machine-sizes.ts'
import { spellingOf } from '../../core/spec/normalize/spelling.ts'
import { size } from '../../core/spec/notation.ts'
import { invalidOption } from './invalid-option.ts'

export interface ShapeOptions {
  readonly controlPlanes?: string
  readonly workers?: string
  readonly controlPlaneSize?: string
  readonly workerSize?: string
}

export const SHAPE_OPTIONS = [
  ['--control-planes <count>', 'Number of control plane VMs: 1, or 3 behind a kube-vip address (default: 1)'],
  ['--workers <count>', 'Number of worker VMs; with 0, the control planes run your pods (default: 2)'],
  [
    '--control-plane-size <size>',
    "Cores, memory and disk of each control plane (default: `2,4GiB,40GiB`, or without workers a worker's)",
  ],
  ['--worker-size <size>', 'Cores, memory and disk of each worker (default: `4,8GiB,60GiB`)'],
] as const

/** Unlike the options above, it also applies to existing hosts. */
export const VIRTUAL_ADDRESS_OPTION = [
  '--endpoint <address>',
  "Unused address that kube-vip serves for the API (default: a single control plane's own; for three, the one after the VMs')",
] as const

/** Accepts a prefix length, as the cluster file does. */
export function parseVirtualAddress(text: string): number | undefined {
  return parseAddress(text.replace(/\/\d{1,2}$/, ''))
}

/** More is most likely a typo. The cluster file takes any number. */
const MAX_WORKERS = 50
const AMOUNT = String.raw`(\d+(?:\.\d+)? ?[MGT](?:i?B|i)?)`
const NEXT = String.raw`[\s,;/]+`
const VM_SIZE = new RegExp(
  String.raw`^(\d{1,3})(?: ?(?:cores?|v?cpus?))?${NEXT}${AMOUNT}(?: (?:memory|ram))?${NEXT}${AMOUNT}(?: disk)?$`,
  'i',
)

/** Reads `4,8GiB,60GiB`, or the form that {@link describeSize} prints. */
function parseSize(text: string): VmSize | undefined {
  const [, cores, ...amounts] = VM_SIZE.exec(text.trim().replaceAll(/\s+/g, ' ')) ?? []
  const [memory, disk] = amounts.map((amount) => spellingOf(size)?.read(amount) ?? amount)
  if (typeof memory !== 'string' || typeof disk !== 'string') return undefined
  return { cores: Number(cores), memory, disk }
}

export function describeSize({ cores, memory, disk }: VmSize): string {
  return `${cores} cores, ${memory} memory, ${disk} disk`
}

function sizeError(text: string, least: typeof MIN_WORKER): string | undefined {
  const { cores = 0, memory = '', disk = '' } = parseSize(text) ?? {}
  const [memoryMiB, diskMiB] = [mebibytes(memory), mebibytes(disk)]
  if (memoryMiB === undefined || diskMiB === undefined) return 'must be cores, memory and disk, such as 4,8GiB,60GiB'
  if (cores >= least.cores && memoryMiB >= least.memoryMiB && diskMiB >= MIN_DISK_GIB * 1024) return undefined
  return `must be at least ${least.cores},${least.memoryMiB / 1024}GiB,${MIN_DISK_GIB}GiB (cores, memory and disk)`
}

/** Each option's flag, and what is wrong with a value. */
export const SHAPE_RULES: Readonly<
  Record<keyof ShapeOptions, { readonly flag: string; readonly validate: (text: string) => string | undefined }>
> = {
  controlPlanes: { flag: '--control-planes', validate: (text) => (/^[13]$/.test(text) ? undefined : 'must be 1 or 3') },
  workers: {
    flag: '--workers',
    validate: (text) =>
      /^\d+$/.test(text) && Number(text) <= MAX_WORKERS ? undefined : `must be a number from 0 to ${MAX_WORKERS}`,
  },
  controlPlaneSize: { flag: '--control-plane-size', validate: (text) => sizeError(text, MIN_CONTROL_PLANE) },
  workerSize: { flag: '--worker-size', validate: (text) => sizeError(text, MIN_WORKER) },
}

/** The flags of those options that are set. */
export function shapeFlags(given: ShapeOptions): readonly string[] {
  return Object.entries(SHAPE_RULES).flatMap(([key, { flag }]) =>
    given[key as keyof ShapeOptions] === undefined ? [] : flag,
  )
}

/** @throws Problem `cli.option` */
export function shapeOf(given: ShapeOptions): ClusterShape {
  for (const [key, { flag, validate }] of Object.entries(SHAPE_RULES)) {
    const text = given[key as keyof ShapeOptions]
    const error = text === undefined ? undefined : validate(text)
    if (error !== undefined) throw invalidOption(`${flag} ${error}`, `Change ${flag}, or remove it for the default.`)
  }
  const workers = Number(given.workers ?? STARTER_SHAPE.workers)
  if (workers === 0 && given.workerSize !== undefined)
    throw invalidOption('--worker-size is set, but there are no workers', 'Pass --control-plane-size instead.')
  // Without workers, the control planes need room for pods.
  const usualControlPlane = workers === 0 ? STARTER_SHAPE.workerSize : STARTER_SHAPE.controlPlaneSize
  return {
    controlPlanes: Number(given.controlPlanes ?? STARTER_SHAPE.controlPlanes),
    workers,
    controlPlaneSize: parseSize(given.controlPlaneSize ?? '') ?? usualControlPlane,
    workerSize: parseSize(given.workerSize ?? '') ?? STARTER_SHAPE.workerSize,
  }
}
