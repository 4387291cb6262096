import { valueAt } from '../src/core/base/records.ts'
import { ARGOCD_NO_PRUNE } from '../src/core/gitops/bundle-directory.ts'
import type { Component, KubeObject } from '../src/core/model/component.ts'
import type { Values } from '../src/core/spec/document/values.ts'

/** Marks an Application that later sync waves wait for. */
export const GATES_WAVE = 'slipway.dev/gates-wave'

export interface Wave {
  readonly wave: number
  /** True if later waves wait until the component is healthy. */
  readonly gates: boolean
}

/**
 * Puts each component in a later wave than its dependencies. The list must be in dependency order. A component that
 * needs a Secret, directly or through a dependency, gates nothing: that Secret may come in a later wave or commit.
 * Nor does one that may never be healthy. Its dependents retry until its CRDs exist.
 */
export function wavesOf(components: readonly Component[]): ReadonlyMap<string, Wave> {
  const waves = new Map<string, Wave>()
  const needsSecret = new Set<string>()
  for (const { name, waitsFor, secrets, owner, disableWait } of components) {
    if (secrets.length > 0 || waitsFor.some((other) => needsSecret.has(other))) needsSecret.add(name)
    const hasDependents = components.some((other) => other.waitsFor.includes(name))
    waves.set(name, {
      wave: Math.max(0, ...waitsFor.map((other) => (waves.get(other)?.wave ?? 0) + 1)),
      gates: owner === 'engine' && hasDependents && !needsSecret.has(name) && disableWait !== true,
    })
  }
  return waves
}

/** A sync that waits for a wave takes no new commit, so an unlimited wait would also block the fix. */
const MAX_WAIT_SECONDS = 300

/**
 * Timestamps are compared as text, because health checks have no string library. Nor is `os` a global there.
 * @see argoproj/argo-cd, util/lua/lua.go (runLuaWithResourceActionParameters)
 */
const HEALTH_CHECK = `local os = require("os")
local annotations = obj.metadata.annotations or {}
local status = obj.status or {}
local isReady = (status.health or {}).status == "Healthy" and (status.sync or {}).status == "Synced"
local isNew = (obj.metadata.creationTimestamp or "") > os.date("!%Y-%m-%dT%H:%M:%SZ", os.time() - ${MAX_WAIT_SECONDS})
if annotations["${GATES_WAVE}"] == "true" and isNew and not isReady then
  return { status = "Progressing", message = "Later sync waves wait for this Application" }
end
return { status = "Healthy" }
`

/**
 * Argo CD has no health check for Applications, so it would start each wave at once. This adds one key to its
 * configuration by server-side apply, before the first wave.
 * @see https://argo-cd.readthedocs.io/en/stable/operator-manual/health/#argocd-app
 */
export function applicationHealthCheck(namespace: string, values: Values | undefined): KubeObject {
  // The runner applies the user's own check, if there is one. The two must agree, or each would overwrite the other.
  const own = valueAt(values, 'ConfigMap/argocd-cm', 'data', HEALTH_CHECK_KEY)
  return {
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: {
      name: 'argocd-cm',
      namespace,
      labels: { 'app.kubernetes.io/name': 'argocd-cm', 'app.kubernetes.io/part-of': 'argocd' },
      annotations: {
        'argocd.argoproj.io/sync-wave': '-1',
        ...ARGOCD_NO_PRUNE,
      },
    },
    data: { [HEALTH_CHECK_KEY]: typeof own === 'string' ? own : HEALTH_CHECK },
  }
}

const HEALTH_CHECK_KEY = 'resource.customizations.health.argoproj.io_Application'
