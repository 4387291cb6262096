import type { KubernetesObject } from '@kubernetes/client-node'
import { HttpMethod } from '@kubernetes/client-node/dist/gen/http/http.js'
import { PatchStrategy } from '@kubernetes/client-node/dist/patch.js'
import type { KubeObject } from '../../src/core/model/component.ts'
import { conditionOf } from '../../src/core/model/conditions.ts'
import { Problem } from '../../src/core/base/problem.ts'
import { listAt, textAt } from '../../src/core/base/records.ts'
import type { Clock } from '../../src/ports/clock.ts'
import type { Dial } from './https-agent.ts'
import { type EvictionRefusal, FIELD_MANAGER, type KubeApi, type ObjectRef } from './kube-api.ts'
import { dryRunClient } from './kube/dry-run.ts'
import { JsonObjectApi } from './kube-objects.ts'
import { hasStatus, type KubeAccess, KubeApiError, kubeTransport } from './kube/transport.ts'
import { readKubeconfig } from './kubeconfig.ts'
import { pending, waitFor } from './wait-for.ts'

/** Satisfies the library's type parameters, which require mutable arrays. */
type ApiObject = KubeObject & KubernetesObject

const PAGE_SIZE = 500
/** Objects in one list, over all pages. A homelab has a few thousand Pods at most. */
const MAX_LISTED = 20_000
/** A CRD is usually established within a second. */
const ESTABLISH_TIMEOUT_MS = 60_000
const ESTABLISH_POLL_MS = 500
/** How long an object waits for a CRD that an operator installs, or for a webhook that is starting. */
const MISSING_KIND_TIMEOUT_MS = 120_000
const MISSING_KIND_POLL_MS = 3_000
/** Server-side applies in flight at once. */
const PARALLEL_APPLIES = 4
/** These are about the connection, not about the object that was being applied. */
const ACCESS_CODES: ReadonlySet<string> = new Set(['kube.forbidden', 'kube.other-cluster'])

/**
 * A Kubernetes client that uses a kubeconfig's client certificate and trusts only its CA. The library takes about half
 * a second to load, so import this module lazily.
 * @param dial - Opens connections, through a proxy if one is configured.
 */
export function kubeClient(kubeconfig: string, dial: Dial, clock: Clock): KubeApi {
  const { server, ca, clientCertificate } = readKubeconfig(kubeconfig)
  return kubeClientFor({ server, trust: { ca }, credentials: async () => ({ clientCertificate }) }, dial, clock)
}

/** A Kubernetes client for any server and credentials. */
export function kubeClientFor(access: KubeAccess, dial: Dial, clock: Clock): KubeApi {
  const transport = kubeTransport(access, dial, clock)
  const client = new JsonObjectApi(access.server, transport)

  async function applyOne(object: KubeObject, namespace: string | undefined, signal?: AbortSignal): Promise<void> {
    const ref = { ...(namespace === undefined ? {} : { namespace }), ...refOf(object) }
    await waitFor(clock, { signal, withinMs: MISSING_KIND_TIMEOUT_MS, intervalMs: MISSING_KIND_POLL_MS }, async () => {
      try {
        return await client.requestJson({
          method: HttpMethod.PATCH,
          path: await client.specUriPath(headerOf(ref), 'patch'),
          query: { fieldManager: FIELD_MANAGER, force: 'true' },
          body: { contentType: PatchStrategy.ServerSideApply, value: object },
          signal,
        })
      } catch (error) {
        if (!(error instanceof Problem) || ACCESS_CODES.has(error.code)) throw error
        if (!isTransient(error)) throw applyProblem(object, error)
        return pending(error.what, applyProblem(object, error))
      }
    })
  }

  async function established(definition: KubeObject, signal?: AbortSignal): Promise<void> {
    await waitFor(clock, { signal, withinMs: ESTABLISH_TIMEOUT_MS, intervalMs: ESTABLISH_POLL_MS }, async () => {
      if (conditionOf(await api.get(refOf(definition)), 'Established')?.status === 'True') return undefined
      return pending(`waiting for CRD ${definition.metadata.name}`, {
        code: 'kube.not-established',
        what: `CRD "${definition.metadata.name}" was not established within ${ESTABLISH_TIMEOUT_MS / 1000} s`,
        remedy: 'Check its conditions with `kubectl describe crd`.',
      })
    })
  }

  const api: KubeApi = {
    async version() {
      const info = await client.requestJson({ method: HttpMethod.GET, path: '/version' })
      return 'gitVersion' in info && typeof info.gitVersion === 'string' ? info.gitVersion : ''
    },
    serves: (apiVersion, kind) => client.serves(apiVersion, kind),
    async apiVersions() {
      const groups = listAt(await client.requestJson({ method: HttpMethod.GET, path: '/apis' }), 'groups')
      return groups.flatMap((group) => listAt(group, 'versions')).map((one) => textAt(one, 'groupVersion'))
    },
    async get(ref) {
      try {
        return await client.read<ApiObject>(headerOf(ref))
      } catch (error) {
        if (hasStatus(error, 404) || (error instanceof Problem && error.code === 'kube.no-kind')) return undefined
        throw error
      }
    },
    async list(apiVersion, kind, { namespace, fieldSelector, labelSelector } = {}) {
      const items: KubeObject[] = []
      let next: string | undefined
      do {
        const page = await client.list<ApiObject>(
          apiVersion,
          kind,
          namespace,
          undefined,
          undefined,
          undefined,
          fieldSelector,
          labelSelector,
          PAGE_SIZE,
          next,
        )
        // List items carry no apiVersion or kind.
        for (const item of page.items ?? []) items.push({ ...item, apiVersion, kind })
        next = (page.metadata as { readonly continue?: string } | undefined)?.continue
      } while (next !== undefined && next !== '' && items.length < MAX_LISTED)
      return items
    },
    async apply(objects, { namespace, signal } = {}) {
      const [namespaces, definitions, rest] = inOrder(objects)
      for (const object of namespaces) await applyOne(object, undefined, signal)
      await inParallel(definitions, (object) => applyOne(object, undefined, signal))
      for (const definition of definitions) await established(definition, signal)
      if (definitions.length > 0) client.clearDiscoveryCache()
      await inParallel(rest, (object) => applyOne(object, namespace, signal))
    },
    async patch(ref, patch) {
      return client.requestJson<ApiObject>({
        method: HttpMethod.PATCH,
        path: await client.specUriPath(headerOf(ref), 'patch'),
        query: { fieldManager: FIELD_MANAGER },
        body: { contentType: PatchStrategy.MergePatch, value: patch },
      })
    },
    async create(object) {
      await client.requestJson({
        method: HttpMethod.POST,
        path: await client.specUriPath(headerOf(refOf(object)), 'create'),
        query: { fieldManager: FIELD_MANAGER },
        body: { contentType: 'application/json', value: object },
      })
    },
    async delete(ref, preconditions) {
      try {
        await client.requestJson({
          method: HttpMethod.DELETE,
          path: await client.specUriPath(headerOf(ref), 'delete'),
          ...(preconditions && {
            body: {
              contentType: 'application/json',
              value: { apiVersion: 'v1', kind: 'DeleteOptions', preconditions },
            },
          }),
        })
      } catch (error) {
        if (!hasStatus(error, 404)) throw error
      }
    },
    async evict(namespace, pod) {
      try {
        await client.requestJson({
          method: HttpMethod.POST,
          path: `/api/v1/namespaces/${encodeURIComponent(namespace)}/pods/${encodeURIComponent(pod)}/eviction`,
          body: {
            contentType: 'application/json',
            value: { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name: pod, namespace } },
          },
        })
        return 'evicted'
      } catch (error) {
        if (hasStatus(error, 404)) return 'gone'
        const refusal = evictionRefusal(error)
        if (refusal === undefined) throw error
        return refusal
      }
    },
    dryRuns: () => dryRunClient(access.server, transport),
    close: () => transport.close(),
  }
  return api
}

/** @see kubernetes/kubernetes, pkg/registry/core/pod/storage/eviction.go, and the NamespaceLifecycle admission plugin */
function evictionRefusal(error: unknown): EvictionRefusal | undefined {
  if (!(error instanceof KubeApiError)) return undefined
  const { status, what: message } = error
  if (status === 403 && message.includes('because it is being terminated'))
    return { cause: 'namespace-terminating', message }
  if (status === 500 && message.includes('more than one PodDisruptionBudget'))
    return { cause: 'several-budgets', message }
  if (status !== 429) return undefined
  return { cause: message.includes("the pod's disruption budget") ? 'budget' : 'other', message }
}

/** A new object each time, because the library writes the default namespace into it. */
function headerOf({
  apiVersion,
  kind,
  name,
  namespace,
}: ObjectRef): Pick<KubeObject, 'apiVersion' | 'kind'> & { metadata: { name: string; namespace?: string } } {
  return { apiVersion, kind, metadata: { name, ...(namespace === undefined ? {} : { namespace }) } }
}

/** Namespaces, then CRDs, then the rest in the order given. */
function inOrder(objects: readonly KubeObject[]): readonly [KubeObject[], KubeObject[], KubeObject[]] {
  const namespaces: KubeObject[] = []
  const definitions: KubeObject[] = []
  const rest: KubeObject[] = []
  for (const object of objects) {
    if (object.kind === 'Namespace' && object.apiVersion === 'v1') namespaces.push(object)
    else if (object.kind === 'CustomResourceDefinition') definitions.push(object)
    else rest.push(object)
  }
  return [namespaces, definitions, rest]
}

/** Starts the objects in order. After a failure, running work finishes and no more starts. */
async function inParallel(objects: readonly KubeObject[], work: (object: KubeObject) => Promise<void>): Promise<void> {
  const queue = [...objects]
  const failures: unknown[] = []
  const worker = async (): Promise<void> => {
    for (let object = queue.shift(); object !== undefined && failures.length === 0; object = queue.shift())
      await work(object).catch((error: unknown) => failures.push(error))
  }
  await Promise.all(Array.from({ length: PARALLEL_APPLIES }, worker))
  if (failures.length > 0) throw failures[0]
}

/** True for a kind that is not installed yet, or an API server or webhook that is still starting. */
function isTransient(error: Problem): boolean {
  if (error.code === 'kube.no-kind') return true
  return error instanceof KubeApiError && (error.status === 0 || error.status >= 500 || error.status === 429)
}

function refOf(object: KubeObject): ObjectRef {
  const { name, namespace } = object.metadata
  return {
    apiVersion: object.apiVersion,
    kind: object.kind,
    name,
    ...(namespace === undefined ? {} : { namespace }),
  }
}

function applyProblem(object: KubeObject, error: Problem): Problem {
  return new Problem(
    {
      code: 'kube.apply',
      what: `applying ${object.kind} "${object.metadata.name}": ${error.what}`,
      ...(error.remedy === undefined ? {} : { remedy: error.remedy }),
      retry: error.retry,
    },
    { cause: error },
  )
}
