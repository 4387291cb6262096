import { clusterMisnamed, misnamedClusterFile } from '../../core/layout.ts'
import { type FileProblem, Problem, type ProblemFields } from '../../core/model/problem.ts'
import { orphanedCredentialWarnings, missingCredentialWarnings } from '../../core/encrypted-secret.ts'
import { storageClassWarnings } from '../../core/storage-class.ts'
import { reportPolicyChange } from '../../core/report/policy.ts'
import { pullRequestPrefix } from '../../core/report/pull-request-prefix.ts'
import { problemList, reportProblems } from '../../core/report/problem.ts'
import { reportSecrets, type SecretsReview } from '../../core/report/secrets.ts'
import type { Check, PullRequest, RepoInfo, RepoRef } from '../../ports/forge.ts'
import { after, type App, forgeOf } from '../app.ts'
import { updateDocument } from '../state/update-document.ts'
import { type BundleDifference, bundleDifference } from '../repository/bundle-difference.ts'
import { clusterCollisions } from '../repository/cluster-collisions.ts'
import { affectedClusters, type ClusterTree, clusterTrees } from '../repository/cluster-tree.ts'
import { keyTypeMismatch } from '../rotation/deploy-key-records.ts'
import { type Derived, deriveCluster } from '../repository/derive-cluster.ts'
import { deriveMerged } from './derive-merged.ts'
import {
  type FactsDocument,
  keys,
  RETENTION_MS,
  type OpenPullRequestDocument,
  type StepDurationsDocument,
  type PullRequestDocument,
  type Review,
  reviewOf,
} from '../state/documents.ts'
import { permanentProblem } from '../permanent-problem.ts'
import { bundleMessage } from './bundle-pull-request.ts'
import { planComment, type AffectedCluster } from './plan-comment.ts'
import { proposedPolicy, type LoadedPolicy, readPolicy } from '../repository/policy.ts'
import { schedulePublish } from '../publish/publish.ts'
import { reviewSecrets } from './review-secrets.ts'

/** Name of the check on every pull; a branch protection rule can require it. */
export const CHECK = 'slipway'

/**
 * Branches of pulls that Slipway opens. It writes to them once: a commit of its own on top of somebody's would let them approve
 * what they pushed.
 */
const OWN_BRANCHES = /^slipway\/(?:bundle|identity|credential)-/

/** Times that planning starts over because the head or the document moved meanwhile; then the next hint does it. */
const TURNS = 5

/** Clusters that one pull may touch: each is read and planned, and a check and a comment hold about as many. */
const MAX_CLUSTERS = 50

/**
 * Plans an open pull: what would happen to each cluster that it touches, as one comment and one check, and the bundle
 * as a commit on its branch. A pull from a fork is planned from its text alone: no facts, no runner, no commit.
 */
export async function planPullRequest(
  app: App,
  repo: RepoRef,
  number: number,
  options: PlanOptions = {},
): Promise<void> {
  const forge = forgeOf(app, repo)
  let committed: string | undefined
  for (let turn = 0; turn < TURNS; turn += 1) {
    const key = keys.pull(repo, number)
    const before = await app.store.get<PullRequestDocument>(key)
    const found = await forge.pull(repo, number)
    if (!found || found.state !== 'open') return
    // The forge may need a moment to see a commit that was just made.
    const pull: PullRequest = committed === undefined ? found : { ...found, head: committed }
    if (before?.value.head === pull.head && before.value.state === 'open' && !options.afresh && !committed) {
      return schedulePublish(app, { repo, kind: 'plan', number })
    }
    const info = await forge.repository(repo)
    if (pull.baseBranch !== info.defaultBranch) return

    let planned = await planHead(app, info, pull)
    // Merged meanwhile, it has nothing of its own any more.
    if (planned.clusters.length === 0 && (await forge.pull(repo, number))?.state !== 'open') return
    if (planned.toCommit.size > 0 && committed === undefined && !OWN_BRANCHES.test(pull.headBranch)) {
      try {
        committed = await commitBundles(app, pull, planned)
        // Somebody pushed meanwhile: what they pushed is planned instead.
        if (committed === undefined) continue
        planned = withBundles(planned)
      } catch (error) {
        planned = { ...planned, uncommitted: refusedCommit(pull, error) }
      }
    }
    const head = committed ?? pull.head
    const made = await documentOf(app, info, { ...pull, head }, planned, before?.value, committed)
    const { asked } = options
    const document = asked === undefined ? made : { ...made, check: { ...made.check, asked } }
    const expiresAt = after(document.plannedAt, RETENTION_MS)
    if ((await app.store.put(key, document, before?.version, { expiresAt })) === undefined) continue
    if (!pull.fork) {
      const { plannedAt } = document
      const open: OpenPullRequestDocument = { number, plannedAt, clusters: Object.keys(document.clusters) }
      await updateDocument<OpenPullRequestDocument>(app.store, keys.openPull(repo, number), () => open, { expiresAt })
    }
    return schedulePublish(app, { repo, kind: 'plan', number })
  }
  app.log.warn('a pull moved while it was planned', { repo: repo.id, number })
}

export interface PlanOptions {
  /** Plan again although this head was planned: facts or policy may have changed. */
  readonly afresh?: boolean
  /** See {@link Check}. */
  readonly asked?: string
}

/** What is planned of a pull, or of several that a merge queue made one commit of. */
type Proposed = Pick<PullRequest, 'head' | 'baseBranch' | 'fork'>

interface PlannedClusters {
  readonly clusters: readonly AffectedCluster[]
  readonly trees: ReadonlyMap<string, ClusterTree>
  /** Clusters of which the pull changes the file itself. */
  readonly changes: readonly string[]
  /** Bundle files that the pull's branch lacks and that are to be committed to it. */
  readonly toCommit: ReadonlyMap<string, string | null>
}

interface PlannedHead extends PlannedClusters {
  readonly policy: LoadedPolicy
  /** The policy that the pull would bring, where it changes it. */
  readonly brought: LoadedPolicy | undefined
  readonly secrets: SecretsReview
  /** Why no cluster was planned at all. */
  readonly unplanned?: FileProblem
  /** Why the forge did not take the commit with the bundles. */
  readonly uncommitted?: ProblemFields
}

/** Commits what the pull's branch lacks, on top of exactly the head that was planned. */
function commitBundles(app: App, pull: PullRequest, { clusters, toCommit }: PlannedHead): Promise<string | undefined> {
  const names = clusters.flatMap((entry) =>
    entry.kind === 'planned' && entry.missing.length > 0 ? [entry.cluster] : [],
  )
  const message = bundleMessage(names.join(', '))
  return forgeOf(app, pull.repo).commitFiles(pull.repo, pull.headBranch, pull.head, toCommit, message)
}

/** Rules for branches and commits may keep the app from writing; the plan is shown all the same. Whatever may pass is thrown on. */
function refusedCommit(pull: PullRequest, error: unknown): ProblemFields {
  if (!(error instanceof Problem) || !['forge.refused', 'forge.forbidden'].includes(error.code)) throw error
  return {
    code: error.code,
    what: `${error.what} (branch \`${pull.headBranch}\`)`,
    remedy:
      'Run `slipway render`, commit what it writes and push it; or let Slipway push to this branch and comment `/slipway plan`.',
    retry: 'later',
  }
}

/** The same plans after that commit: it brought bundles and nothing that a plan is made of. */
export function withBundles(planned: PlannedHead): PlannedHead {
  const clusters = planned.clusters.map((entry): AffectedCluster => {
    return entry.kind === 'planned' && entry.derived.problems.length === 0 ? { ...entry, missing: [] } : entry
  })
  return { ...planned, clusters, toCommit: new Map() }
}

export async function planHead(app: App, info: RepoInfo, pull: Proposed): Promise<PlannedHead> {
  const base = await forgeOf(app, info).branchHead(info, pull.baseBranch)
  const policy = await readPolicy(app, info, base)
  const brought = await proposedPolicy(app, info, { base, head: pull.head }, policy)
  const secrets = await reviewSecrets(app, info, pull, base)
  try {
    return { ...(await planClusters(app, info, pull, base, policy)), policy, brought, secrets }
  } catch (error) {
    const unplanned = onTop(permanentProblem(error), CLUSTERS)
    return { clusters: [], trees: new Map(), changes: [], toCommit: new Map(), policy, brought, secrets, unplanned }
  }
}

/** Where a problem of all of them is shown. */
const CLUSTERS = 'clusters'

async function planClusters(
  app: App,
  info: RepoInfo,
  pull: Proposed,
  base: string | undefined,
  policy: LoadedPolicy,
): Promise<PlannedClusters> {
  const forge = forgeOf(app, info)
  const parted = base === undefined ? undefined : await forge.mergeBase(info, base, pull.head)
  const trees = clusterTrees(await forge.listFiles(info, pull.head, 'clusters/'))
  const before =
    parted === undefined
      ? new Map<string, ClusterTree>()
      : clusterTrees(await forge.listFiles(info, parted, 'clusters/'))
  const tips =
    base === undefined || parted === undefined || parted === base
      ? before
      : clusterTrees(await forge.listFiles(info, base, 'clusters/'))

  const clusters: AffectedCluster[] = []
  const toCommit = new Map<string, string | null>()
  const affected = affectedClusters(before, trees)
  if (affected.length > MAX_CLUSTERS) throw tooManyClusters(affected.length)
  const changes = affected.filter((cluster) => before.get(cluster)?.specBlob !== trees.get(cluster)?.specBlob)
  const shared = await clusterCollisions(app, info, changes, {
    head: { commit: pull.head, trees },
    base: { commit: base, trees: tips },
    parted: { commit: parted, trees: before },
  })
  for (const cluster of affected) {
    const tree = trees.get(cluster)
    if (tree?.specBlob === undefined) {
      const file = misnamedClusterFile(cluster)
      if (tree?.files.has(file) === true) {
        const derived = { cluster, file, problems: [clusterMisnamed(cluster)] }
        clusters.push({ kind: 'planned', cluster, derived, pace: {}, bundleChanges: [], missing: [] })
        continue
      }
      // A folder that never was a cluster is nobody's business.
      if (before.get(cluster)?.specBlob === undefined) continue
      clusters.push({ kind: 'removed', cluster })
      continue
    }
    const facts = pull.fork ? undefined : (await app.store.get<FactsDocument>(keys.facts(info, cluster)))?.value
    const pace = pull.fork
      ? undefined
      : (await app.store.get<StepDurationsDocument>(keys.pace(info, cluster)))?.value.pace
    let derived = await deriveCluster(app, info, pull.head, cluster, facts)
    const { bundle, seed } = derived
    const tip = tips.get(cluster)?.specBlob
    const newer = tip !== before.get(cluster)?.specBlob && tip !== tree.specBlob
    if (newer && parted !== undefined && base !== undefined)
      derived = await deriveMerged(app, info, derived, { parted, tip: base, head: pull.head })
    const taken = shared.filter(({ file }) => file === derived.file)
    if (taken.length > 0) {
      const { plan: _, ...rest } = derived
      derived = { ...rest, problems: [...derived.problems, ...taken] }
    }
    let difference: BundleDifference | undefined
    let sinceBase: BundleDifference | undefined
    try {
      difference = bundle && (await bundleDifference(app, info, pull.head, tree, bundle, seed))
      const old = before.get(cluster) ?? { cluster, files: new Map<string, string>() }
      sinceBase = bundle && (await bundleDifference(app, info, parted ?? pull.head, old, bundle))
    } catch (error) {
      const { plan: _, ...rest } = derived
      derived = { ...rest, problems: [...derived.problems, permanentProblem(error)] }
    }
    const bundleChanges = sinceBase?.changes ?? []
    const missing = difference?.changes ?? []
    const otherKeyType = pull.fork || !derived.spec ? undefined : await keyTypeMismatch(app, info, derived.spec)
    const unsealed =
      derived.spec &&
      derived.components &&
      missingCredentialWarnings(derived.spec, derived.components, tree.files.keys())
    const old = before.get(cluster)?.specBlob
    const parent =
      parted === undefined || old === undefined || old === tree.specBlob
        ? undefined
        : await deriveCluster(app, info, parted, cluster, undefined)
    const components = derived.components &&
      parent?.components && { before: parent.components, now: derived.components }
    const leftSealed =
      derived.spec && components && orphanedCredentialWarnings(derived.spec, components, new Set(tree.files.keys()))
    const changedClasses = components && storageClassWarnings(components)
    clusters.push({
      kind: 'planned',
      cluster,
      derived,
      pace: pace ?? {},
      ...(unsealed !== undefined && { unsealed }),
      ...(leftSealed !== undefined && { leftSealed }),
      ...(changedClasses !== undefined && { changedClasses }),
      ...(otherKeyType && { otherKeyType }),
      bundleChanges,
      missing,
      ...(difference?.emptyApps !== undefined && { emptyApps: difference.emptyApps }),
      ...(newer && derived.plan && { mergedWith: pull.baseBranch }),
    })
    if (difference && !pull.fork && policy.policy?.bundles.commit && derived.problems.length === 0) {
      for (const [path, text] of difference.files) toCommit.set(path, text)
    }
  }
  return { clusters, trees, changes, toCommit }
}

function tooManyClusters(count: number): Problem {
  return new Problem({
    code: 'pull.too-many-clusters',
    what: `this pull touches ${count} clusters, at most ${MAX_CLUSTERS} are planned in one`,
    remedy: 'Divide it into several pulls.',
    retry: 'never',
  })
}

async function documentOf(
  app: App,
  info: RepoInfo,
  pull: PullRequest,
  planned: PlannedHead,
  before: PullRequestDocument | undefined,
  committed: string | undefined,
): Promise<PullRequestDocument> {
  const { clusters, trees, changes, policy, brought, secrets, unplanned, uncommitted } = planned
  const bundleCommit = committed ?? (before?.head === pull.head ? before.bundleCommit : undefined)
  const reviews: Record<string, Review> = {}
  for (const cluster of clusters) {
    if (cluster.kind !== 'planned' || pull.fork || !cluster.derived.plan) continue
    reviews[cluster.cluster] = reviewOf(cluster.derived.plan, cluster.derived.facts?.hash)
  }
  const first = [
    ...(unplanned === undefined ? [] : [`### Nothing was planned\n\n${problemList([unplanned])}\n`]),
    reportSecrets(secrets),
    uncommitted === undefined ? '' : `### The bundle was not committed\n\n${problemList([uncommitted])}\n`,
    ...(policy.policy && brought?.policy
      ? [reportPolicyChange(policy.policy, brought.policy, pullRequestPrefix(pull.repo.forge))]
      : []),
  ].filter((part) => part !== '')
  const comment =
    clusters.length > 0 || first.length > 0 || before?.comment !== undefined
      ? planComment({
          pull,
          clusters,
          first: first.join('\n'),
          rules: policy,
          brought,
          bundleCommit,
          docsUrl: app.settings.docsUrl,
          limit: forgeOf(app, info).commentLimit,
          now: app.clock.now(),
        })
      : undefined
  return {
    repo: { forge: info.forge, id: info.id },
    number: pull.number,
    state: 'open',
    head: pull.head,
    fork: pull.fork,
    plannedAt: await app.store.now(),
    ...(comment === undefined ? {} : { comment }),
    ...(bundleCommit === undefined ? {} : { bundleCommit }),
    check: checkOf(pull, planned),
    clusters: Object.fromEntries(clusters.map(({ cluster }) => [cluster, trees.get(cluster)?.specBlob ?? ''])),
    changes,
    reviews,
    jobs: before?.jobs ?? {},
    ...(before?.answer === undefined ? {} : { answer: before.answer }),
  }
}

/** Most annotations on one check; more mistakes than this are not read one by one. */
const ANNOTATIONS = 200

/** Check summaries end at 65,535 characters on GitHub. */
const SUMMARY_CHARACTERS = 60_000

export function checkOf(pull: Proposed, { clusters, brought, secrets, unplanned }: PlannedHead): Check {
  const planned = clusters.flatMap((cluster) => (cluster.kind === 'planned' ? [cluster] : []))
  const annotations = [
    ...(unplanned === undefined ? [] : [unplanned]),
    ...(brought?.problems ?? []),
    ...secrets.problems,
    ...planned.flatMap(({ derived }) => derived.problems.map((problem) => onFile(derived, problem))),
  ]
  const stale = planned.filter(({ missing }) => missing.length > 0)
  const base = { name: CHECK, commit: pull.head }
  if (annotations.length > 0) {
    const s = annotations.length === 1 ? '' : 's'
    return {
      ...base,
      state: 'failure',
      title: `${annotations.length} problem${s}; nothing was changed`,
      summary: reportProblems({ problems: annotations, limit: SUMMARY_CHARACTERS }),
      annotations: annotations.slice(0, ANNOTATIONS),
    }
  }
  if (stale.length > 0 && !pull.fork) {
    return {
      ...base,
      state: 'failure',
      title: `the bundle of ${stale.map(({ cluster }) => cluster).join(', ')} is not the one that the spec implies`,
      summary: 'Run `slipway render` and commit what it writes, or let the policy allow Slipway to commit bundles.',
      annotations: [],
    }
  }
  const title =
    clusters.length === 0
      ? 'no cluster is touched'
      : `planned: ${clusters.map(({ cluster }) => cluster).join(', ')}`.slice(0, 250)
  return { ...base, state: 'success', title, summary: 'The plan comment says what merging does.', annotations: [] }
}

/** A problem without a place of its own stands at the top of its cluster's file. */
function onFile(derived: Derived, problem: Derived['problems'][number]): FileProblem {
  return { ...onTop(problem, derived.file), ...problem }
}

function onTop(problem: ProblemFields, file: string): FileProblem {
  return { ...problem, file, line: 1, column: 1 }
}
