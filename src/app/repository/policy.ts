import { POLICY_FILE } from '../../core/layout.ts'
import { parsePolicy, type Policy } from '../../core/policy/policy.ts'
import type { FileProblem, ProblemFields } from '../../core/model/problem.ts'
import type { RepoInfo } from '../../ports/forge.ts'
import { type App, forgeOf } from '../app.ts'
import { permanentProblem } from '../permanent-problem.ts'

/** The repository's policy or its errors. An invalid policy allows nothing. */
export interface LoadedPolicy {
  readonly policy?: Policy
  readonly problems: readonly FileProblem[]
  /** The file's text, if it exists. */
  readonly text?: string
}

/** Reads the policy at the tip of the default branch, or at another commit. */
export async function readPolicy(app: App, info: RepoInfo, commit?: string): Promise<LoadedPolicy> {
  const forge = forgeOf(app, info)
  const head = commit ?? (await forge.branchHead(info, info.defaultBranch))
  try {
    const files = head === undefined ? undefined : await forge.readFiles(info, head, [POLICY_FILE])
    const text = files?.get(POLICY_FILE)
    return { ...parsePolicy(text, POLICY_FILE), ...(text === undefined ? {} : { text }) }
  } catch (error) {
    return { problems: [atTop(permanentProblem(error))] }
  }
}

const atTop = (problem: ProblemFields): FileProblem => ({ ...problem, file: POLICY_FILE, line: 1, column: 1 })

/** Whether two commits have the same policy. */
function isSame(one: LoadedPolicy, other: LoadedPolicy): boolean {
  return one.text === other.text && (one.text !== undefined || one.problems.length === other.problems.length)
}

/** The policy that a pull request proposes; `undefined` if it does not change the policy. */
export async function proposedPolicy(
  app: App,
  info: RepoInfo,
  commits: { readonly base: string | undefined; readonly head: string },
  current: LoadedPolicy,
): Promise<LoadedPolicy | undefined> {
  const { base, head } = commits
  const proposed = await readPolicy(app, info, head)
  if (isSame(proposed, current)) return undefined
  // The difference may come from a later change on the default branch.
  const mergeBase = base === undefined ? undefined : await forgeOf(app, info).mergeBase(info, base, head)
  return mergeBase !== undefined && isSame(proposed, await readPolicy(app, info, mergeBase)) ? undefined : proposed
}
