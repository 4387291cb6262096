import { introducedProblems } from '../../blueprint/advisories.ts'
import { type FileProblem, Problem, type ProblemFields } from '../../core/base/problem.ts'
import type { SecretsReview } from '../../core/report/secrets.ts'
import type { PullRequest, RepoInfo } from '../../ports/forge.ts'
import { type App, forgeOf } from '../app.ts'
import { requestTerm } from '../forge-terms.ts'
import { permanentProblem } from '../permanent-problem.ts'
import { type BundleDifference, bundleDifference } from '../repository/bundle-difference.ts'
import { clusterCollisions } from '../repository/cluster-collisions.ts'
import { type ClusterTree, clusterTrees } from '../repository/cluster-tree.ts'
import { deriveCluster } from '../repository/derive-cluster.ts'
import type { ComparedCommits } from '../repository/landed-changes.ts'
import { type LoadedPolicy, proposedPolicy, readPolicy } from '../repository/policy.ts'
import { unapprovedRootChanges } from '../repository/root-access.ts'
import { keyTypeMismatch } from '../deploy-keys/deploy-key-records.ts'
import { type FactsDocument, keys, type StepDurationsDocument } from '../state/documents.ts'
import {
  type AffectedCluster,
  classifyChanges,
  type ClusterChange,
  type Comparison,
  contestedFiles,
  type LoadedCluster,
  misnamedCluster,
  planAffectedCluster,
} from './affected-clusters.ts'
import { deriveMerged } from './derive-merged.ts'
import { readBudget } from './read-budget.ts'
import { removalProblems } from './removal-problems.ts'
import { type ObjectReview, reviewObjects } from './review-objects.ts'
import { reviewSecrets } from './review-secrets.ts'
import { withoutUnrelatedPlan } from './unrelated-plan.ts'
import { runnerObjections } from '../runners/runner-denials.ts'
import { changesConnection, withoutConnection } from './changed-connection.ts'
import { backupStatus } from '../status/backup-status.ts'
import { isDetached } from '../state/detached.ts'

/** Clusters that one pull request may touch. Each is read and planned, and a comment holds about this many. */
const MAX_CLUSTERS = 50

/** The head of a pull request, or a merge queue commit. */
export type ProposedHead = Pick<PullRequest, 'head' | 'baseBranch' | 'fork'>

interface PlannedClusters extends ObjectReview {
  /** Absent if the head and the base branch are unrelated. */
  readonly commits?: ComparedCommits | undefined
  readonly clusters: readonly AffectedCluster[]
  readonly trees: ReadonlyMap<string, ClusterTree>
  /** True if the base branch has no cluster file. */
  readonly isFirstCluster?: boolean
  /** The clusters whose spec changes. */
  readonly changes: readonly string[]
  /** Bundle files to commit to the branch; `null` deletes. */
  readonly toCommit: ReadonlyMap<string, string | null>
}

export interface PlannedHead extends PlannedClusters {
  readonly policy: LoadedPolicy
  /** The proposed policy, if the head changes it. */
  readonly proposedPolicy: LoadedPolicy | undefined
  readonly secrets: SecretsReview
  /** Why no cluster was planned. */
  readonly unplanned?: FileProblem
  /** Why the forge rejected the bundle commit. */
  readonly uncommitted?: ProblemFields
}

/** Plans every cluster that a head commit changes and audits its secrets. Writes nothing. */
export async function planHead(unbounded: App, info: RepoInfo, pull: ProposedHead): Promise<PlannedHead> {
  const budget = readBudget(unbounded, info)
  const { app } = budget
  const base = await forgeOf(app, info).branchHead(info, pull.baseBranch)
  const policy = await readPolicy(app, info, base)
  const proposed = await proposedPolicy(app, info, { base, head: pull.head }, policy)
  const secrets = await reviewSecrets(app, info, pull, base)
  try {
    const planned = await planClusters(app, info, pull, base, policy)
    budget.assertNotSpent()
    return { ...planned, policy, proposedPolicy: proposed, secrets }
  } catch (error) {
    const unplanned = { ...permanentProblem(error), file: 'clusters', line: 1, column: 1 }
    return {
      clusters: [],
      trees: new Map(),
      changes: [],
      manifests: [],
      toCommit: new Map(),
      policy,
      proposedPolicy: proposed,
      secrets,
      unplanned,
    }
  }
}

/** The same result with the bundles in place. The bundle commit changes no input of a plan. */
export function withBundles(planned: PlannedHead): PlannedHead {
  const clusters = planned.clusters.map((entry): AffectedCluster => {
    return entry.kind === 'planned' && entry.derived.problems.length === 0 ? { ...entry, missing: [] } : entry
  })
  return { ...planned, clusters, toCommit: new Map() }
}

async function planClusters(
  app: App,
  info: RepoInfo,
  pull: ProposedHead,
  base: string | undefined,
  { policy }: LoadedPolicy,
): Promise<PlannedClusters> {
  const comparison = await loadComparison(app, info, pull.head, base)
  const classified = classifyChanges(comparison)
  if (classified.length > MAX_CLUSTERS) throw tooManyClusters(info, classified.length)
  const changes = classified.filter(({ specChanged }) => specChanged).map(({ cluster }) => cluster)
  const collisions = await clusterCollisions(app, info, changes, comparison)

  const clusters: AffectedCluster[] = []
  const toCommit = new Map<string, string | null>()
  for (const change of classified) {
    if (change.kind === 'misnamed') clusters.push(misnamedCluster(change))
    if (change.kind === 'removed') clusters.push({ kind: 'removed', cluster: change.cluster })
    if (change.kind !== 'present') continue
    const loaded = await loadCluster(app, { info, pull, comparison, collisions }, change)
    const { spec, facts } = loaded.derived
    const { affected, bundleFiles } = planAffectedCluster({
      ...loaded,
      backup: spec?.backup && facts && (await backupStatus(app, info, facts.facts)),
      specChanged: change.specChanged,
    })
    clusters.push(pull.fork ? affected : await withoutUnrelatedPlan(app, info, affected))
    if (!pull.fork && policy?.bundles.commit) for (const [path, text] of bundleFiles) toCommit.set(path, text)
  }
  const objects = await reviewObjects(app, info, comparison, toCommit, pull.fork)
  const mergeBase = comparison.mergeBase.commit
  const commits = base && mergeBase ? { head: pull.head, tip: base, mergeBase } : undefined
  const isFirstCluster = [...comparison.base.trees.values()].every(({ specBlob }) => specBlob === undefined)
  return { commits, isFirstCluster, clusters, trees: comparison.head.trees, changes, ...objects, toCommit }
}

async function loadComparison(app: App, info: RepoInfo, head: string, base: string | undefined): Promise<Comparison> {
  const forge = forgeOf(app, info)
  const treesAt = async (commit: string): Promise<ReadonlyMap<string, ClusterTree>> =>
    clusterTrees(await forge.listFiles(info, commit, 'clusters/'))
  const mergeBase = base === undefined ? undefined : await forge.mergeBase(info, base, head)
  const trees = await treesAt(head)
  const before = mergeBase === undefined ? new Map<string, ClusterTree>() : await treesAt(mergeBase)
  const tip = base === undefined || mergeBase === undefined || mergeBase === base ? before : await treesAt(base)
  return {
    head: { commit: head, trees },
    base: { commit: base, trees: tip },
    mergeBase: { commit: mergeBase, trees: before },
  }
}

interface HeadContext {
  readonly info: RepoInfo
  readonly pull: ProposedHead
  readonly comparison: Comparison
  readonly collisions: readonly FileProblem[]
}

/** Nothing is read from the store for a fork, so its comment reveals nothing about the running cluster. */
async function loadCluster(
  app: App,
  { info, pull, comparison, collisions }: HeadContext,
  { cluster, tree, specChanged, baseChanged }: Extract<ClusterChange, { kind: 'present' }>,
): Promise<LoadedCluster> {
  const { base, mergeBase } = comparison
  const facts = pull.fork ? undefined : (await app.store.get<FactsDocument>(keys.facts(info, cluster)))?.value
  const durations = pull.fork
    ? undefined
    : (await app.store.get<StepDurationsDocument>(keys.pace(info, cluster)))?.value.pace
  const before = mergeBase.trees.get(cluster) ?? { cluster, files: new Map<string, string>() }
  const previous =
    specChanged && mergeBase.commit !== undefined && before.specBlob !== undefined
      ? await deriveCluster(app, info, mergeBase.commit, cluster, undefined)
      : undefined
  let derived = await deriveCluster(app, info, pull.head, cluster, facts)
  if (facts !== undefined && !isDetached(facts) && changesConnection(previous?.spec, derived.spec))
    derived = await deriveCluster(app, info, pull.head, cluster, { ...facts, facts: withoutConnection(facts.facts) })
  const { seed, file } = derived
  // The engine of a detached cluster still syncs its bundle, so a new one would change the cluster.
  const bundle = isDetached(facts) ? undefined : derived.bundle
  if (baseChanged && mergeBase.commit !== undefined && base.commit !== undefined) {
    derived = await deriveMerged(app, info, derived, { mergeBase: mergeBase.commit, tip: base.commit, head: pull.head })
  }
  const problems: ProblemFields[] = collisions.filter((collision) => collision.file === file)
  let headDifference: BundleDifference | undefined
  let baseDifference: BundleDifference | undefined
  try {
    headDifference = bundle && (await bundleDifference(app, info, pull.head, tree, bundle, seed))
    baseDifference = bundle && (await bundleDifference(app, info, mergeBase.commit ?? pull.head, before, bundle))
    if (bundle && derived.spec && base.commit !== undefined) {
      const removal = { before: previous?.spec, after: derived.spec, paths: before.files.keys(), tip: base.commit }
      problems.push(...(await removalProblems(app, info, { ...removal, facts: facts?.facts })))
    }
  } catch (error) {
    problems.push(permanentProblem(error))
  }
  const otherKeyType = pull.fork || !derived.spec ? undefined : await keyTypeMismatch(app, info, derived.spec)
  if (previous?.spec && derived.spec && derived.plan) problems.push(...introducedProblems(previous.spec, derived.spec))
  const mergedWith = baseChanged ? pull.baseBranch : undefined
  const planned = derived.mergedSpec ?? derived.spec
  const unapproved = pull.fork || !planned ? [] : await unapprovedRootChanges(app, info, planned, facts?.facts)
  const { plan } = derived
  const objections =
    pull.fork || !plan || !planned
      ? undefined
      : await runnerObjections(app, info, { plan, spec: planned, facts: facts?.facts })
  const paths = pull.fork ? [] : contestedFiles(comparison, cluster, baseDifference?.changes ?? [])
  return {
    bundleConflict: paths.length === 0 ? undefined : { cluster, branch: pull.baseBranch, paths },
    objections,
    tree,
    derived,
    problems,
    previous,
    unapproved,
    durations,
    headDifference,
    baseDifference,
    otherKeyType,
    mergedWith,
  }
}

function tooManyClusters(info: RepoInfo, count: number): Problem {
  return new Problem({
    code: 'pull.too-many-clusters',
    what: `this ${requestTerm(info)} touches ${count} clusters, but the limit is ${MAX_CLUSTERS}`,
    remedy: `Split it into several ${requestTerm(info)}s.`,
    retry: 'never',
  })
}
