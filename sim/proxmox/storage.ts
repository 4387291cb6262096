import { badParameters, failed } from './errors.ts'

const GIB = 2 ** 30

export interface StorageSpec {
  readonly storage: string
  readonly type: 'dir' | 'btrfs' | 'nfs' | 'zfspool' | 'lvmthin' | 'lvm'
  readonly content: readonly string[]
  readonly sizeGiB: number
  /** The same volumes on all nodes. */
  readonly shared?: boolean
  /** The installer disables `local` on a Btrfs system. */
  readonly disabled?: boolean
  /** The nodes that it is limited to. The others list it as disabled. */
  readonly nodes?: readonly string[]
}

/** The installer's default storages with `import` content enabled, plus a ZFS pool. */
export const DEFAULT_STORAGES: readonly StorageSpec[] = [
  { storage: 'local', type: 'dir', content: ['backup', 'import', 'iso', 'vztmpl'], sizeGiB: 200 },
  { storage: 'local-lvm', type: 'lvmthin', content: ['images', 'rootdir'], sizeGiB: 900 },
  { storage: 'local-zfs', type: 'zfspool', content: ['images', 'rootdir'], sizeGiB: 900 },
]

export interface Volume {
  readonly volid: string
  readonly storage: string
  readonly node: string
  readonly content: string
  readonly format: 'raw' | 'qcow2' | 'iso' | 'ova' | 'vmdk'
  sizeBytes: number
  /** Seconds since the epoch. */
  readonly ctime: number
  readonly vmid?: number
  /** The base volume under a linked clone. */
  readonly parent?: string
  /** File name of the image that the content came from. */
  readonly image?: string
  /** Unique per created disk, so that a machine's state can be tied to it. */
  readonly generation: string
  readonly checksums?: Readonly<Record<string, string>>
}

/** Storages and the volumes on them, per node. */
export class Storages {
  specs: readonly StorageSpec[]
  readonly #volumes: Volume[] = []

  constructor(specs: readonly StorageSpec[]) {
    this.specs = specs
  }

  spec(storage: string): StorageSpec {
    const spec = this.specs.find((known) => known.storage === storage)
    if (spec === undefined) throw failed(`storage '${storage}' does not exist`)
    return spec
  }

  /** @throws {@link PveError} 500 if the storage does not exist, is disabled or is limited to other nodes. */
  enabled(storage: string, node?: string): StorageSpec {
    const spec = this.spec(storage)
    if (spec.disabled === true) throw failed(`storage '${storage}' is disabled`)
    if (node !== undefined && spec.nodes?.includes(node) === false)
      throw failed(`storage '${storage}' is not available on node '${node}'`)
    return spec
  }

  volumes(node: string, storage?: string): readonly Volume[] {
    return this.#volumes.filter((volume) => {
      if (storage !== undefined && volume.storage !== storage) return false
      return volume.node === node || this.spec(volume.storage).shared === true
    })
  }

  find(node: string, volid: string): Volume | undefined {
    return this.volumes(node).find((volume) => volume.volid === volid)
  }

  /** The linked clones of this volume. */
  children(volume: Volume): readonly Volume[] {
    return this.#volumes.filter((other) => other.parent === volume.volid && other.node === volume.node)
  }

  add(volume: Volume): Volume {
    this.#volumes.push(volume)
    return volume
  }

  remove(volume: Volume): void {
    const at = this.#volumes.indexOf(volume)
    if (at >= 0) this.#volumes.splice(at, 1)
  }

  /** The first free disk name, such as `vm-101-disk-0`. On a file storage it ends in the format. */
  nameDisk(node: string, storage: string, vmid: number, kind: 'vm' | 'base', format = 'raw', parent?: Volume): string {
    const spec = this.spec(storage)
    const taken = this.volumes(node, storage).map(({ volid }) => volid.replace(/\.(raw|qcow2|vmdk)$/, ''))
    for (let number = 0; ; number++) {
      const stem = `${kind}-${vmid}-disk-${number}`
      if (taken.some((volid) => volid.endsWith(stem))) continue
      const name = this.#spell(spec, vmid, stem, parent === undefined ? format : 'qcow2')
      if (parent === undefined || spec.type === 'lvmthin') return `${storage}:${name}`
      return `${parent.volid}/${name}`
    }
  }

  nameCloudInit(storage: string, vmid: number): string {
    return `${storage}:${this.#spell(this.spec(storage), vmid, `vm-${vmid}-cloudinit`, 'qcow2')}`
  }

  #spell({ type }: StorageSpec, vmid: number, name: string, format: string): string {
    return isFileStorage(type) ? `${vmid}/${name}.${format}` : name
  }

  /** Used space. Thin volumes count half their size, linked clones a tenth. */
  usedBytes(node: string, storage: string): number {
    const thin = this.spec(storage).type !== 'lvm'
    const share = (volume: Volume) =>
      volume.parent === undefined ? (thin && volume.vmid !== undefined ? 0.5 : 1) : 0.1
    return Math.round(this.volumes(node, storage).reduce((sum, volume) => sum + volume.sizeBytes * share(volume), 0))
  }

  status(node: string, storage: string): Record<string, unknown> {
    const { type, content, sizeGiB, shared, disabled, nodes } = this.spec(storage)
    const enabled = disabled === true || nodes?.includes(node) === false ? 0 : 1
    const total = sizeGiB * GIB
    const used = this.usedBytes(node, storage)
    const facts = { type, content: content.join(','), total, used, avail: total - used, active: enabled, enabled }
    return { ...facts, shared: shared === true ? 1 : 0 }
  }
}

export function isFileStorage(type: StorageSpec['type']): boolean {
  return type === 'dir' || type === 'btrfs' || type === 'nfs'
}

const EXTENSIONS: Readonly<Record<string, RegExp>> = { iso: /\.(iso|img)$/i, import: /\.(ova|qcow2|raw|vmdk)$/ }

/** Checks the target of an upload or a download, with the texts of PVE::API2::Storage::Status. */
export function checkTarget(spec: StorageSpec, content: string, filename: string): void {
  if (!spec.content.includes(content)) {
    throw badParameters({ storage: `storage '${spec.storage}' is not configured for content-type '${content}'` })
  }
  if (!isFileStorage(spec.type)) throw failed(`can't upload to storage type '${spec.type}'`)
  const extension = EXTENSIONS[content]
  if (extension === undefined) throw badParameters({ content: `upload content type '${content}' not allowed` })
  if (!extension.test(filename)) {
    const problem = content === 'iso' ? "missing '.iso' or '.img' extension" : 'invalid filename or wrong extension'
    throw badParameters({ filename: problem })
  }
}

/** The name under which a download or an upload is stored. @see normalize_content_filename in PVE/Storage.pm */
export function storedFileName(filename: string): string {
  return filename.replace(/^.*[/\\]/, '').replaceAll(/[^\w.-]/g, '_')
}

export function formatOf(filename: string): Volume['format'] {
  const extension = filename.slice(filename.lastIndexOf('.') + 1)
  return extension === 'qcow2' || extension === 'ova' || extension === 'vmdk' || extension === 'raw' ? extension : 'iso'
}
