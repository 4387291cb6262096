import { mergeText } from '../../core/merge-text.ts'
import type { ProblemFields } from '../../core/model/problem.ts'
import type { RepoInfo } from '../../ports/forge.ts'
import { type App, forgeOf } from '../app.ts'
import { type Derived, deriveText } from '../repository/derive-cluster.ts'

/**
 * What merging a pull would do where the default branch has changed the cluster file since they parted: the pull's own
 * file alone would undo what is newer. The bundle stays that of the pull's file, since it is committed beside it.
 * @param derived - What the file at the pull's head means.
 */
export async function deriveMerged(
  app: App,
  info: RepoInfo,
  derived: Derived,
  commits: { readonly parted: string; readonly tip: string; readonly head: string },
): Promise<Derived> {
  // Mistakes that the pull's own file has are told on its lines.
  if (derived.spec === undefined) return derived
  const { cluster, file, facts } = derived
  const at = async (commit: string): Promise<string | undefined> =>
    (await forgeOf(app, info).readFiles(info, commit, [file])).get(file)
  const { plan: _, ...own } = derived
  const tip = await at(commits.tip)
  const text =
    tip === undefined ? undefined : mergeText((await at(commits.parted)) ?? '', (await at(commits.head)) ?? '', tip)
  if (text === undefined) return { ...own, problems: [conflict(info, file)] }
  const merged = deriveText(info, text, cluster, facts)
  // Lines of a text that is in no commit would mislead.
  const where = `${file} merged with ${info.defaultBranch}`
  const problems = merged.problems.map(({ code, what, remedy, retry }): ProblemFields => {
    return { code, what, where, ...(remedy !== undefined && { remedy }), retry }
  })
  return { ...own, problems, ...(merged.plan && { plan: merged.plan }) }
}

function conflict({ defaultBranch }: RepoInfo, file: string): ProblemFields {
  return {
    code: 'pull.conflict',
    what: `${defaultBranch} has changed this file as well, and the two changes do not merge by themselves`,
    where: file,
    remedy: `Merge ${defaultBranch} into the branch of this pull and settle them there.`,
    retry: 'never',
  }
}
