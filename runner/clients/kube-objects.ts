// The package's index also loads exec plugins, OIDC and WebSockets, which the runner never uses.
import type { KubernetesObject, ResponseContext, V1APIResource } from '@kubernetes/client-node'
import { createConfiguration } from '@kubernetes/client-node/dist/gen/configuration.js'
import { HttpMethod, wrapHttpLibrary } from '@kubernetes/client-node/dist/gen/http/http.js'
import { ServerConfiguration } from '@kubernetes/client-node/dist/gen/servers.js'
import { KubernetesObjectApi } from '@kubernetes/client-node/dist/object.js'
import { parseBody } from '../../src/core/base/json.ts'
import { Problem } from '../../src/core/base/problem.ts'
import { hasStatus, type KubeTransport } from './kube/transport.ts'

type Action = 'create' | 'delete' | 'patch' | 'read' | 'list' | 'replace'

interface JsonRequest {
  readonly method: HttpMethod
  readonly path: string
  readonly query?: Readonly<Record<string, string>>
  readonly body?: { readonly contentType: string; readonly value: unknown }
  readonly signal?: AbortSignal | undefined
}

/**
 * The library's generic object client, working on plain JSON. Its generated models drop fields that they do not know
 * and expect others under a different name (`_from` in a NetworkPolicy, `_default` in a CRD), so a manifest that passed
 * through them would be applied with parts missing.
 */
export class JsonObjectApi extends KubernetesObjectApi {
  readonly #closed: AbortSignal

  constructor(server: string, transport: KubeTransport) {
    super(createConfiguration({ baseServer: new ServerConfiguration(server, {}), httpApi: wrapHttpLibrary(transport) }))
    this.#closed = transport.closed
  }

  /** Sends a body unchanged. Use this instead of `create`, `patch` and `replace`, which serialize through the models. */
  async requestJson<T extends KubernetesObject>({ method, path, query = {}, body, signal }: JsonRequest): Promise<T> {
    const context = this.configuration.baseServer.makeRequestContext(path, method)
    context.setHeaderParam('Accept', 'application/json')
    for (const [name, value] of Object.entries(query)) context.setQueryParam(name, value)
    if (body !== undefined) {
      context.setHeaderParam('Content-Type', body.contentType)
      context.setBody(JSON.stringify(body.value))
    }
    if (signal !== undefined) context.setSignal(signal)
    return this.requestPromise<T>(context)
  }

  async serves(apiVersion: string, kind: string): Promise<boolean> {
    try {
      await this.resource(apiVersion, kind)
      return true
    } catch (error) {
      if (error instanceof Problem && error.code === 'kube.no-kind') return false
      throw error
    }
  }

  clearDiscoveryCache(): void {
    this.apiVersionResourceCache = {}
  }

  /** The library lowercases the whole path, but the names of RBAC objects are case-sensitive. */
  override async specUriPath(spec: KubernetesObject, action: Action): Promise<string> {
    if (action === 'list' || action === 'create') return super.specUriPath(spec, action)
    const name = spec.metadata?.name ?? ''
    // Without a name the path would address, and DELETE would remove, the whole collection.
    if (['', '.', '..'].includes(name))
      throw new Problem({ code: 'kube.refused', what: `"${name}" is not a valid ${spec.kind} name`, retry: 'never' })
    return `${await super.specUriPath(spec, 'create')}/${encodeURIComponent(name)}`
  }

  /** @throws Problem `kube.no-kind` if the cluster does not serve the kind. */
  protected override async resource(apiVersion: string, kind: string): Promise<V1APIResource> {
    const resource = await super.resource(apiVersion, kind).catch((error: unknown) => {
      // The library assigns to the error's message, which turns an AbortError into a TypeError.
      this.#closed.throwIfAborted()
      if (hasStatus(error, 404)) return undefined
      throw error
    })
    if (resource !== undefined) return resource
    throw new Problem({
      code: 'kube.no-kind',
      what: `the cluster does not serve the kind "${kind}" in "${apiVersion}"`,
      remedy: 'Install its CustomResourceDefinition first.',
      retry: 'later',
    })
  }

  protected override async processResponse<T>(response: ResponseContext, type?: string): Promise<T> {
    const body = parseBody(await response.body.text())
    // Go encodes the resources of an empty API group as null.
    return (type === 'V1APIResourceList' ? { ...body, resources: body['resources'] ?? [] } : body) as T
  }
}
