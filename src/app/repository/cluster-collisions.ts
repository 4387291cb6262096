import { type Facts, machinesIn } from '../../core/model/facts.ts'
import { clusterFile, pickFile, yamlNames } from '../../core/spec/layout.ts'
import type { FileProblem } from '../../core/base/problem.ts'
import { type ClusterText, collisions } from '../../core/parser/collisions.ts'
import { parseClusterSpec } from '../../blueprint/spec.ts'
import type { RepoInfo } from '../../ports/forge.ts'
import { type App, forgeOf } from '../app.ts'
import { requestTerm } from '../forge-terms.ts'
import { type ClusterTree, clusterTrees } from './cluster-tree.ts'
import { permanentProblem } from '../permanent-problem.ts'

/** The cluster files of a commit. */
interface ClustersAt {
  readonly commit: string | undefined
  readonly trees: ReadonlyMap<string, ClusterTree>
}

/**
 * New collisions between the cluster files that a pull request changes and the others on the default branch. The other
 * files are read only in that case, and the forge client caches them by blob ID.
 * @param changed - Clusters whose files the pull request adds, changes or removes.
 */
export async function clusterCollisions(
  app: App,
  info: RepoInfo,
  changed: readonly string[],
  { head, base, mergeBase }: { readonly head: ClustersAt; readonly base: ClustersAt; readonly mergeBase: ClustersAt },
): Promise<readonly FileProblem[]> {
  const between = async (mine: ClustersAt, others: ClustersAt): Promise<readonly FileProblem[]> => {
    const names = [...mine.trees.keys()].filter((cluster) => changed.includes(cluster))
    const rest = [...others.trees.keys()].filter((cluster) => !changed.includes(cluster))
    if (names.length === 0 || names.length + rest.length < 2) return []
    return collisions(await clusterTexts(app, info, mine, names), await clusterTexts(app, info, others, rest))
  }
  const found = await between(head, base)
  const had = found.length === 0 ? [] : await between(mergeBase, mergeBase)
  return [
    ...found.filter(({ file, what }) => !had.some((old) => old.file === file && old.what === what)),
    ...(await renamedClusters(app, info, changed, { head, base })),
  ]
}

/** Detects a rename: a new cluster with machines of one whose file is removed. They stay owned by the old cluster. */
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
  const newClusters = await clusterTexts(app, info, head, added)
  const old = (await clusterTexts(app, info, base, removed)).filter(({ spec }) => spec?.lifecycle !== 'destroy')
  return newClusters.flatMap((one) =>
    collisions([one], old)
      .slice(0, 1)
      .map((collision) => ({
        ...collision,
        what: `${collision.what}, whose file this ${requestTerm(info)} removes`,
        remedy: `A cluster cannot be renamed: restore its directory. If none of its machines remain, delete that directory in a separate ${requestTerm(info)} first.`,
      })),
  )
}

/**
 * Collisions of a merged cluster's new machines with other clusters, since two pull requests can each be valid alone.
 * The cluster that merged later gets the error, and a collision that the default branch has since resolved is ignored.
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
  const collision = async (where: ClustersAt): Promise<readonly FileProblem[]> => {
    const others = [...where.trees.keys()].filter((name) => name !== cluster)
    return collisions([{ ...mine, has }], await clusterTexts(app, info, where, others))
  }
  const found = await collision(merged)
  const tip = found.length === 0 ? undefined : await forge.branchHead(info, info.defaultBranch)
  return tip === undefined || tip === commit ? found : collision(await at(tip))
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
    texts = await forgeOf(app, info).readFiles(info, commit, names.map(clusterFile).flatMap(yamlNames))
  } catch (error) {
    // An unreadable file is reported on the pull request that adds it, and must not hide the other clusters.
    permanentProblem(error)
    if (names.length === 1) return []
    return (await Promise.all(names.map((name) => clusterTexts(app, info, { commit, trees }, [name])))).flat()
  }
  return names.map((cluster) => {
    const { file, text = '' } = pickFile(clusterFile(cluster), texts)
    return { cluster, file, text, ...parseClusterSpec(text, file, { repository: info.git }) }
  })
}
