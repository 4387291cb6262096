import type { Bundle } from '../../core/model/bundle.ts'
import { canonical } from '../../core/canonical.ts'
import { gitopsDirectory } from '../../core/layout.ts'
import type { RepoInfo } from '../../ports/forge.ts'
import { type App, forgeOf } from '../app.ts'
import { bundleDifference } from '../repository/bundle-difference.ts'
import { type ClusterTree, clusterTrees } from '../repository/cluster-tree.ts'
import { deriveCluster, type Derived } from '../repository/derive-cluster.ts'
import { type FactsDocument, keys } from '../state/documents.ts'
import { readPolicy } from '../repository/policy.ts'

/**
 * Opens a pull with the bundle when the default branch holds another one than its spec implies: after a merge from a
 * fork, to whose branch nothing was committed, or after an edit by hand. The default branch itself is never written.
 * @returns Whether the default branch has the bundle already.
 */
export async function openBundlePullRequest(
  app: App,
  info: RepoInfo,
  head: string,
  tree: ClusterTree,
): Promise<boolean> {
  const forge = forgeOf(app, info)
  const { cluster } = tree
  const { bundle, seed } = await deriveWithFacts(app, info, head, cluster)
  if (!bundle) return false
  const { changes, files } = await bundleDifference(app, info, head, tree, bundle, seed)
  if (changes.length === 0) return true
  if (!(await readPolicy(app, info)).policy?.bundles.commit) return false
  if (await isOffered(app, info, head, tree, { bundle, seed })) return false
  const branch = `${offerBranches(cluster)}${head.slice(0, COMMIT_DIGITS)}`
  if ((await forge.branchHead(info, branch)) === undefined) await forge.createBranch(info, branch, head)
  // Nothing comes back when the commit is there already: an earlier attempt got this far.
  await forge.commitFiles(info, branch, head, files, bundleMessage(cluster))
  const title = `${cluster}: bundle for the merged spec`
  const body = [
    `\`${info.defaultBranch}\` holds a bundle for \`${cluster}\` that is not the one its \`cluster.yaml\` implies`,
    `(${changes.length} file${changes.length === 1 ? '' : 's'}). The GitOps engine follows the bundle, so please merge this one.`,
  ].join(' ')
  const pull = await forge.openPull(info, { branch, base: info.defaultBranch, title, body })
  app.log.info('bundle offered', { cluster, pull: pull.number })
  return false
}

/** What a commit lacks of a cluster's bundle, where the policy lets Slipway write it. */
export async function missingBundle(
  app: App,
  info: RepoInfo,
  commit: string,
  cluster: string,
): Promise<ReadonlyMap<string, string | null>> {
  const tree = clusterTrees(await forgeOf(app, info).listFiles(info, commit, 'clusters/')).get(cluster)
  const { bundle, seed } = await deriveWithFacts(app, info, commit, cluster)
  const mayWrite = (await readPolicy(app, info)).policy?.bundles.commit === true
  if (tree === undefined || bundle === undefined || !mayWrite) return new Map()
  return (await bundleDifference(app, info, commit, tree, bundle, seed)).files
}

/** A bundle shows the running CNI version, so it is rendered with the same facts as in a pull request. */
async function deriveWithFacts(app: App, info: RepoInfo, commit: string, cluster: string): Promise<Derived> {
  const facts = await app.store.get<FactsDocument>(keys.facts(info, cluster))
  return deriveCluster(app, info, commit, cluster, facts?.value)
}

/** What the branches of a cluster's offers begin with; the first digits of a commit follow. */
const offerBranches = (cluster: string): string => `slipway/bundle-${cluster}-`
const COMMIT_DIGITS = 12

/**
 * Whether an open pull has all that the default branch lacks, and can be merged: where the file or the bundle has changed there
 * since, it would conflict.
 */
async function isOffered(
  app: App,
  info: RepoInfo,
  head: string,
  tree: ClusterTree,
  { bundle, seed }: { readonly bundle: Bundle; readonly seed: Bundle | undefined },
): Promise<boolean> {
  const forge = forgeOf(app, info)
  const { cluster } = tree
  const treeAt = async (commit: string): Promise<ClusterTree | undefined> =>
    clusterTrees(await forge.listFiles(info, commit, 'clusters/')).get(cluster)
  for (const pull of await forge.openPulls(info)) {
    if (pull.headBranch.slice(0, -COMMIT_DIGITS) !== offerBranches(cluster)) continue
    if (pull.fork || pull.baseBranch !== info.defaultBranch) continue
    const parted = await forge.mergeBase(info, head, pull.head)
    const [before, offered] = [parted && (await treeAt(parted)), await treeAt(pull.head)]
    if (!before || !offered || specAndBundle(before) !== specAndBundle(tree)) continue
    if ((await bundleDifference(app, info, pull.head, offered, bundle, seed)).files.size === 0) return true
  }
  return false
}

function specAndBundle({ cluster, specBlob, files }: ClusterTree): string {
  const folder = `${gitopsDirectory({ name: cluster })}/`
  return canonical([specBlob ?? null, Object.fromEntries([...files].filter(([path]) => path.startsWith(folder)))])
}

/** Message of every commit that writes a bundle. */
export function bundleMessage(cluster: string): string {
  return `${cluster}: render the bundle\n\nWritten by Slipway from clusters/${cluster}/cluster.yaml.`
}
