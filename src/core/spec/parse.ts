import { DEFAULT_KUBERNETES } from '../catalog/catalog.ts'
import type { FileProblem } from '../model/problem.ts'
import { checks } from './check/index.ts'
import { type ClusterDocument, clusterDocument } from './cluster-document.ts'
import type { ClusterSpec } from './cluster-spec.ts'
import type { ComponentRegistry } from './component-registry.ts'
import type { Assumed, Check } from './draft.ts'
import { resolve, type SpecContext } from './resolve.ts'
import { closestChoice, flatten, type FlatIssue, formProblems, nameKnownFields, valueAt } from './schema-problem.ts'
import { type Path, readSource } from './source-text.ts'
import { type SupportTable, supportTable, unsupported } from './support.ts'

/** More are not read by anybody; the number of the rest is said. */
export const MAX_PROBLEMS = 100
/** Rounds of leaving out what is broken, so that the checks can still look at the rest. Parts nest no deeper. */
const MAX_ROUNDS = 12

/** Problems that an earlier release did not report. They block new plans, but must not stop a cluster's backups. */
const LATER_CHECKS: ReadonlySet<string> = new Set(['compat.gateway-api', 'compat.registry-mirror'])

/** Results that are kept, the latest; a pull is read a dozen times, and most of its clusters are as they were. */
const MAX_READ = 16

interface Read {
  readonly spec?: ClusterSpec
  readonly problems: readonly FileProblem[]
}

/**
 * Reads a `cluster.yaml`. All problems of the file are reported together, in the order of its lines: form, contradictions,
 * and what this release cannot plan yet. Never throws for anything that a file can hold.
 * @param file - Path in the repository, e.g. `clusters/home/cluster.yaml`; its folder must bear the cluster's name.
 * @returns The spec, only when there is no problem at all; the same value for the same text.
 */
export type SpecParser = (text: string, file: string, context: SpecContext) => Read

interface Rules {
  readonly schema: ReturnType<typeof clusterDocument>
  readonly checks: readonly Check[]
  readonly support: SupportTable
}

/** Creates a parser that accepts the given components. */
export function createSpecParser(components: ComponentRegistry): SpecParser {
  const rules = {
    schema: clusterDocument(components.schema),
    checks: checks(components.check),
    support: supportTable(components.support),
  }
  const cache = new Map<string, Read>()
  return (text, file, context) => {
    const key = JSON.stringify([file, context, text])
    const read = cache.get(key) ?? parse(rules, text, file, context)
    cache.delete(key)
    cache.set(key, read)
    const [oldest] = cache.keys()
    if (cache.size > MAX_READ && oldest !== undefined) cache.delete(oldest)
    return read
  }
}

function parse(rules: Rules, text: string, file: string, context: SpecContext): Read {
  const read = readSource(text, file)
  if (!('source' in read)) return { problems: read.problems }
  const { source } = read
  const { document, issues, origins, assumed } = parseLeniently(rules, source.value)
  const problems = [...formProblems(issues, source)]
  if (document === undefined) return { problems: inOrder(problems) }
  const resolved = resolve(document, context, source, origins)
  const dropped = assumed.has('machines') || origins.length !== machineCount(source.value)
  const draft = { ...resolved.draft, complete: resolved.draft.complete && !dropped, assumed }
  problems.push(...resolved.problems)
  const applies = ({ code }: FileProblem): boolean => context.applied !== true || !LATER_CHECKS.has(code)
  for (const check of rules.checks) problems.push(...check(draft).filter(applies))
  const places = new Set(problems.map(placeOf))
  problems.push(
    ...unsupported(rules.support, draft, issues.flatMap(brokenPaths)).filter(
      (problem) => !places.has(placeOf(problem)),
    ),
  )
  return problems.length === 0 ? { spec: draft.spec, problems } : { problems: inOrder(problems) }
}

/** The schema wants one; it is gone again before any check looks. */
const ANY_MACHINE = {
  name: 'assumed',
  role: 'control-plane',
  provider: 'assumed',
  node: 'assumed',
  id: 100,
  address: '192.0.2.1/24',
}

/** What stands in for a part that cannot be read, so that the others still can. */
const ASSUMPTIONS: readonly { readonly path: Path; readonly value: unknown; readonly part?: Assumed }[] = [
  { path: ['apiVersion'], value: 'slipway.dev/v1alpha1' },
  { path: ['kind'], value: 'Cluster' },
  { path: ['metadata'], value: { name: 'assumed' }, part: 'name' },
  { path: ['spec', 'kubernetes'], value: { distribution: 'kubeadm', version: DEFAULT_KUBERNETES }, part: 'kubernetes' },
  { path: ['spec', 'network', 'cni'], value: { kind: 'flannel' }, part: 'cni' },
  { path: ['spec', 'network'], value: { cni: { kind: 'flannel' } }, part: 'cni' },
  { path: ['spec', 'machines'], value: [ANY_MACHINE], part: 'machines' },
  { path: ['spec', 'gitops'], value: { engine: 'flux' }, part: 'gitops' },
]

/** Put in the place of fields of a provider: without either of them the checks would say that both are missing. */
const STAND_INS: Readonly<Record<string, unknown>> = { image: 'debian-13', template: 100 }

interface Lenient {
  readonly document: ClusterDocument | undefined
  readonly issues: readonly FlatIssue[]
  readonly origins: readonly number[]
  readonly assumed: ReadonlySet<Assumed>
}

/**
 * The document, and the issues of the file as it is. Where there are some, the document is what remains after the broken
 * parts have been left out, so that one typo does not hide the other problems; `undefined` when too little remains.
 */
function parseLeniently({ schema }: Rules, value: unknown): Lenient {
  const rest = structuredClone(value)
  const origins = Array.from({ length: machineCount(value) }, (_, i) => i)
  const assumed = new Set<Assumed>()
  const misspelt: FlatIssue[] = []
  let first: readonly FlatIssue[] | undefined
  for (let round = 0; round < MAX_ROUNDS; round += 1) {
    const result = schema.safeParse(rest, { error: nameKnownFields })
    if (result.success) {
      const { data } = result
      const document = assumed.has('machines') ? { ...data, spec: { ...data.spec, machines: [] } } : data
      return { document, issues: first ?? misspelt, origins, assumed }
    }
    const issues = flatten(result.error.issues)
    const corrected = first === undefined ? issues.filter((issue) => correctChoice(rest, issue)) : []
    misspelt.push(...corrected)
    if (corrected.length > 0) continue
    first ??= [...misspelt, ...issues]
    // From the end, so that the indices of earlier list entries stay right.
    for (const { issue, path } of issues.toReversed()) {
      if (!brokenPaths({ issue, path }).every((at) => leaveOut(rest, at, origins) || assume(rest, at, assumed)))
        return { document: undefined, issues: first, origins, assumed }
    }
  }
  return { document: undefined, issues: first ?? misspelt, origins, assumed }
}

/** Puts what was meant in the place of a misspelt `distribution` or `kind`: only then is it known what may stand beside it. */
function correctChoice(value: unknown, found: FlatIssue): boolean {
  const meant = found.issue.code === 'invalid_union' ? closestChoice(found, value) : undefined
  if (meant === undefined) return false
  const holder = valueAt(value, found.path.slice(0, -1)) as Record<string, unknown>
  holder[String(found.path.at(-1))] = meant
  return true
}

/** The fields that an issue is about. */
function brokenPaths({ issue, path }: FlatIssue): readonly Path[] {
  return issue.code === 'unrecognized_keys' ? issue.keys.map((key) => [...path, key]) : [path]
}

/**
 * Removes the value at `path` or, when it is absent, what it is missing from; {@link STAND_INS} take the place of some.
 * `false` when that is the cluster itself or one of its sections.
 */
function leaveOut(value: unknown, path: Path, origins: number[]): boolean {
  const steps: { readonly holder: Record<string | number, unknown>; readonly part: string | number }[] = []
  let at = value
  for (const part of path) {
    if (typeof at !== 'object' || at === null || !Object.hasOwn(at, part)) break
    const holder = at as Record<string | number, unknown>
    steps.push({ holder, part })
    at = holder[part]
  }
  const last = steps.at(-1)
  if (last === undefined || (steps.length < path.length && steps.length < 3)) return false
  if (Array.isArray(last.holder)) {
    last.holder.splice(Number(last.part), 1)
    if (steps.length === 3 && path[1] === 'machines') origins.splice(Number(last.part), 1)
  } else if (path[1] === 'providers' && steps.length === 4 && Object.hasOwn(STAND_INS, last.part))
    last.holder[last.part] = STAND_INS[last.part]
  else delete last.holder[last.part]
  return true
}

/** Puts the assumption for the section that `path` leads into. */
function assume(value: unknown, path: Path, assumed: Set<Assumed>): boolean {
  const found = ASSUMPTIONS.find((one) => one.path.every((part, i) => part === path[i]))
  const holder = found === undefined ? undefined : valueAt(value, found.path.slice(0, -1))
  if (found === undefined || typeof holder !== 'object' || holder === null) return false
  ;(holder as Record<string, unknown>)[String(found.path.at(-1))] = found.value
  if (found.part !== undefined) assumed.add(found.part)
  return true
}

function machineCount(value: unknown): number {
  const machines = (value as { spec?: { machines?: unknown } } | null)?.spec?.machines
  return Array.isArray(machines) ? machines.length : 0
}

function placeOf({ line, column }: FileProblem): string {
  return `${line}:${column}`
}

/** By place, each once: a range of machines makes a mistake once. Beyond {@link MAX_PROBLEMS} only their number. */
function inOrder(problems: readonly FileProblem[]): readonly FileProblem[] {
  const seen = new Set<string>()
  const sorted = problems
    .filter((problem) => {
      const key = `${placeOf(problem)}:${problem.code}`
      return !seen.has(key) && seen.add(key)
    })
    .sort((a, b) => a.line - b.line || a.column - b.column || (a.code < b.code ? -1 : a.code > b.code ? 1 : 0))
  const last = sorted[MAX_PROBLEMS - 1]
  if (sorted.length <= MAX_PROBLEMS || last === undefined) return sorted
  return [
    ...sorted.slice(0, MAX_PROBLEMS - 1),
    {
      ...last,
      code: 'spec.too-many-problems',
      what: `${sorted.length - MAX_PROBLEMS + 1} more problems follow`,
      remedy: 'Correct the ones above first.',
    },
  ]
}
