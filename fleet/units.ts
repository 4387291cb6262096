import { MINUTE_MS } from '../src/core/base/duration.ts'
import { listAt, textAt, valueAt } from '../src/core/base/records.ts'
import { applySymptom, commitsIn, RETRIED_MS } from '../src/core/health/apply-error.ts'
import { keyOf, workloadQueries } from '../src/core/health/workload.ts'
import type { KubeObject } from '../src/core/model/component.ts'
import { conditionOf, messageField, shortMessage } from '../src/core/model/conditions.ts'
import { objectKey, type Symptom } from '../src/core/model/rollout.ts'
import type { ObservedUnit, UnhealthyObject, UnitReader, UnitStatus } from '../src/core/model/unit.ts'
import { GIT_REPO, NAMESPACE } from './objects.ts'
import { DEPENDENCY_ERROR, isApplied } from './status.ts'

/** Fleet's conditions name no generation, so the error of the previous commit stays until the agent has tried the new one. */
const STALE_ERROR_MS = 20_000
/** The timeout of a chart's installation. A dependency may take that long. */
const DEPENDENCY_MS = 10 * MINUTE_MS
/** Fleet shortens a longer bundle name and appends a digest. */
const NAME_PREFIX_CHARACTERS = 46

const API_VERSION = 'fleet.cattle.io/v1alpha1'

export const fleetUnits: UnitReader = {
  root: { kind: 'GitRepo', namespace: NAMESPACE, name: GIT_REPO },
  kinds: { GitRepo: API_VERSION },
  related({ metadata: { name, namespace = '' } }) {
    const labels = { 'fleet.cattle.io/repo-name': name, 'fleet.cattle.io/bundle-namespace': namespace }
    return [{ apiVersion: API_VERSION, kind: 'BundleDeployment', labels }]
  },
  status: repoStatus,
  workloads: (observed) =>
    deploymentsOf(observed).flatMap((one) => workloadQueries(valueAt(one, 'status', 'resources'))),
}

/** A bundle is named in its `fleet.yaml`, or else after the GitRepo and its directory. */
function deploymentsOf({ unit, related, bundle }: ObservedUnit): readonly KubeObject[] {
  if (bundle === undefined) return related
  const derived = `${unit.metadata.name}-${bundle}`
    .toLowerCase()
    .replaceAll(/[^a-z0-9]+/g, '-')
    .replace(/-$/, '')
  const exact = related.filter(
    (one) =>
      [bundle, derived].includes(one.metadata.name) || textAt(one, 'spec', 'options', 'helm', 'releaseName') === bundle,
  )
  return exact.length > 0
    ? exact
    : related.filter(({ metadata }) => metadata.name.startsWith(derived.slice(0, NAME_PREFIX_CHARACTERS)))
}

/**
 * For an error that a retry cannot fix, the agent records the deployment as applied and sets `Installed` to false.
 * @see rancher/fleet, internal/cmd/agent/deployer/deployer.go (deployErrToStatus)
 */
function repoStatus(observed: ObservedUnit): UnitStatus {
  const { unit: repo } = observed
  const deployments = deploymentsOf(observed)
  const errors = deployments.flatMap((deployment) => {
    const error = ['Deployed', 'Installed']
      .map((type) => conditionOf(deployment, type))
      .find((one) => one?.status === 'False')
    return error === undefined ? [] : [{ deployment, message: error.message }]
  })
  const isStaged = (one: KubeObject): boolean =>
    [textAt(one, 'spec', 'deploymentID'), ''].includes(textAt(one, 'spec', 'stagedDeploymentID'))
  const commits = new Set(deployments.flatMap(commitOf))
  const isDone =
    errors.length === 0 && commits.size === 1 && deployments.every((one) => isApplied(one) && isStaged(one))
  const failed = errors.find(({ message }) => !DEPENDENCY_ERROR.test(message))
  const [fetched] = commitsIn(valueAt(repo, 'status', 'commit'))
  const stalled = conditionOf(repo, 'Stalled')
  const jobFailure =
    stalled?.status === 'True' && fetched !== undefined
      ? { commits: [fetched], symptom: patient(applySymptom(keyOf(repo), stalled.message, { reason: 'Stalled' })) }
      : undefined
  const failure =
    jobFailure ??
    (failed && { commits: commitOf(failed.deployment), symptom: deploySymptom(failed.deployment, failed.message) })
  return {
    applied: isDone ? [...commits] : [],
    isCurrent: isDone,
    failure,
    unhealthy: deployments.filter(isApplied).flatMap(unreadyObjects),
    waiting: isDone || failure !== undefined ? undefined : { object: keyOf(repo), reason: 'WaitApplied' },
    obstacle:
      pollingFailure(repo) ??
      (errors[0] && { object: bundleKey(errors[0].deployment), reason: 'DependencyNotReady', graceMs: DEPENDENCY_MS }),
    paused: [repo, ...deployments].some((one) => valueAt(one, 'spec', 'paused') === true) ? 'Suspended' : undefined,
    isRemote: repo.metadata.namespace !== NAMESPACE,
    source: { id: keyOf(repo), commit: fetched },
  }
}

const commitOf = (deployment: KubeObject): readonly string[] =>
  commitsIn(deployment.metadata.labels?.['fleet.cattle.io/commit'])

/**
 * The agent lists at most ten objects.
 * @see rancher/fleet, internal/cmd/agent/deployer/monitor/updatestatus.go (nonReady)
 */
function unreadyObjects(deployment: KubeObject): readonly UnhealthyObject[] {
  return listAt(deployment, 'status', 'nonReadyStatus').map((one) => ({
    object: objectKey({ kind: textAt(one, 'kind'), namespace: textAt(one, 'namespace'), name: textAt(one, 'name') }),
    ...messageField(listAt(one, 'summary', 'message').join('; ')),
    commits: commitOf(deployment),
    ...(valueAt(one, 'summary', 'error') === true
      ? { verdict: 'failed', reason: 'Degraded', graceMs: RETRIED_MS }
      : { verdict: 'waiting', reason: 'NotReady', graceMs: Infinity }),
  }))
}

const bundleKey = ({ metadata }: KubeObject): string => `Bundle ${metadata.name}`
const patient = (symptom: Symptom): Symptom => ({ ...symptom, graceMs: Math.max(symptom.graceMs, STALE_ERROR_MS) })
const deploySymptom = (deployment: KubeObject, message: string): Symptom =>
  patient(applySymptom(bundleKey(deployment), message, { reason: 'ErrApplied' }))

function pollingFailure(repo: KubeObject): Symptom | undefined {
  const polling = conditionOf(repo, 'GitPolling')
  if (polling?.status !== 'False') return undefined
  return {
    object: keyOf(repo),
    reason: 'GitPollingFailed',
    message: shortMessage(polling.message),
    graceMs: RETRIED_MS,
  }
}
