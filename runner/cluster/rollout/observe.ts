import { engineOf } from '../../../src/blueprint/engines.ts'
import { getOwn } from '../../../src/core/base/records.ts'
import { SOPS_OPERATOR_KIND } from '../../../src/core/gitops/sops-operator.ts'
import type { RolloutObservation, UnitObservation } from '../../../src/core/health/blame.ts'
import { type Judgement, judgeRollouts, NO_MEMORY, type WatchMemory } from '../../../src/core/health/judge.ts'
import { commitsOf, unitPhase } from '../../../src/core/health/progress.ts'
import { sopsSecretSymptom } from '../../../src/core/health/sops-secret.ts'
import { removedLater } from '../../../src/core/health/successors.ts'
import { keyOf, WORKLOAD_KINDS, workloadHealth } from '../../../src/core/health/workload.ts'
import type { KubeObject } from '../../../src/core/model/component.ts'
import {
  type ObjectName,
  objectKey,
  type Rollout,
  type ScopeObject,
  type ScopeUnit,
} from '../../../src/core/model/rollout.ts'
import type { ObjectQuery, ObservedUnit, UnitReader } from '../../../src/core/model/unit.ts'
import type { ClusterReader } from './reader.ts'

export interface RolloutRound {
  readonly reader: ClusterReader
  readonly isAncestor: (ancestor: string, commit: string) => Promise<boolean>
  /** By commit. */
  readonly memories: ReadonlyMap<string, WatchMemory>
  /** Epoch milliseconds, to compare with the timestamps of objects. */
  readonly now: number
  /** Measures the grace periods and the settling time. */
  readonly monotonicNow: number
  readonly settlingMs: number
}

/**
 * Reads what a cluster's rollouts have changed, and judges each that is not healthy yet. It changes nothing.
 * @param rollouts - Oldest first.
 */
export async function watchRollouts(
  rollouts: readonly Rollout[],
  round: RolloutRound,
): Promise<ReadonlyMap<string, Judgement>> {
  const observations: RolloutObservation[] = []
  for (const [index, rollout] of rollouts.entries()) {
    const gone = removedLater(rollouts.slice(index + 1))
    const units: UnitObservation[] = []
    for (const [position, unit] of rollout.result?.state === 'healthy' ? [] : rollout.scope.units.entries()) {
      const objects = rollout.scope.objects.filter(
        (one) => one.unit === position && !one.removed && !gone.has(objectKey(one)),
      )
      if (!gone.has(objectKey(unit))) units.push(await observeUnit(rollout, unit, objects, round))
    }
    observations.push({ rollout, units })
  }
  return judgeRollouts(observations, { ...round, now: round.monotonicNow })
}

/** `undefined` if the unit does not exist. */
export async function readUnit(
  units: UnitReader,
  { kind, namespace, name, bundle }: ObjectName & Pick<ScopeUnit, 'bundle'>,
  reader: ClusterReader,
): Promise<ObservedUnit | undefined> {
  const apiVersion = getOwn(units.kinds, kind)
  const [unit] = apiVersion === undefined ? [] : await reader.find({ apiVersion, kind, namespace, name })
  return unit && { unit, related: await findAll(reader, units.related(unit)), bundle }
}

async function findAll(reader: ClusterReader, queries: readonly ObjectQuery[]): Promise<readonly KubeObject[]> {
  const found: KubeObject[] = []
  for (const query of queries) found.push(...(await reader.find(query)))
  return found
}

async function observeUnit(
  rollout: Rollout,
  unit: ScopeUnit,
  objects: readonly ScopeObject[],
  round: RolloutRound,
): Promise<UnitObservation> {
  const { reader, now } = round
  const { units } = engineOf(rollout.scope.engine)
  const observed = await readUnit(units, unit, reader)
  const status = observed && units.status(observed)
  const including = new Set<string>()
  for (const commit of unit.followsGit ? commitsOf(status) : [])
    if (await round.isAncestor(rollout.commit, commit)) including.add(commit)
  const { applied } = round.memories.get(rollout.commit) ?? NO_MEMORY
  const phase = unitPhase(unit, status, { rollout, including, applied })
  if (observed === undefined || status?.isRemote || (phase !== 'applied' && phase !== 'installing'))
    return { unit, status, phase, workloads: [], others: [] }

  const named = (kinds: readonly string[], apiVersion: string): readonly (ObjectName & ObjectQuery)[] =>
    objects
      .filter(({ kind }) => kinds.includes(kind))
      .map(({ kind, namespace, name }) => ({ apiVersion, kind, namespace, name }))
  const expected = {
    workloads: named(WORKLOAD_KINDS, 'apps/v1'),
    secrets: named([SOPS_OPERATOR_KIND.kind], SOPS_OPERATOR_KIND.apiVersion),
  }
  const live = await findAll(reader, [...expected.workloads, ...(unit.opaque ? units.workloads(observed) : [])])
  const workloads = []
  for (const workload of new Map(live.map((one) => [keyOf(one), one])).values())
    workloads.push(workloadHealth(await reader.observe(workload), now))
  const secrets = await findAll(reader, expected.secrets)
  const operators = secrets.length === 0 ? [] : await reader.sopsOperators()
  const existing = new Set([...live, ...secrets].map(keyOf))
  const missing = [...expected.workloads, ...expected.secrets].map(objectKey).filter((key) => !existing.has(key))
  const others = [
    ...secrets.map((secret) => ({ symptom: sopsSecretSymptom(secret, operators) })),
    // The name in Git may not be the one in the cluster, so this is never certain.
    ...missing.map((object) => ({ symptom: { object, reason: 'NotFound', graceMs: Infinity } })),
  ]
  return { unit, status, phase, workloads, others }
}
