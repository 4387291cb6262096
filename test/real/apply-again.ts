import type { SimPullRequest } from '../../sim/forge.ts'
import { REPOSITORY, type RealEnvironment } from './environment.ts'

/**
 * Comments `/slipway plan` and then `/slipway apply` on the last applied pull request, as the guides instruct.
 * @returns The comment between the two commands, and the comment after the run has ended in any state.
 */
export async function applyAgain(
  site: RealEnvironment,
  pull: SimPullRequest,
): Promise<{ readonly plan: string; readonly run: string }> {
  const say = (text: string): Promise<unknown> => site.forge.comment(REPOSITORY, pull.number, 'ada', text)
  await say('/slipway plan')
  const plan = await site.run(pull, (body) => body.includes('the refresh found pending changes'))
  await say('/slipway apply')
  const run = await site.run(pull, (body) => /### .*: (done|failed|refused)/.test(body))
  return { plan, run }
}
