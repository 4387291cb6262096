import type { App } from '../app.ts'
import { updateDocument } from '../state/update-document.ts'
import { type ClusterDocument, type JobDocument, keys } from '../state/documents.ts'

/** Ends the lease of a job that is over, so that the next one can be given. */
export async function releaseCluster(app: App, { job, repo }: JobDocument): Promise<void> {
  await updateDocument<ClusterDocument>(app.store, keys.cluster(repo, job.order.cluster), (current) => {
    if (current?.lease?.job !== job.order.id) return undefined
    const { lease: _, ...rest } = current
    return rest
  })
}
