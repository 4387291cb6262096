import * as z from 'zod'
import { after, type App } from '../app.ts'
import { scheduleTask, type TaskDefinition } from '../tasks/task.ts'
import { type JobDocument, keys, RETENTION_MS, type RunIndexDocument } from '../state/documents.ts'
import { updateDocument } from '../state/update-document.ts'

/** Jobs per run of {@link indexRunsTask}. One can be larger than 1 MB. */
const PAGE = 20

/** Adds a job to its repository's history. The entry is rewritten when the job changes state, so it expires with it. */
export async function indexRun(app: Pick<App, 'store'>, { repo, job, since }: JobDocument): Promise<void> {
  const { id, cluster, createdAt } = job.order
  await updateDocument<RunIndexDocument>(
    app.store,
    keys.run(repo, createdAt, id),
    (current) => (current?.since === since ? undefined : { id, cluster, since }),
    { expiresAt: after(since, RETENTION_MS) },
  )
}

/** Indexes the jobs after the given document key, once per database: earlier releases kept no index. */
export const indexRunsTask: TaskDefinition<string> = {
  name: 'index-runs',
  key: z.string(),
  async run(app, last) {
    if ((await app.store.get(keys.runsIndexed)) !== undefined) return
    const page = await app.store.list<JobDocument>('job/', { limit: PAGE, after: last })
    for (const { value } of page) await indexRun(app, value)
    if (page.length === PAGE) await scheduleTask(app, indexRunsTask, page.at(-1)!.key)
    else await app.store.put(keys.runsIndexed, { at: await app.store.now() }, undefined)
  },
}
