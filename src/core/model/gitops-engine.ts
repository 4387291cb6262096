import type { Bundle } from './bundle.ts'
import type { Component, KubeObject } from './component.ts'
import type { EngineStatus } from './facts.ts'
import type { ClusterSpec, EngineName } from '../spec/cluster-spec.ts'
import type { UnitReader } from './unit.ts'

/** Key material that the runner generated. It never leaves the LAN. */
export interface EngineKeys {
  /** OpenSSH private key file with its final newline, and the matching public line. */
  readonly deployKey: { readonly privateKey: string; readonly publicKey: string }
  /** `AGE-SECRET-KEY-1…` lines if the spec enables SOPS: one, or two during a rotation. */
  readonly ageIdentity?: string
}

/** A reference to an object that holds part of the engine's sync status. */
export interface WatchedObject {
  readonly apiVersion: string
  readonly kind: string
  readonly namespace: string
  readonly name: string
}

export type MergePatch = Readonly<Record<string, unknown>>

/** A patch that asks an object's controller to fetch the repository now. */
export interface FetchRequest {
  readonly target: WatchedObject
  /** A merge patch, or a function that builds one from the live object. */
  readonly patch: MergePatch | ((live: KubeObject | undefined) => MergePatch)
  /**
   * An annotation that the controller removes when it finishes, even if it was set again in the meantime. A new request
   * must therefore wait until the annotation is gone.
   */
  readonly pendingAnnotation?: string
}

/** Whether the engine has fetched since the request, with its message if the fetch failed. */
export type EngineFetch =
  | { readonly state: 'waiting' }
  | { readonly state: 'fetched' }
  | { readonly state: 'failed'; readonly message: string }

/** Whether an object has decrypted its SOPS files, and for which commit if it reports one. */
export interface DecryptionStatus {
  readonly decrypted: boolean
  readonly commit?: string
  /** A code for `message`, if the controller gives one. */
  readonly reason?: string
  readonly message?: string
}

/** A kind of object that takes part in decryption. `read` returns `undefined` for an object that does not. */
export interface Decryptor {
  readonly apiVersion: string
  readonly kind: string
  readonly read: (object: KubeObject, spec: ClusterSpec) => DecryptionStatus | undefined
}

/** `runs-hooks`: the objects are not deleted, but the chart's delete hooks run, and those may uninstall it. */
export type RemovalEffect = 'keeps' | 'uninstalls' | 'runs-hooks'

/** The contract that Flux, Argo CD and Fleet implement. All methods are pure. */
export interface GitopsEngine<Name = EngineName> {
  readonly name: Name
  /** What the runner installs, in order: the engine's own manifests or charts, or the component that brings it. */
  install(spec: ClusterSpec, components?: readonly Component[]): readonly Component[]
  /** Objects that point the engine at the repository, without secrets. The runner applies them after `install`. */
  point(spec: ClusterSpec, components: readonly Component[]): readonly KubeObject[]
  /** Secrets and host keys that the engine reads Git with; applied by the runner before `point`. */
  credentials(spec: ClusterSpec, keys: EngineKeys): readonly KubeObject[]
  /** The files under `clusters/<name>/gitops/`. */
  render(spec: ClusterSpec, components: readonly Component[]): Bundle
  /**
   * What happens to a component when it leaves the bundle.
   * @param unit - Its Kustomization, Application or `fleet.yaml`, as any release of Slipway may have rendered it.
   */
  removalEffect(unit: unknown): RemovalEffect
  /** The objects that hold the engine's sync status. */
  readonly watched: (spec: ClusterSpec) => readonly WatchedObject[]
  /** The objects that hold the status of each engine-owned component. `watched` does not show their failures. */
  watchedComponents(components: readonly Component[]): readonly WatchedObject[]
  /**
   * True if the failure persists for minutes, or until a new fetch is requested. The engine retries other failures
   * itself, and a request would only interrupt that retry.
   */
  keepsFailure(failed: EngineStatus): boolean
  /** Requests an immediate fetch, with one patch per watched object. `stamp` must be unique. */
  requestFetch(spec: ClusterSpec, stamp: string): readonly FetchRequest[]
  /** The same for components that do not refresh when the watched objects fetch. It applies to those that exist. */
  requestComponentFetches(components: readonly Component[]): readonly FetchRequest[]
  /**
   * Patches that retry now those of `watchedComponents` that lacked a CRD or a webhook. Only for an engine whose own delay
   * between attempts grows to minutes.
   */
  requestRetries?(components: readonly KubeObject[], stamp: string): readonly FetchRequest[]
  /**
   * Whether the engine has fetched since `requestFetch(spec, stamp)`. The objects must have been read after that call.
   * A fetch that was already in progress does not count, nor does one without a response from the server. A later fetch
   * that another client requested does count.
   */
  readFetch(objects: readonly KubeObject[], stamp: string): EngineFetch
  readonly units: UnitReader
  /** The kinds of objects that apply and decrypt the repository's SOPS files. */
  readonly decryptors: readonly Decryptor[]
}
