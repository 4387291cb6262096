import type { Fields } from '../../src/core/base/records.ts'
import type { Verdict } from '../../src/core/gitops/dry-run/verdict.ts'
import type { KubeObject } from '../../src/core/model/component.ts'

/** Field manager of everything that Slipway applies itself. */
export const FIELD_MANAGER = 'slipway'

export interface ObjectRef {
  readonly apiVersion: string
  readonly kind: string
  readonly namespace?: string
  readonly name: string
}

export interface DryRunRequest {
  /** Server-side apply, a JSON merge patch, or a POST. */
  readonly verb: 'apply' | 'patch' | 'create'
  readonly manager: string
  readonly target: ObjectRef
  readonly body: Fields
  /** The object's versions in Git. A reported field path is cut where it leaves them. */
  readonly manifests: readonly Fields[]
}

export interface DryRunResponse {
  readonly verdict: Verdict
  /** Empty for a cluster-scoped object. Absent if the object was not sent. */
  readonly namespace?: string
}

/** @throws Problem if the API server cannot be reached. */
export type DryRunClient = (request: DryRunRequest, signal: AbortSignal) => Promise<DryRunResponse>

/** Why the API server does not evict a Pod now. */
export interface EvictionRefusal {
  /** `other` is a request to try again later, from an admission webhook or an overloaded server. */
  readonly cause: 'budget' | 'several-budgets' | 'namespace-terminating' | 'other'
  readonly message: string
}

/** The parts of the Kubernetes API that Slipway uses. Every change carries Slipway's field manager. */
export interface KubeApi {
  version(): Promise<string>
  /** Whether the cluster has this kind. Needs no RBAC rule. */
  serves(apiVersion: string, kind: string): Promise<boolean>
  /** Every `group/version` that the cluster serves besides the core group. Needs no RBAC rule. */
  apiVersions(): Promise<readonly string[]>
  /** Returns `undefined` if the object does not exist. */
  get(ref: ObjectRef): Promise<KubeObject | undefined>
  list(
    apiVersion: string,
    kind: string,
    options?: { readonly namespace?: string; readonly labelSelector?: string; readonly fieldSelector?: string },
  ): Promise<readonly KubeObject[]>
  /**
   * Applies objects server-side: namespaces and CRDs first, then the rest once the CRDs are established. `namespace` is
   * the default for namespaced objects.
   * @throws Problem `kube.apply` with the server's message.
   */
  apply(
    objects: readonly KubeObject[],
    options?: { readonly namespace?: string; readonly signal?: AbortSignal },
  ): Promise<void>
  /** Applies a JSON merge patch and returns the patched object. */
  patch(ref: ObjectRef, patch: Readonly<Record<string, unknown>>): Promise<KubeObject>
  /** Creates an object. Fails with 409 if it exists. */
  create(object: KubeObject): Promise<void>
  /** Deletes an object. A missing object is not an error. Fails with 409 if the object has another `uid`. */
  delete(ref: ObjectRef, preconditions?: { readonly uid: string }): Promise<void>
  /** Evicts a Pod. A refusal that concerns this Pod is a result, and any other failure is thrown. */
  evict(namespace: string, pod: string): Promise<'evicted' | 'gone' | EvictionRefusal>
  /** A client that can only send dry runs. It caches API discovery, so use one for each set of objects. */
  dryRuns(): DryRunClient
  close(): Promise<void>
}
