import { MINUTE_MS } from '../src/core/base/duration.ts'
import { listAt, records, text, textAt, valueAt } from '../src/core/base/records.ts'
import { applySymptom, commitsIn, reasonCode, RETRIED_MS } from '../src/core/health/apply-error.ts'
import { keyOf, workloadQueries } from '../src/core/health/workload.ts'
import type { KubeObject } from '../src/core/model/component.ts'
import { conditionOf, messageField, shortMessage } from '../src/core/model/conditions.ts'
import { objectKey, type Symptom } from '../src/core/model/rollout.ts'
import type { NamedUnit, ObservedUnit, UnhealthyObject, UnitReader, UnitStatus } from '../src/core/model/unit.ts'
import { GIT_REPO, NAMESPACE } from './objects.ts'
import { isFetched } from './status.ts'

/** Fleet's conditions name no generation, so the error of the previous commit stays until the agent has tried the new one. */
const STALE_ERROR_MS = 20_000
/** The timeout of a chart's installation. A dependency may take that long. */
const DEPENDENCY_MS = 10 * MINUTE_MS
/** Fleet shortens a longer bundle name and appends a digest. */
const NAME_PREFIX_CHARACTERS = 46

/** @see rancher/fleet, internal/cmd/agent/deployer/deployer.go (checkDependency) */
const DEPENDENCY_ERROR = /^(?:dependent bundle\(s\) are not ready|list bundledeployments: no bundles matching)/

const API_VERSION = 'fleet.cattle.io/v1alpha1'

export const fleetUnits: UnitReader = {
  root: { kind: 'GitRepo', namespace: NAMESPACE, name: GIT_REPO },
  kinds: { GitRepo: API_VERSION },
  related({ metadata: { name, namespace = '' } }) {
    const labels = { 'fleet.cattle.io/repo-name': name, 'fleet.cattle.io/bundle-namespace': namespace }
    return [{ apiVersion: API_VERSION, kind: 'BundleDeployment', labels }]
  },
  status: repoStatus,
  split: splitRepo,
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

function repoStatus(observed: ObservedUnit): UnitStatus {
  const { unit: repo } = observed
  const deployments = deploymentsOf(observed)
  const own = fetchStatus(repo)
  const bundles = deployments.map(bundleStatus)
  const isStaged = (one: KubeObject): boolean =>
    [textAt(one, 'spec', 'deploymentID'), ''].includes(textAt(one, 'spec', 'stagedDeploymentID'))
  const commits = new Set(deployments.flatMap(commitOf))
  const isDone = commits.size === 1 && bundles.every((one) => one.isCurrent) && deployments.every(isStaged)
  const failure = own.failure ?? bundles.find((one) => one.failure)?.failure
  return {
    ...own,
    applied: isDone ? [...commits] : [],
    isCurrent: isDone,
    failure,
    unhealthy: deployments.filter(isApplied).flatMap(unreadyObjects),
    waiting: isDone || failure !== undefined ? undefined : { object: keyOf(repo), reason: 'WaitApplied' },
    obstacle: own.obstacle ?? bundles.find((one) => one.obstacle)?.obstacle,
    paused: [repo, ...deployments].some(isPaused) ? 'Suspended' : undefined,
  }
}

/** What a GitRepo says of polling, and of the job that turns a commit into bundles. */
function fetchStatus(repo: KubeObject): UnitStatus {
  const [commit] = commitsIn(valueAt(repo, 'status', 'commit'))
  const errorOf = (type: string, status: string, reason: string): Symptom | undefined => {
    const found = conditionOf(repo, type)
    if (found?.status !== status) return undefined
    return { object: keyOf(repo), reason, message: shortMessage(found.message), graceMs: RETRIED_MS }
  }
  const stalled = conditionOf(repo, 'Stalled')
  const job =
    stalled?.status === 'True' ? patient(applySymptom(keyOf(repo), stalled.message, { reason: 'Stalled' })) : undefined
  return {
    applied: [],
    commit,
    isCurrent: false,
    failure: job && commit !== undefined ? { commits: [commit], symptom: job, isBeforeApply: true } : undefined,
    obstacle:
      errorOf('GitPolling', 'False', 'GitPollingFailed') ??
      errorOf('Accepted', 'False', 'NotAccepted') ??
      (commit === undefined ? job : undefined),
    paused: isPaused(repo) ? 'Suspended' : undefined,
    isRemote: repo.metadata.namespace !== NAMESPACE,
    source: { id: keyOf(repo), commit },
  }
}

/**
 * For an error that a retry cannot fix, the agent records the deployment as applied and sets `Installed` to false. A bundle
 * whose objects are not ready only waits: it may need a Secret that a later commit adds.
 * @see rancher/fleet, internal/cmd/agent/deployer/deployer.go (deployErrToStatus)
 */
function bundleStatus(deployment: KubeObject): UnitStatus {
  const { name } = deployment.metadata
  const paused = isPaused(deployment) ? 'Suspended' : undefined
  const error = ['Deployed', 'Installed']
    .map((type) => conditionOf(deployment, type))
    .find((one) => one?.status === 'False')
  if (error !== undefined) return { ...unappliedBundle(name, error.message, commitOf(deployment)), paused }
  const isCurrent = isApplied(deployment)
  const waiting = {
    object: `Bundle ${name}`,
    reason: isCurrent ? 'NotReady' : 'WaitApplied',
    ...messageField(conditionOf(deployment, 'Ready')?.message),
  }
  const isReady = isCurrent && valueAt(deployment, 'status', 'ready') === true
  return { applied: isCurrent ? commitOf(deployment) : [], isCurrent, waiting: isReady ? undefined : waiting, paused }
}

/** Fleet reports a bundle that waits for a dependency as an error too. */
function unappliedBundle(name: string, message: string, commits: readonly string[]): UnitStatus {
  const [object, unapplied] = [`Bundle ${name}`, { applied: [], isCurrent: false }]
  if (!DEPENDENCY_ERROR.test(message))
    return {
      ...unapplied,
      failure: { commits, symptom: patient(applySymptom(object, message, { reason: 'ErrApplied' })) },
    }
  const waiting = { object, reason: 'DependencyNotReady' }
  return {
    ...unapplied,
    obstacle: { ...waiting, graceMs: DEPENDENCY_MS },
    waiting: { ...waiting, ...messageField(message) },
  }
}

/** An entry of a GitRepo's `nonReadyResources`. */
function listedBundle(entry: unknown): UnitStatus {
  const [name, state, message] = [textAt(entry, 'name'), textAt(entry, 'bundleState'), textAt(entry, 'message')]
  if (state === 'ErrApplied') return unappliedBundle(name, message, [])
  const waiting = { object: `Bundle ${name}`, reason: reasonCode(state), ...messageField(message) }
  return { applied: [], isCurrent: state !== 'WaitApplied', waiting: state === 'Modified' ? undefined : waiting }
}

/**
 * A GitRepo is done once Fleet has polled since the last request and applied every bundle of that commit. Its summary lags by
 * seconds and lists at most ten bundles, so it only stands in for BundleDeployments that were not read.
 */
function splitRepo({ unit: repo, related: deployments }: ObservedUnit): readonly [NamedUnit, ...NamedUnit[]] {
  const own = fetchStatus(repo)
  const summary = valueAt(repo, 'status', 'summary')
  const count = (field: string): number => Number(valueAt(summary, field) ?? 0)
  const listed = records(valueAt(summary, 'nonReadyResources'))
  const part = (name: string, status: UnitStatus): NamedUnit => ({
    name: { kind: 'Bundle', namespace: '', name },
    status,
  })
  const parts = [
    ...deployments.map((one) => part(one.metadata.name, bundleStatus(one))),
    ...listed
      .filter(({ name }) => !deployments.some(({ metadata }) => metadata.name === name))
      .map((entry) => part(text(entry['name']), listedBundle(entry))),
  ]
  const isSettled = (deployment: KubeObject): boolean =>
    commitOf(deployment)[0] === own.commit &&
    (isApplied(deployment) || bundleStatus(deployment).failure !== undefined || isBlocked(deployment, deployments))
  // The Git job finishes before the bundles that it created are deployed.
  const isDeployed =
    count('desiredReady') >= listAt(repo, 'spec', 'bundles').length &&
    count('waitApplied') === 0 &&
    deployments.every(isSettled)
  const hasFetched = own.commit !== undefined && isFetched(repo)
  const isDone = hasFetched && isDeployed
  const ready = { object: keyOf(repo), ...messageField(conditionOf(repo, 'Ready')?.message) }
  const hasUnlistedError =
    count('errApplied') > 0 && deployments.length === 0 && !listed.some((one) => one['bundleState'] === 'ErrApplied')
  const unlisted = { commits: [], symptom: { ...ready, reason: 'ErrApplied', graceMs: RETRIED_MS } }
  const status = {
    ...own,
    applied: isDone ? commitsIn(own.commit) : [],
    isCurrent: isDone,
    failure: own.failure ?? (hasUnlistedError ? unlisted : undefined),
    waiting: isDone ? undefined : { ...ready, reason: hasFetched ? 'WaitApplied' : 'Fetching' },
  }
  const { name, namespace = '' } = repo.metadata
  return [{ name: { kind: repo.kind, namespace, name }, status }, ...parts]
}

const isPaused = (object: KubeObject): boolean => valueAt(object, 'spec', 'paused') === true

function isApplied(deployment: KubeObject): boolean {
  const id = valueAt(deployment, 'spec', 'deploymentID')
  return id !== undefined && valueAt(deployment, 'status', 'appliedDeploymentID') === id
}

/** True if a dependency is not ready. Otherwise the deployment is only delayed until the agent's next retry. */
function isBlocked(deployment: KubeObject, all: readonly KubeObject[]): boolean {
  const deployed = conditionOf(deployment, 'Deployed')
  if (deployed?.status !== 'False' || !DEPENDENCY_ERROR.test(deployed.message)) return false
  const names = /\[(.*)\]/.exec(deployed.message)?.[1]?.split(' ') ?? []
  return all.some(
    (other) => names.includes(other.metadata.name) && !(isApplied(other) && valueAt(other, 'status', 'ready') === true),
  )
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

const patient = (symptom: Symptom): Symptom => ({ ...symptom, graceMs: Math.max(symptom.graceMs, STALE_ERROR_MS) })
