import { type BackupState, backupState } from '../../core/model/backup-state.ts'
import type { Facts } from '../../core/model/facts.ts'
import type { RepoRef } from '../../ports/forge.ts'
import type { App } from '../app.ts'
import { type ClusterDocument, type InspectionDocument, type JobDocument, keys } from '../state/documents.ts'

/** The state of a cluster's backups by its merged spec. A schedule that a pull request proposes has missed nothing. */
export async function backupStatus(
  { store }: Pick<App, 'store'>,
  repo: RepoRef,
  facts: Facts,
): Promise<BackupState | undefined> {
  const spec = (await store.get<InspectionDocument>(keys.inspection(repo, facts.cluster)))?.value.spec
  if (spec?.backup === undefined) return undefined
  const id = (await store.get<ClusterDocument>(keys.cluster(repo, facts.cluster)))?.value.job
  const job = id === undefined ? undefined : (await store.get<JobDocument>(keys.job(id)))?.value
  return backupState(spec, facts, job?.since, await store.now())
}
