import type { Bundle } from './bundle.ts'
import type { Component, KubeObject } from './component.ts'
import type { EngineStatus } from './facts.ts'
import type { ClusterSpec, EngineName } from '../spec/cluster-spec.ts'

/** Key material that the runner made on the LAN; never leaves it. */
export interface EngineKeys {
  /** OpenSSH private key file with its final newline, and the matching public line. */
  readonly deployKey: { readonly privateKey: string; readonly publicKey: string }
  /** `AGE-SECRET-KEY-1…` lines, where the spec wants SOPS: one, and two while it is replaced. */
  readonly ageIdentity?: string
}

/** An object to read when asking how far the engine has got. */
export interface WatchedObject {
  readonly apiVersion: string
  readonly kind: string
  readonly namespace: string
  readonly name: string
}

export type MergePatch = Readonly<Record<string, unknown>>

/** A change of an object by which its controller is asked to look at the repository now. */
export interface FetchRequest {
  readonly target: WatchedObject
  /** A merge patch, of the object as it is now where that matters. */
  readonly patch: MergePatch | ((live: KubeObject | undefined) => MergePatch)
  /**
   * Annotation that the controller takes off with its answer, though a request was made anew since it began to look:
   * that one has to wait until the first is answered.
   */
  readonly takenOff?: string
}

/** Whether an engine has fetched since it was asked to, in its own words when it could not. */
export type EngineFetch =
  | { readonly state: 'waiting' }
  | { readonly state: 'fetched' }
  | { readonly state: 'failed'; readonly message: string }

/** Whether an object has opened the sealed files that it stands for, and of which commit where it tells. */
export interface DecryptionStatus {
  readonly opened: boolean
  readonly commit?: string
  readonly message?: string
}

/** A kind of object that has a part in opening sealed files; `undefined` from `read` for one that has none. */
export interface Decryptor {
  readonly apiVersion: string
  readonly kind: string
  readonly read: (object: KubeObject, spec: ClusterSpec) => DecryptionStatus | undefined
}

/** What Flux, Argo CD and Fleet each say in their own dialect. Pure: spec and components in, data out. */
export interface GitopsEngine {
  readonly name: EngineName
  /** What the runner installs: the engine's own manifests or charts, in order. */
  install(spec: ClusterSpec): readonly Component[]
  /** Objects that make the engine follow the repository, without secrets. Applied by the runner after `install`. */
  point(spec: ClusterSpec, components: readonly Component[]): readonly KubeObject[]
  /** Secrets and host keys that the engine reads Git with; applied by the runner before `point`. */
  credentials(spec: ClusterSpec, keys: EngineKeys): readonly KubeObject[]
  /** The files under `clusters/<name>/gitops/`. */
  render(spec: ClusterSpec, components: readonly Component[]): Bundle
  /** Objects whose status tells how far it has got. */
  readonly watched: (spec: ClusterSpec) => readonly WatchedObject[]
  /** Objects by which the engine tells how each component of its own fares; one that fails is not seen in `watched`. */
  watchedComponents(components: readonly Component[]): readonly WatchedObject[]
  /**
   * Reads the status of those objects as the real controllers write it: what is watched has to be ready, and none of the
   * components may have failed.
   */
  readStatus(objects: readonly KubeObject[], components?: readonly KubeObject[]): EngineStatus
  /**
   * Whether a failure that the engine tells stands until somebody asks again, or for minutes. The others it tries again by
   * itself, and a request would only cut short what it is at.
   */
  keepsFailure(failed: EngineStatus): boolean
  /** Asks for a fetch now, each watched object by itself. `stamp` is unique. */
  nudge(spec: ClusterSpec, stamp: string): readonly FetchRequest[]
  /** Of those that do not follow by themselves once what is watched has fetched; the same for each that is there. */
  nudgeComponents(components: readonly Component[]): readonly FetchRequest[]
  /**
   * Whether the engine has fetched from the repository since `nudge(spec, stamp)`, after which alone the watched objects
   * were read: a fetch that was under way then does not count, and neither does one without an answer of the server.
   * One that somebody else asked for since counts as well.
   */
  readFetch(objects: readonly KubeObject[], stamp: string): EngineFetch
  /** Kinds of objects that bring the repository's sealed files onto the cluster and open them there. */
  readonly openers: readonly Decryptor[]
}
