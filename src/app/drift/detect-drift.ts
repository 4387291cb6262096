import { compareWithSpec } from '../../blueprint/drift.ts'
import { canonical, digest } from '../../core/base/canonical.ts'
import type { Component } from '../../core/model/component.ts'
import type { ClusterSpec } from '../../core/spec/cluster-spec.ts'
import { forgeOf } from '../app.ts'
import { isUnplannable } from '../tasks/mark-unplannable.ts'
import { deriveCluster } from '../repository/derive-cluster.ts'
import { recordRepository } from '../repository/record-repository.ts'
import {
  type ClusterDocument,
  type FactsDocument,
  type InspectionDocument,
  type JobDocument,
  keys,
} from '../state/documents.ts'
import { updateDocument } from '../state/update-document.ts'
import { type ClusterKey, DETECT_DRIFT } from '../tasks/cluster-tasks.ts'
import type { TaskDefinition } from '../tasks/task.ts'
import { isApplied } from '../status/current-drift.ts'
import { scheduleWatch, WATCH_CLUSTER } from '../tasks/watch-tasks.ts'
import { wasCreated } from '../../core/model/facts/observations.ts'

/** Compares a cluster's newest facts with its applied spec, and stores the result with a summary of the spec. */
export const detectDriftTask: TaskDefinition<ClusterKey> = {
  ...DETECT_DRIFT,
  async run(app, { repo, cluster: name }) {
    const cluster = (await app.store.get<ClusterDocument>(keys.cluster(repo, name)))?.value
    const desired = cluster?.wanted
    if (!cluster || !desired || cluster.orphaned || isUnplannable(desired)) return
    const job = cluster.job === undefined ? undefined : (await app.store.get<JobDocument>(keys.job(cluster.job)))?.value
    const facts = (await app.store.get<FactsDocument>(keys.facts(repo, name)))?.value
    const key = keys.inspection(repo, name)
    const before = (await app.store.get<InspectionDocument>(key))?.value

    const compared = facts && isApplied(cluster, job) && isComparable(cluster, job, facts) ? facts : undefined
    const inputs = digest([desired.specBlob, desired.asked, compared?.hash ?? null])
    if (before?.inputs === inputs) return

    const info = await forgeOf(app, repo).repository(repo)
    await recordRepository(app, info)
    const { spec, components = [], problems } = await deriveCluster(app, info, desired.commit, name, facts)
    const result = compared && (spec ? compareWithSpec(spec, compared.facts) : problems[0] && { problem: problems[0] })
    await updateDocument<InspectionDocument>(app.store, key, (current) => {
      const known = current?.asked === desired.asked ? current.drift : undefined
      const base = { inputs, asked: desired.asked, ...(spec && { spec: summarize(spec, components) }) }
      let next: InspectionDocument = base
      // Drift does not end because the cluster cannot be observed.
      if (result && 'problem' in result) next = { ...base, problem: result.problem, ...(known && { drift: known }) }
      else if (compared && result && result.differences.length > 0)
        next = { ...base, drift: { since: known?.since ?? compared.receivedAt, differences: result.differences } }
      return current && canonical(current) === canonical(next) ? undefined : next
    })
    await scheduleWatch(app, WATCH_CLUSTER, { repo, cluster: name })
  },
}

/** False for facts from before the last run ended, and for a spec from before the app whose cluster was never built. */
function isComparable({ wanted }: ClusterDocument, job: JobDocument | undefined, facts: FactsDocument): boolean {
  if (wanted?.asked === 0) return wasCreated(facts.facts)
  return job === undefined || job.fence === 0 || facts.receivedAt >= job.since
}

function summarize(spec: ClusterSpec, components: readonly Component[]): NonNullable<InspectionDocument['spec']> {
  const etcd = spec.backup?.etcd
  return {
    ...(spec.lifecycle === 'destroy' && { destroy: true }),
    ...(spec.imported && { imported: true }),
    machines: spec.machines.map(({ name, role, optional }) => ({ name, role, ...(optional && { optional: true }) })),
    components: components.map(({ name, namespace, owner, source }) => ({
      name,
      namespace,
      owner,
      ...('version' in source && { version: source.version }),
    })),
    ...(etcd && { backup: { etcd: { schedule: etcd.schedule, ...(etcd.s3 && { s3: true }) } } }),
  }
}
