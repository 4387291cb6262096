import type { App } from '../app.ts'
import { updateDocument } from '../state/update-document.ts'
import { type ClusterDocument, type JobDocument, keys } from '../state/documents.ts'

/** Releases a finished job's lease, so that the next job can be claimed. */
export async function releaseCluster(app: App, { job, repo }: JobDocument): Promise<void> {
  await updateDocument<ClusterDocument>(app.store, keys.cluster(repo, job.order.cluster), (current) => {
    if (current?.lease?.job !== job.order.id) return undefined
    const { lease: _, ...rest } = current
    return rest
  })
}
