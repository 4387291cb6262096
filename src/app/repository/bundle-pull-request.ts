import { count } from '../../core/base/count.ts'
import { fixedFaults } from '../../core/gitops/fixed-faults.ts'
import { plainText } from '../../core/report/escape.ts'
import type { Bundle } from '../../core/model/bundle.ts'
import { canonical } from '../../core/base/canonical.ts'
import { bootstrappedByFlux, gitopsDirectory } from '../../core/spec/layout.ts'
import type { RepoInfo } from '../../ports/forge.ts'
import { type App, forgeOf } from '../app.ts'
import { requestTerm } from '../forge-terms.ts'
import { bundleDifference } from './bundle-difference.ts'
import { type ClusterTree, clusterTrees } from './cluster-tree.ts'
import { deriveCluster, type Derived } from './derive-cluster.ts'
import { type FactsDocument, keys } from '../state/documents.ts'
import { availableBranch, commitToOwnBranch, usualBranch } from './own-branch.ts'
import { readPolicy } from './policy.ts'

/**
 * Opens a pull request with the rendered bundle if the default branch's bundle does not match its spec. That happens
 * after a merge from a fork or a manual edit. Slipway never writes to the default branch.
 * @returns True if the bundle on the default branch is up to date.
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
  if (!bundle || bootstrappedByFlux(cluster, [...tree.files.keys()])) return false
  const { changes, files, previous = new Map() } = await bundleDifference(app, info, head, tree, bundle, seed)
  if (changes.length === 0) return true
  if (!(await readPolicy(app, info)).policy?.bundles.commit) return false
  if (await hasOpenPullRequest(app, info, head, tree, { bundle, seed })) return false
  const branch = await availableBranch(app, info, `${branchPrefix(cluster)}${head.slice(0, COMMIT_DIGITS)}`)
  await commitToOwnBranch(app, info, { branch, base: head, files, message: bundleMessage(cluster) })
  const title = `Update the bundle of ${cluster}`
  const summary = [
    `The bundle of \`${cluster}\` on \`${info.defaultBranch}\` does not match its \`cluster.yaml\``,
    `(${count(changes.length, 'file')}). The GitOps engine deploys the bundle, so merge this ${requestTerm(info)} to apply the spec.`,
    'Either a newer Slipway renders it differently, or a commit was merged without its bundle.',
  ].join(' ')
  const body = [summary, ...fixedFaults(previous, bundle).map((text) => `${plainText(text)}.`)].join('\n\n')
  const pull = await forge.createPullRequest(info, { branch, base: info.defaultBranch, title, body })
  app.log.info('opened a bundle pull request', { cluster, pull: pull.number })
  return false
}

/** The bundle files that a commit lacks. Empty unless the policy lets Slipway commit bundles. */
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

/** Branch name prefix of a cluster's bundle pull requests; the abbreviated commit follows. */
const branchPrefix = (cluster: string): string => `slipway/bundle-${cluster}-`
const COMMIT_DIGITS = 12

/**
 * True if an open pull request already has the complete bundle and can be merged. It would conflict if the spec or the
 * bundle has changed on the default branch since.
 */
async function hasOpenPullRequest(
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
  for (const pull of await forge.openPullRequests(info)) {
    if (usualBranch(pull.headBranch).slice(0, -COMMIT_DIGITS) !== branchPrefix(cluster)) continue
    if (pull.fork || pull.baseBranch !== info.defaultBranch) continue
    const proposedHead = pull.head || (await forge.branchHead(info, pull.headBranch))
    if (proposedHead === undefined) continue
    const mergeBase = await forge.mergeBase(info, head, proposedHead)
    const [before, proposed] = [mergeBase && (await treeAt(mergeBase)), await treeAt(proposedHead)]
    if (!before || !proposed || specAndBundle(before) !== specAndBundle(tree)) continue
    if ((await bundleDifference(app, info, proposedHead, proposed, bundle, seed)).files.size === 0) return true
  }
  return false
}

function specAndBundle({ cluster, specBlob, files }: ClusterTree): string {
  const directory = `${gitopsDirectory({ name: cluster })}/`
  return canonical([specBlob ?? null, Object.fromEntries([...files].filter(([path]) => path.startsWith(directory)))])
}

/** Message of every commit that writes a bundle. */
export function bundleMessage(cluster: string): string {
  return `Render the bundle of ${cluster}\n\nGenerated by Slipway from clusters/${cluster}/cluster.yaml.`
}
