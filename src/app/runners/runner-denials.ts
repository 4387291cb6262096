import { noFacts } from '../../core/model/facts.ts'
import { jobDenials } from '../../core/policy/runner-denials.ts'
import type { RunnerDenials } from '../../core/report/denials.ts'
import type { RepoRef } from '../../ports/forge.ts'
import type { App } from '../app.ts'
import type { RunnerDocument } from '../state/documents.ts'
import { eligibleRunners, enrolledRunners } from './eligible-runners.ts'

/** What the runners of a cluster have reported that would stop a plan after the merge. */
export interface RunnerObjections {
  readonly denied: readonly RunnerDenials[]
  /** See {@link configError}. */
  readonly configErrors: readonly string[]
}

type Job = Parameters<typeof jobDenials>[0]

/** Any eligible runner may claim the job, so each is checked. One from an earlier release has reported nothing. */
export async function runnerObjections(
  app: App,
  repo: RepoRef,
  { plan, spec, facts = noFacts(spec.name) }: Omit<Job, 'facts'> & { readonly facts: Job['facts'] | undefined },
): Promise<RunnerObjections> {
  if (plan.steps.length === 0) return { denied: [], configErrors: [] }
  const runners = eligibleRunners(await enrolledRunners(app, repo), spec.name, await app.store.now())
  return {
    denied: runners.flatMap(({ id, config }) => {
      const denials = config ? jobDenials({ plan, spec, facts }, config.enrolledAs[repo.id], config.policy) : []
      return denials.length === 0 ? [] : { runner: id, denials }
    }),
    configErrors: runners.flatMap((runner) => configError(runner) ?? []),
  }
}

/** Says that a runner takes no jobs because its `runner.yaml` is invalid. No final punctuation. */
export function configError({ id, config }: RunnerDocument): string | undefined {
  return (
    config?.error &&
    `Runner "${id}" takes no jobs until its \`runner.yaml\` is fixed: ${config.error.text}. Its log has the details`
  )
}
