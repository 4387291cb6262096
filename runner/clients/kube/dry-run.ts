// The client for dry runs of unmerged text. It has one request that is not a GET, and that always has `dryRun=All`.
// A response can quote the live object, so none leaves this file.
import { HttpMethod, RequestContext } from '@kubernetes/client-node/dist/gen/http/http.js'
import { parseBody } from '../../../src/core/base/json.ts'
import { type Fields, records, textAt, textsAt, valueAt } from '../../../src/core/base/records.ts'
import { holdsSecret } from '../../../src/core/gitops/dry-run/skip.ts'
import { acceptedWith, failedWith, unchecked, type Verdict } from '../../../src/core/gitops/dry-run/verdict.ts'
import type { DryRunClient } from '../kube-api.ts'
import type { KubeTransport } from './transport.ts'

/** Every path segment matches one of these, so none can be `..`, a subresource or a query. */
const API_VERSION = /^(?:[a-z0-9][a-z0-9.-]{0,252}\/)?v\d[a-z0-9]{0,20}$/
const LABEL = /^[a-z0-9][a-z0-9-]{0,62}$/
/** Wider than a DNS name, for RBAC objects such as `system:Reader`. */
const NAME = /^\w[\w.:@+-]{0,252}$/

const VERBS = {
  apply: { method: HttpMethod.PATCH, type: 'application/apply-patch+yaml' },
  patch: { method: HttpMethod.PATCH, type: 'application/merge-patch+json' },
  create: { method: HttpMethod.POST, type: 'application/json' },
} as const

export function dryRunClient(server: string, transport: Pick<KubeTransport, 'exchange'>): DryRunClient {
  const discovered = new Map<string, { readonly status: number; readonly body: Fields }>()

  function requestFor(method: HttpMethod, path: string, signal: AbortSignal): RequestContext {
    const context = new RequestContext(`${server}${path}`, method)
    context.setHeaderParam('Accept', 'application/json')
    context.setSignal(signal)
    return context
  }

  async function discover(path: string, signal: AbortSignal): Promise<{ status: number; body: Fields }> {
    const known = discovered.get(path)
    if (known !== undefined) return known
    const { status, body } = await transport.exchange(requestFor(HttpMethod.GET, path, signal))
    const response = { status, body: parseBody(body.toString('utf8')) }
    discovered.set(path, response)
    return response
  }

  return async ({ verb, manager, target, body, manifests }, signal) => {
    const { apiVersion, kind, name, namespace = 'default' } = target
    if (kind === 'Secret' || holdsSecret(body)) return { verdict: unchecked('secret') }
    if (!API_VERSION.test(apiVersion) || !NAME.test(name) || !LABEL.test(namespace))
      return { verdict: unchecked('name') }

    const [version, group] = apiVersion.split('/').reverse()
    const prefix = `${group === undefined ? '/api' : '/apis'}/${apiVersion}`
    const served = await discover(prefix, signal)
    if (served.status !== 200 && served.status !== 404) return { verdict: undiscovered(served.status) }
    // This leaves out subresources such as `pods/eviction`, and requests such as TokenReview, which are not stored.
    const resource = records(served.body['resources']).find(
      (one) => one['kind'] === kind && LABEL.test(textAt(one, 'name')) && textsAt(one, 'verbs').includes('patch'),
    )
    if (resource === undefined) return { verdict: unchecked('kind') }
    if (group?.includes('.') === true) {
      // An extension API server is free to ignore `dryRun`.
      const service = await discover(`/apis/apiregistration.k8s.io/v1/apiservices/${version}.${group}`, signal)
      if (service.status !== 200 && service.status !== 404) return { verdict: undiscovered(service.status) }
      if (textAt(service.body, 'spec', 'service', 'name') !== '') return { verdict: unchecked('aggregated') }
    }

    const namespaced = valueAt(resource, 'namespaced') === true
    const collection = `${prefix}${namespaced ? `/namespaces/${namespace}` : ''}/${textAt(resource, 'name')}`
    const path = verb === 'create' ? collection : `${collection}/${encodeURIComponent(name)}`
    const context = requestFor(VERBS[verb].method, path, signal)
    context.setQueryParam('dryRun', 'All')
    context.setQueryParam('fieldManager', manager)
    // Every engine takes over the fields that another manager owns.
    if (verb === 'apply') context.setQueryParam('force', 'true')
    context.setHeaderParam('Content-Type', VERBS[verb].type)
    context.setBody(JSON.stringify(namespaced ? body : withoutNamespace(body)))
    const response = await transport.exchange(context)
    const verdict =
      response.status < 300
        ? acceptedWith(response.warnings)
        : failedWith(response.status, parseBody(response.body.toString('utf8')), manifests)
    return { verdict, namespace: namespaced ? namespace : '' }
  }
}

const undiscovered = (status: number): Verdict => unchecked([401, 403].includes(status) ? 'permission' : 'inconclusive')

/** Charts and kustomize often put a namespace on a cluster-scoped object. */
function withoutNamespace(body: Fields): Fields {
  const [metadata] = records([body['metadata']])
  return metadata === undefined ? body : { ...body, metadata: { ...metadata, namespace: undefined } }
}
