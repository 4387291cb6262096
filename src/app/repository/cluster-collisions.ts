import { type Facts, machinesIn } from '../../core/model/facts.ts'
import { clusterFile } from '../../core/layout.ts'
import type { FileProblem } from '../../core/model/problem.ts'
import { type ClusterText, collisions } from '../../core/spec/collisions.ts'
import { parseClusterSpec } from '../../blueprint/spec.ts'
import type { RepoInfo } from '../../ports/forge.ts'
import { type App, forgeOf } from '../app.ts'
import { type ClusterTree, clusterTrees } from './cluster-tree.ts'
import { permanentProblem } from '../permanent-problem.ts'

/** The cluster files of a commit. */
interface ClustersAt {
  readonly commit: string | undefined
  readonly trees: ReadonlyMap<string, ClusterTree>
}

/**
 * What the cluster files that a pull changes would take from the others of the default branch, and did not before. Those are read
 * only for such a pull, and the forge's client remembers them by their content.
 * @param changed - Clusters whose files the pull adds, changes or removes.
 * @param parted - Where the pull and the default branch parted.
 */
export async function clusterCollisions(
  app: App,
  info: RepoInfo,
  changed: readonly string[],
  { head, base, parted }: { readonly head: ClustersAt; readonly base: ClustersAt; readonly parted: ClustersAt },
): Promise<readonly FileProblem[]> {
  const between = async (mine: ClustersAt, others: ClustersAt): Promise<readonly FileProblem[]> => {
    const names = [...mine.trees.keys()].filter((cluster) => changed.includes(cluster))
    const rest = [...others.trees.keys()].filter((cluster) => !changed.includes(cluster))
    if (names.length === 0 || names.length + rest.length < 2) return []
    return collisions(await clusterTexts(app, info, mine, names), await clusterTexts(app, info, others, rest))
  }
  const found = await between(head, base)
  const had = found.length === 0 ? [] : await between(parted, parted)
  return [
    ...found.filter(({ file, what }) => !had.some((old) => old.file === file && old.what === what)),
    ...(await renamedClusters(app, info, changed, { head, base })),
  ]
}

/** New clusters with machines of one whose file the pull removes: those stay that one's, so no run could take them over. */
async function renamedClusters(
  app: App,
  info: RepoInfo,
  changed: readonly string[],
  { head, base }: { readonly head: ClustersAt; readonly base: ClustersAt },
): Promise<readonly FileProblem[]> {
  const onlyIn = ({ trees }: ClustersAt, other: ClustersAt): readonly string[] =>
    changed.filter((name) => trees.get(name)?.specBlob !== undefined && other.trees.get(name)?.specBlob === undefined)
  const [added, removed] = [onlyIn(head, base), onlyIn(base, head)]
  if (added.length === 0 || removed.length === 0) return []
  const fresh = await clusterTexts(app, info, head, added)
  const old = (await clusterTexts(app, info, base, removed)).filter(({ spec }) => spec?.lifecycle !== 'destroy')
  return fresh.flatMap((one) =>
    collisions([one], old)
      .slice(0, 1)
      .map((taken) => ({
        ...taken,
        what: `${taken.what}, whose file this pull removes`,
        remedy:
          'A cluster keeps its name: leave its folder where it was. If none of its machines is left, delete that folder in a pull of its own first.',
      })),
  )
}

/**
 * What a merged cluster would take from others for machines that it does not have yet: of two pulls each may be right alone. One
 * that came later is told itself, and what the default branch has settled since counts no more.
 */
export async function mergedCollisions(
  app: App,
  info: RepoInfo,
  { cluster, commit, facts }: { readonly cluster: string; readonly commit: string; readonly facts: Facts },
): Promise<readonly FileProblem[]> {
  const forge = forgeOf(app, info)
  const at = async (where: string): Promise<ClustersAt> => {
    return { commit: where, trees: clusterTrees(await forge.listFiles(info, where, 'clusters/')) }
  }
  const merged = await at(commit)
  const [mine] = await clusterTexts(app, info, merged, [cluster])
  const has = machinesIn(facts)
  if (mine?.spec === undefined || mine.spec.machines.every(({ name }) => has.has(name))) return []
  const taken = async (where: ClustersAt): Promise<readonly FileProblem[]> => {
    const others = [...where.trees.keys()].filter((name) => name !== cluster)
    return collisions([{ ...mine, has }], await clusterTexts(app, info, where, others))
  }
  const found = await taken(merged)
  const tip = found.length === 0 ? undefined : await forge.branchHead(info, info.defaultBranch)
  return tip === undefined || tip === commit ? found : taken(await at(tip))
}

async function clusterTexts(
  app: App,
  info: RepoInfo,
  { commit, trees }: ClustersAt,
  clusters: readonly string[],
): Promise<readonly ClusterText[]> {
  const names = clusters.filter((cluster) => trees.get(cluster)?.specBlob !== undefined)
  if (commit === undefined || names.length === 0) return []
  let texts: ReadonlyMap<string, string>
  try {
    texts = await forgeOf(app, info).readFiles(info, commit, names.map(clusterFile))
  } catch (error) {
    // A file that cannot be read is a problem of the pull that brings it.
    permanentProblem(error)
    return []
  }
  return names.map((cluster) => {
    const file = clusterFile(cluster)
    const text = texts.get(file) ?? ''
    return { cluster, file, text, ...parseClusterSpec(text, file, { repository: info.git }) }
  })
}
