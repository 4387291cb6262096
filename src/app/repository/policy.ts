import { canonical } from '../../core/base/canonical.ts'
import { POLICY_FILE } from '../../core/spec/layout.ts'
import { DEFAULT_POLICY } from '../../core/policy/policy.ts'
import { type LoadedPolicy, loadPolicy } from '../../core/policy/policy-file.ts'
import type { FileProblem, ProblemFields } from '../../core/base/problem.ts'
import type { RepoInfo } from '../../ports/forge.ts'
import { type App, forgeOf } from '../app.ts'
import { permanentProblem } from '../permanent-problem.ts'

export type { LoadedPolicy }

/** Reads the policy at the tip of the default branch, or at another commit. */
export async function readPolicy(app: App, info: RepoInfo, commit?: string): Promise<LoadedPolicy> {
  const forge = forgeOf(app, info)
  const head = commit ?? (await forge.branchHead(info, info.defaultBranch))
  if (head === undefined) return { file: POLICY_FILE, policy: DEFAULT_POLICY, problems: [] }
  const paths = (): Promise<Iterable<string>> => listPaths(app, info, head)
  try {
    return await loadPolicy({ paths, read: (files) => forge.readFiles(info, head, files) })
  } catch (error) {
    return { file: POLICY_FILE, problems: [atTop(permanentProblem(error))] }
  }
}

/** Empty for a repository that is too large to list, where only the two accepted names are checked. */
async function listPaths(app: App, info: RepoInfo, commit: string): Promise<Iterable<string>> {
  try {
    return (await forgeOf(app, info).listFiles(info, commit, '')).keys()
  } catch (error) {
    permanentProblem(error)
    return []
  }
}

const atTop = (problem: ProblemFields): FileProblem => ({ ...problem, file: POLICY_FILE, line: 1, column: 1 })

/** Whether two commits have the same policy. */
function isSame(one: LoadedPolicy, other: LoadedPolicy): boolean {
  return one.text === other.text && (one.text !== undefined || canonical(one.problems) === canonical(other.problems))
}

/** The policy that a pull request proposes; `undefined` if it does not change the policy. */
export async function proposedPolicy(
  app: App,
  info: RepoInfo,
  commits: { readonly base: string | undefined; readonly head: string },
  current: LoadedPolicy,
): Promise<LoadedPolicy | undefined> {
  const { base, head } = commits
  // The review lists the head anyway, and with that listing cached, finding the policy file costs no request.
  await listPaths(app, info, head)
  const proposed = await readPolicy(app, info, head)
  if (isSame(proposed, current)) return undefined
  // The difference may come from a later change on the default branch.
  const mergeBase = base === undefined ? undefined : await forgeOf(app, info).mergeBase(info, base, head)
  return mergeBase !== undefined && isSame(proposed, await readPolicy(app, info, mergeBase)) ? undefined : proposed
}
