import { RETRIED_MS } from '../src/core/health/apply-error.ts'
import { shortMessage } from '../src/core/model/conditions.ts'
import { objectKey } from '../src/core/model/rollout.ts'
import type { UnhealthyObject } from '../src/core/model/unit.ts'

const ENTRY = /(?:\[|, )([A-Z]\w*)\/(?:([a-z0-9-]{1,63})\/)?([\w.:@-]{1,253}) (?:status: '(\w+)'|\(unknown status\))/g

/**
 * The objects in the error of a health check, such as `timeout waiting for: [Job/photos/migrate status: 'InProgress']`. Flux
 * has no field for them. kustomize-controller and helm-controller share the format.
 * @see fluxcd/pkg, ssa/manager_wait.go
 */
export function unhealthyObjectsIn(message: string, commits: readonly string[]): readonly UnhealthyObject[] {
  return [...message.matchAll(ENTRY)].map(([, kind = '', namespace = '', name = '', status]) => ({
    object: objectKey({ kind, namespace, name }),
    message: shortMessage(message),
    commits,
    ...(status === 'Failed'
      ? { verdict: 'failed', reason: 'HealthCheckFailed', graceMs: 0 }
      : { verdict: 'timed-out', reason: 'HealthCheckTimedOut', graceMs: RETRIED_MS }),
  }))
}
