import { engineOf } from '../../../src/blueprint/engines.ts'
import type { FetchRequest, WatchedObject } from '../../../src/core/model/gitops-engine.ts'
import { Problem } from '../../../src/core/base/problem.ts'
import type { ClusterSpec, ExistingEngine } from '../../../src/core/spec/cluster-spec.ts'

/** The root object of the user's engine, followed by Flux's source. */
export function rootObjects({
  engine,
  namespace,
  name,
  source,
}: ExistingEngine): readonly [WatchedObject, ...WatchedObject[]] {
  const { root, kinds } = engineOf(engine).units
  const unit = { apiVersion: kinds[root.kind] ?? '', kind: root.kind, namespace, name }
  const gitRepository = { apiVersion: 'source.toolkit.fluxcd.io/v1', kind: 'GitRepository', namespace, name: source }
  return [unit, ...(engine === 'flux' ? [gitRepository] : [])]
}

/**
 * The annotations that `flux reconcile` and `argocd app get --hard-refresh` set on the root objects.
 * @throws Problem `gitops.not-ours` for Fleet, which fetches early only if its GitRepo's spec changes.
 */
export function existingFetchRequests(
  spec: ClusterSpec,
  existing: ExistingEngine,
  stamp: string,
): readonly FetchRequest[] {
  if (existing.engine === 'fleet')
    throw new Problem({
      code: 'gitops.not-ours',
      what: `Fleet fetches early only if the GitRepo ${existing.namespace}/${existing.name} is changed, and Slipway did not create it`,
      remedy: 'Wait for its polling interval.',
      retry: 'never',
    })
  const requests = engineOf(existing.engine).requestFetch(spec, stamp)
  return requests.flatMap((request) =>
    rootObjects(existing)
      .filter(({ kind }) => kind === request.target.kind)
      .map((target) => ({ ...request, target })),
  )
}
