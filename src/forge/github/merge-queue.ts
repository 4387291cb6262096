/**
 * The target branch of a merge queue ref, `refs/heads/gh-readonly-queue/<branch>/pr-<number>-<commit>`; `undefined` for
 * any other ref.
 * @see https://docs.github.com/repositories/configuring-branches-and-merges-in-your-repository/configuring-pull-request-merges/managing-a-merge-queue
 */
export function queuedFor(ref: string): string | undefined {
  return /^refs\/heads\/gh-readonly-queue\/(.+)\/[^/]+$/.exec(ref)?.[1]
}
