import { updateDurations } from '../../core/planner/step-durations.ts'
import type { App } from '../app.ts'
import { updateDocument } from '../state/update-document.ts'
import { type JobDocument, keys, type StepDurationsDocument } from '../state/documents.ts'

/** How many counted job IDs to store: far more than can finish before a runner repeats a report. */
const MAX_RECORDED_JOBS = 20

/** Records the step durations of a finished run, once, to estimate later plans. */
export async function recordStepDurations(app: App, { repo, job, plan }: JobDocument): Promise<void> {
  const { id, cluster } = job.order
  if (!('progress' in job) || plan === undefined || job.progress.done.length === 0) return
  const { progress } = job
  await updateDocument<StepDurationsDocument>(app.store, keys.pace(repo, cluster), (current = { pace: {}, jobs: [] }) =>
    current.jobs.includes(id)
      ? undefined
      : {
          pace: updateDurations(current.pace, progress, plan.steps),
          jobs: [...current.jobs, id].slice(-MAX_RECORDED_JOBS),
        },
  )
}
