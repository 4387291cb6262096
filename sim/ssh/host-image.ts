import type { Entry } from './disk.ts'
import type { SimHost } from './host.ts'
import type { InstalledPackage } from './package.ts'
import type { Unit } from './unit.ts'

/** Directories that the kernel recreates on every boot. */
const KERNEL_DIRECTORIES = ['proc', 'sys', 'run', 'dev']

/** A copy of a host's disk. Each host that starts from it gets its own copy. */
export interface HostImage {
  readonly files: Entry
  readonly freeBytes: number
  readonly packages: readonly InstalledPackage[]
  readonly lists: readonly string[]
  readonly units: readonly Unit[]
  readonly images: readonly string[]
}

export function imageOf({ disk, packages, lists, units, images }: SimHost): HostImage {
  const files = disk.copied(disk.root)
  for (const name of KERNEL_DIRECTORIES) files.children.delete(name)
  return {
    files,
    freeBytes: disk.freeBytes,
    packages: [...packages.values()].map((one) => ({ ...one })),
    lists: [...lists],
    units: [...units.values()].map((one) => ({ ...one })),
    images: [...images],
  }
}

/** Loads an image onto a host that is powered off and has not written to its disk yet. */
export function startFromImage(host: SimHost, image: HostImage): void {
  const { children } = host.disk.copied(image.files)
  for (const name of KERNEL_DIRECTORIES) children.set(name, host.disk.dir(`/${name}`))
  host.disk.root.children = children
  host.disk.freeBytes = image.freeBytes
  refill(host.packages, image.packages)
  refill(host.units, image.units)
  for (const each of image.lists) host.lists.add(each)
  for (const each of image.images) host.images.add(each)
}

function refill<T extends { readonly name: string }>(into: Map<string, T>, from: readonly T[]): void {
  into.clear()
  for (const one of from) into.set(one.name, { ...one })
}
