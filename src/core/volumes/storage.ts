// Where a PersistentVolume keeps its data, and whether two of them may name the same data.
import { canonical } from '../base/canonical.ts'
import { isRecord, listAt, text, textAt, valueAt } from '../base/records.ts'
import type { KubeObject } from '../model/component.ts'

export interface Storage {
  /** The field of the volume's spec that holds its source, such as `hostPath`, `nfs` or `csi`. */
  readonly type: string
  /** The source as canonical JSON. */
  readonly source: string
  /** Every text in the source that may name data. */
  readonly texts: readonly string[]
  readonly csi?: { readonly driver: string; readonly handle: string } | undefined
  readonly directory?: Directory | undefined
  /** The names that the storage system gave this data. */
  readonly names: readonly string[]
}

interface Directory {
  readonly system: 'node' | 'nfs' | 'smb' | 'cephfs'
  readonly server: string
  readonly path: readonly string[]
}

interface Stored {
  readonly name: string
  readonly storage: Storage
}

export interface Sharing {
  /** The name of the other PersistentVolume. */
  readonly volume: string
  /** False if Slipway cannot tell. That postpones the purge, but leaves the user free to request it. */
  readonly isEvident: boolean
}

/** The fields of a PersistentVolume's spec that are not its source. */
const NOT_SOURCE: ReadonlySet<string> = new Set([
  'accessModes',
  'capacity',
  'claimRef',
  'mountOptions',
  'nodeAffinity',
  'persistentVolumeReclaimPolicy',
  'storageClassName',
  'volumeAttributesClassName',
  'volumeMode',
])
const UUID = /[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}/i
const IPV4 = /^\d+(?:\.\d+){3}$/

export function readStorage(name: string, spec: unknown): Storage {
  const fields = Object.entries(isRecord(spec) ? spec : {}).filter(([key]) => !NOT_SOURCE.has(key))
  const [type = '', source = {}] = fields.find(([, value]) => isRecord(value)) ?? []
  const field = (key: string): string => text(valueAt(source, key))
  const attributes = valueAt(source, 'volumeAttributes')
  // CSI drivers read their parameters without regard to case.
  const attribute = (key: string): string =>
    text(Object.entries(isRecord(attributes) ? attributes : {}).find(([one]) => one.toLowerCase() === key)?.[1])
  const csi = type === 'csi' ? { driver: field('driver'), handle: field('volumeHandle') } : undefined
  const directory = csi === undefined ? directoryOf(type, field) : csiDirectory(attribute)
  const names = [
    name,
    csi?.handle ?? '',
    attribute('imagename'),
    attribute('subvolumename'),
    directory?.path.at(-1) ?? '',
  ]
  return {
    type,
    source: canonical(source),
    texts: textsIn(source),
    csi,
    directory,
    names: names.filter((one) => UUID.test(one)),
  }
}

/** Another volume that may lose data if this one is purged. */
export function sharedStorage(volume: Stored, volumes: readonly Stored[]): Sharing | undefined {
  const others = volumes.filter(({ name }) => name !== volume.name)
  const evident = others.find(({ storage }) => overlaps(volume.storage, storage))
  const other = evident ?? others.find(({ storage }) => mayOverlap(volume.storage, storage))
  return other && { volume: other.name, isEvident: other === evident }
}

/**
 * The `namespace/name` of a pod that mounts this storage, or a path inside it, without a PersistentVolume. A path above
 * it does not count, because node agents mount the root directory. A finished pod counts, because its CronJob runs again.
 */
export function mountingPod({ directory, names }: Storage, pods: readonly KubeObject[]): string | undefined {
  const isInside = (path: readonly string[]): boolean =>
    (directory !== undefined && startsWith(path, directory.path)) || containsName(path, names)
  const pod = pods.find((one) => mountedPaths(one).some(isInside))
  return pod && `${pod.metadata.namespace}/${pod.metadata.name}`
}

/** The directories of a pod's `hostPath`, `nfs` and inline CSI volumes, alone and with each `subPath`. */
function mountedPaths(pod: KubeObject): readonly (readonly string[])[] {
  const mounts = ['initContainers', 'containers']
    .flatMap((list) => listAt(pod, 'spec', list))
    .flatMap((container) => listAt(container, 'volumeMounts'))
  return listAt(pod, 'spec', 'volumes').flatMap((volume) => {
    const path = readStorage('', volume).directory?.path
    if (path === undefined) return []
    const own = mounts.filter((mount) => textAt(mount, 'name') === textAt(volume, 'name'))
    return [path, ...own.map((mount) => [...path, ...segments(textAt(mount, 'subPath'))])]
  })
}

/** Node affinity is ignored, because the same path on two nodes may be one shared mount. */
function overlaps(own: Storage, other: Storage): boolean {
  const [mine, theirs] = [own.directory, other.directory]
  // A symbolic link, a mount or another driver reaches the same data by another path, but keeps its unique name.
  if (containsName(other.texts, own.names) || containsName(mine?.path ?? [], other.names)) return true
  if (own.csi !== undefined && own.csi.driver === other.csi?.driver) {
    if (isNested(segments(own.csi.handle), segments(other.csi.handle))) return true
  }
  if (mine === undefined) return own.csi === undefined && isSameSource(own, other)
  if (mine.system === theirs?.system) return mayBeOneServer(mine, theirs) && isNested(mine.path, theirs.path)
  // A node may export its own directory, or mount an export at the same path.
  return pathsOf(other).some((path) => startsWith(path, mine.path))
}

/** True if the objects neither show nor rule out that both name the same data. */
function mayOverlap(own: Storage, other: Storage): boolean {
  const mine = own.directory
  if (mine === undefined) return own.csi === undefined && own.type === other.type
  // A server may have an address in each of its networks.
  if (mine.system === other.directory?.system) return isNested(mine.path, other.directory.path)
  // A node may export a directory above, or mount an export elsewhere, where the directory keeps its name.
  const name = mine.path.at(-1) ?? ''
  return pathsOf(other).some((path) => (path.length > 0 && startsWith(mine.path, path)) || path.includes(name))
}

function pathsOf({ directory, texts }: Storage): readonly (readonly string[])[] {
  return directory === undefined ? texts.filter((one) => one.startsWith('/')).map(segments) : [directory.path]
}

/** Some file systems and SMB shares ignore case. */
function containsName(texts: readonly string[], names: readonly string[]): boolean {
  return names.some((name) => texts.some((one) => one.toLowerCase().includes(name.toLowerCase())))
}

/** For a source that Slipway cannot read. The CSI driver that replaced its plugin takes its ID as the handle. */
function isSameSource(own: Storage, other: Storage): boolean {
  if (other.csi !== undefined) return own.texts.includes(other.csi.handle)
  return own.type === other.type && own.source === other.source
}

/** A server has many names, so only two addresses tell servers apart. */
function mayBeOneServer({ server: a }: Directory, { server: b }: Directory): boolean {
  return a === b || !IPV4.test(a) || !IPV4.test(b)
}

function directoryOf(type: string, field: (key: string) => string): Directory | undefined {
  const path = segments(field('path'))
  if (type === 'hostPath' || type === 'local') return { system: 'node', server: '', path }
  return type === 'nfs' ? { system: 'nfs', server: field('server'), path } : undefined
}

/** The attributes of csi-driver-nfs, csi-driver-smb and ceph-csi. A volume that is written by hand may have any handle. */
function csiDirectory(attribute: (key: string) => string): Directory | undefined {
  const [share, source, subdirectory] = [attribute('share'), attribute('source'), attribute('subdir')]
  if (share !== '') return { system: 'nfs', server: attribute('server'), path: segments(`${share}/${subdirectory}`) }
  if (source.startsWith('//')) {
    const [server = '', ...path] = segments(`${source}/${subdirectory}`.toLowerCase())
    return { system: 'smb', server, path }
  }
  const path = attribute('subvolumepath') || attribute('rootpath')
  return path === '' ? undefined : { system: 'cephfs', server: '', path: segments(path) }
}

function segments(path: string): readonly string[] {
  const found: string[] = []
  for (const segment of path.split('/')) {
    if (segment === '..') found.pop()
    else if (segment !== '' && segment !== '.') found.push(segment)
  }
  return found
}

function startsWith(path: readonly string[], prefix: readonly string[]): boolean {
  return prefix.every((segment, index) => path[index] === segment)
}

function isNested(a: readonly string[], b: readonly string[]): boolean {
  return startsWith(a, b) || startsWith(b, a)
}

/** A clone names its origin as `dataSource`, and has its own data. */
function textsIn(value: unknown): readonly string[] {
  if (typeof value === 'string') return [value]
  if (typeof value !== 'object' || value === null) return []
  return Object.entries(value).flatMap(([key, inner]) => (key === 'dataSource' ? [] : textsIn(inner)))
}
