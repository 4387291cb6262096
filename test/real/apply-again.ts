import type { SimPullRequest } from '../../sim/forge.ts'
import { REPOSITORY, type StorySite } from './story-site.ts'

/**
 * Comments `/slipway plan`, then `/slipway apply`, on the pull that was applied last, as pages tell people to.
 * @returns What is left to do, as the comment says between the two, and the comment when the run has ended, however it did.
 */
export async function applyAgain(
  site: StorySite,
  pull: SimPullRequest,
): Promise<{ readonly plan: string; readonly run: string }> {
  const say = (text: string): Promise<unknown> => site.forge.comment(REPOSITORY, pull.number, 'ada', text)
  await say('/slipway plan')
  const plan = await site.run(pull, (body) => body.includes('this is left to do now'))
  await say('/slipway apply')
  const run = await site.run(pull, (body) => /### .*: (done|failed|refused)/.test(body))
  return { plan, run }
}
