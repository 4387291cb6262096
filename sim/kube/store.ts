import type { KubeObject } from './object.ts'
import type { ResourceKind } from './resource.ts'

export interface WatchEvent {
  readonly revision: number
  readonly type: 'ADDED' | 'MODIFIED' | 'DELETED'
  /** `group/plural` of the object. */
  readonly resource: string
  readonly object: KubeObject
  readonly previous: KubeObject | undefined
}

/** Events retained for watches that start at an older revision. Real etcd is compacted every five minutes. */
const HISTORY_LENGTH = 5_000

/** The value that the runner passes to `etcdutl --bump-revision`. */
const BUMPED_REVISIONS = 1_000_000_000

export interface SavedStore {
  readonly revision: number
  /** Objects by `group/plural`, then by `namespace/name`. */
  readonly objects: readonly (readonly [string, readonly (readonly [string, KubeObject])[]])[]
}

export const resourceKey = ({ group, plural }: Pick<ResourceKind, 'group' | 'plural'>): string => `${group}/${plural}`
const objectKey = (namespace: string | undefined, name: string): string => `${namespace ?? ''}/${name}`

/**
 * The simulated etcd: objects with one increasing revision, and recent events. Stored objects are immutable; writers
 * pass a new value.
 */
export class Store {
  readonly #objects = new Map<string, Map<string, KubeObject>>()
  /** Cache of sorted objects per resource and namespace, cleared when the resource changes. */
  readonly #sorted = new Map<string, Map<string | undefined, readonly KubeObject[]>>()
  readonly #listeners = new Set<(event: WatchEvent) => void>()
  #history: WatchEvent[] = []
  /** Some revisions pass before the first object that a client sees. */
  #revision = 100
  #oldest = 100

  get revision(): number {
    return this.#revision
  }

  /** The first revision from which a watch can still start. */
  get oldest(): number {
    return this.#oldest
  }

  get(kind: ResourceKind, namespace: string | undefined, name: string): KubeObject | undefined {
    return this.#objects.get(resourceKey(kind))?.get(objectKey(namespace, name))
  }

  /** Sorted by namespace and name, as in etcd. */
  list(kind: Pick<ResourceKind, 'group' | 'plural'>, namespace?: string): KubeObject[] {
    const resource = resourceKey(kind)
    const lists = this.#sorted.get(resource) ?? new Map<string | undefined, readonly KubeObject[]>()
    const sorted =
      lists.get(namespace) ??
      [...(this.#objects.get(resource) ?? [])]
        .filter(([key]) => namespace === undefined || key.startsWith(`${namespace}/`))
        .sort(([a], [b]) => (a < b ? -1 : 1))
        .map(([, object]) => object)
    this.#sorted.set(resource, lists.set(namespace, sorted))
    return [...sorted]
  }

  write(kind: ResourceKind, object: KubeObject): KubeObject {
    const resource = resourceKey(kind)
    const objects = this.#objects.get(resource) ?? new Map<string, KubeObject>()
    this.#objects.set(resource, objects)
    const key = objectKey(object.metadata.namespace, object.metadata.name)
    const previous = objects.get(key)
    this.#revision += 1
    const stored: KubeObject = { ...object, metadata: { ...object.metadata, resourceVersion: String(this.#revision) } }
    objects.set(key, stored)
    this.#tell({
      revision: this.#revision,
      type: previous === undefined ? 'ADDED' : 'MODIFIED',
      resource,
      object: stored,
      previous,
    })
    return stored
  }

  remove(kind: ResourceKind, namespace: string | undefined, name: string): KubeObject | undefined {
    const resource = resourceKey(kind)
    const objects = this.#objects.get(resource)
    const previous = objects?.get(objectKey(namespace, name))
    if (previous === undefined) return undefined
    objects?.delete(objectKey(namespace, name))
    this.#revision += 1
    const object = { ...previous, metadata: { ...previous.metadata, resourceVersion: String(this.#revision) } }
    this.#tell({ revision: this.#revision, type: 'DELETED', resource, object, previous })
    return object
  }

  /** Takes a snapshot. */
  save(): SavedStore {
    return {
      revision: this.#revision,
      objects: [...this.#objects].map(([resource, objects]) => [resource, [...objects]] as const),
    }
  }

  /**
   * Restores a snapshot at a revision far above any that clients have seen, so earlier watches cannot resume (`etcdutl
   * snapshot restore --bump-revision --mark-compacted`).
   */
  load({ objects, revision }: SavedStore): void {
    this.#revision = Math.max(this.#revision, revision) + BUMPED_REVISIONS
    const previous = new Map([...this.#objects].map(([resource, all]) => [resource, new Map(all)] as const))
    this.#objects.clear()
    this.#sorted.clear()
    for (const [resource, all] of objects) this.#objects.set(resource, new Map(all))
    this.#history = []
    this.#oldest = this.#revision
    for (const resource of new Set([...previous.keys(), ...this.#objects.keys()])) {
      const before = previous.get(resource)
      const now = this.#objects.get(resource)
      for (const [key, object] of before ?? [])
        if (now?.has(key) !== true)
          this.#tell({ revision: this.#revision, type: 'DELETED', resource, object, previous: object })
      for (const [key, object] of now ?? [])
        this.#tell({
          revision: this.#revision,
          type: before?.has(key) === true ? 'MODIFIED' : 'ADDED',
          resource,
          object,
          previous: before?.get(key),
        })
    }
  }

  since(revision: number): readonly WatchEvent[] {
    return this.#history.filter((event) => event.revision > revision)
  }

  subscribe(listener: (event: WatchEvent) => void): () => void {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }

  #tell(event: WatchEvent): void {
    this.#sorted.delete(event.resource)
    this.#history.push(event)
    if (this.#history.length > HISTORY_LENGTH) {
      this.#history = this.#history.slice(-HISTORY_LENGTH / 2)
      this.#oldest = (this.#history[0]?.revision ?? this.#revision) - 1
    }
    for (const listener of this.#listeners) listener(event)
  }
}
