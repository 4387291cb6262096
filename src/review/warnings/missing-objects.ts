import type { FileProblem } from '../../core/base/problem.ts'
import type { Facts } from '../../core/model/facts.ts'
import type { Inventory } from '../../core/model/health.ts'
import { isKustomization, mayBeManifest, withinBudget } from './manifest-files.ts'
import type { ObjectEdits, ReviewedCluster, WarningContext } from './model.ts'
import { type Need, needKey, needsOf, qualifiedName } from './needs.ts'
import { Providers } from './providers.ts'

/** Files outside the review that are searched for a missing object. With more, Git alone is not certain. */
const MAX_SEARCHED_FILES = 300
/** Missing objects that are looked into. */
const MAX_CANDIDATES = 200

/** Fields with which kustomize or Flux rewrite the name in a reference. The resolver leaves references as they are. */
const REWRITES_REFERENCES = /\b(?:namePrefix|nameSuffix|replacements|vars|transformers|configurations)["']?:/i

/** What is known about the running cluster. */
export interface Observed {
  readonly facts: Facts | undefined
  /** Set if it was taken with the base commit applied, and the change cannot add to it other than by a manifest. */
  readonly complete: Inventory | undefined
}

const LISTS = {
  Namespace: 'namespaces',
  Service: 'services',
  Issuer: 'issuers',
  ClusterIssuer: 'clusterIssuers',
} as const

/** The namespaces, Services and issuers that the change starts to need, or removes, and that nothing provides. */
export async function missingObjects(
  context: WarningContext,
  { review, spec }: ReviewedCluster,
  { target, before, after, edited, replaced }: ObjectEdits,
  { facts, complete }: Observed,
): Promise<readonly FileProblem[]> {
  const removed = new Set(
    review.objects.filter(({ change }) => change === 'removed').map((one) => `${one.kind} ${one.name}`),
  )
  const known = new Set(replaced.flatMap(needsOf).map((need) => `${need.by.id} ${needKey(need)}`))
  const isEdited = new Set(edited)
  const introduced = (removed.size === 0 ? edited : after.objects)
    .flatMap(needsOf)
    .filter(
      (need) => removed.has(needKey(need)) || (isEdited.has(need.by) && !known.has(`${need.by.id} ${needKey(need)}`)),
    )
  if (introduced.length === 0) return []

  const oldNeeds = before.objects.flatMap(needsOf)
  const [old, now] = [new Providers(before, spec), new Providers(after, spec)]
  const distinct = (needs: readonly Need[]): readonly Need[] =>
    [...new Map(needs.toReversed().map((need) => [needKey(need), need])).values()].toReversed().slice(0, MAX_CANDIDATES)
  // What the default branch already uses without defining it was probably created by hand.
  const byHand = distinct(oldNeeds.filter((need) => !old.defines(need))).filter((need) => !old.mayCreate(need))
  const used = new Set(oldNeeds.map(needKey))
  const isImported = spec === undefined || spec.imported !== undefined
  const exists = (need: Need): boolean =>
    old.defines(need) ||
    facts?.health?.inventory?.[LISTS[need.kind]]?.includes(qualifiedName(need)) === true ||
    (need.kind === 'Namespace' && facts?.health?.apps?.items.some(({ namespace }) => namespace === need.name) === true)
  const isSeenMissing = (need: Need): boolean => complete?.[LISTS[need.kind]] !== undefined
  const isMissingInGit = (need: Need): boolean => {
    if (now.isOpen) return false
    if (removed.has(needKey(need))) return true
    if (used.has(needKey(need)) || old.mayCreate(need)) return false
    if (isImported && byHand.some(({ kind }) => kind === need.kind)) return false
    return need.kind !== 'ClusterIssuer' || now.definesAny(need.kind) || !(now.hasCharts || isImported)
  }
  // A root that is not in Git may put objects without a namespace anywhere.
  const isUnplaced = ({ kind, by }: Need): boolean =>
    target.root !== undefined &&
    after.root === undefined &&
    by.owner.id === '' &&
    (kind === 'Service' || kind === 'Issuer') &&
    after.objects.some((one) => one.kind === kind && [one.namespace, by.namespace].includes('default'))

  const candidates = distinct(introduced.filter((need) => !now.defines(need)))
    .filter((need) => (removed.has(needKey(need)) || !exists(need)) && !now.mayCreate(need) && !isUnplaced(need))
    .filter((need) => isSeenMissing(need) || isMissingInGit(need))
  if (candidates.length === 0) return []

  const reached = new Set(after.files)
  const templates = after.unresolved.filter(({ reason }) => reason === 'template').map(({ name }) => name)
  const unreached = [...context.after.files.keys()].filter(
    (path) =>
      mayBeManifest(path) && !reached.has(path) && !isKustomization(path) && !/^clusters\/[^/]+\/gitops\//.test(path),
  )
  const isSearchable = unreached.length <= MAX_SEARCHED_FILES
  const searched = isSearchable ? unreached : unreached.filter((path) => context.userFiles.has(path))
  const paths = new Set([
    ...templates,
    ...searched.slice(0, MAX_SEARCHED_FILES),
    ...candidates.flatMap(({ by }) => by.via),
  ])
  const texts = await withinBudget(() => context.after.read([...paths].filter((path) => context.after.files.has(path))))
  if (texts === undefined) return []
  const mayDefine = ({ kind, name }: Need): boolean => {
    const declaration = new RegExp(`^[ {"-]{0,9}kind["']?: *["']?(?:${kind}\\b|\\{\\{|ENC\\[)`, 'm')
    return [...templates, ...searched]
      .map((path) => texts.get(path) ?? '')
      .some((text) => declaration.test(text) && (text.includes(name) || /\{\{|\$\{|ENC\[/.test(text)))
  }
  return candidates
    .filter((need) => (isSearchable || isSeenMissing(need)) && !mayDefine(need))
    .filter(
      ({ kind, by }) => kind === 'Namespace' || !by.via.some((path) => REWRITES_REFERENCES.test(texts.get(path) ?? '')),
    )
    .map((need) => problemOf(need, removed.has(needKey(need)), isSeenMissing(need)))
}

const CODES = {
  Namespace: 'manifests.no-namespace',
  Service: 'manifests.no-service',
  Issuer: 'manifests.no-issuer',
  ClusterIssuer: 'manifests.no-issuer',
} as const

function problemOf(need: Need, isRemoved: boolean, isSeenMissing: boolean): FileProblem {
  const { kind, by } = need
  const absence = isSeenMissing ? 'which is neither in Git nor in the cluster' : 'which nothing in Git creates'
  const option = by.owner.engine === 'argocd' && by.owner.id !== '' && by.owner.namespace === need.name
  const remedies = {
    Namespace: `Add a Namespace manifest${option ? ", or `CreateNamespace=true` to the Application's `syncOptions`" : ''}, or correct the namespace.`,
    Service: "Add the Service to the Ingress's namespace, or correct the name of the backend.",
    Issuer: 'Add the Issuer to that namespace, or correct the name. A ClusterIssuer must be named as one.',
    ClusterIssuer: 'Add the ClusterIssuer, or correct the name.',
  }
  return {
    code: CODES[kind],
    what: `${by.kind} \`${qualifiedName(by)}\` needs the ${kind} \`${qualifiedName(need)}\`, ${isRemoved ? 'which this change removes' : absence}`,
    remedy: isRemoved ? `Keep the ${kind}, or change what uses it.` : remedies[kind],
    retry: 'never',
    file: by.file,
    line: by.line,
    column: 1,
  }
}
