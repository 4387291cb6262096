import { digest } from '../../core/base/canonical.ts'
import { textAt, valueAt } from '../../core/base/records.ts'
import { generateApplications } from './application-set.ts'
import { type Artifact, artifactFiles, artifactsOf, artifactSourceOf, copyRoot } from './artifacts.ts'
import { ConfigData, type ConfigReference, variableSources } from './config-data.ts'
import { groupKind, groupOf, mergePatch } from '../../core/gitops/documents.ts'
import { ENGINE_RULES } from './engines.ts'
import { assumedSyncs, type ExistingTarget, rootId } from './existing-root.ts'
import { isBuiltIn, isClusterScoped, lossOf } from './kinds.ts'
import { transform } from './kustomize.ts'
import { duplicateKeys } from './kustomize-errors.ts'
import { localChart } from './charts/local-chart.ts'
import {
  type Build,
  type BuildError,
  concatBuilds,
  type Doubt,
  type ManifestObject,
  type ResolvedManifests,
  type Resource,
  type SyncTarget,
  unresolvedBuild,
  type UnresolvedInput,
} from './model.ts'
import { missingPaths } from './missing-paths.ts'
import { gitSourceOf, type NestedSync, nestedSyncs, type SyncContext } from './nested-syncs.ts'
import { ancestors, isSameRepository } from '../../core/base/paths.ts'
import type { ManifestReader } from './reader.ts'
import { chartsOf, type ReleaseContext } from './charts/releases.ts'
import { valuesErrors } from './charts/values-errors.ts'
import { substitute, type Variables } from './variables.ts'

/** A directory to sync, and the object that says so. */
interface Task {
  readonly sync: NestedSync
  readonly parent?: ManifestObject
  /** Without a parent: the namespace of the root object. */
  readonly namespace?: string
}

interface Pass extends ReleaseContext {
  readonly objects: Map<string, ManifestObject>
  readonly fluxSources: Map<string, string>
  readonly artifacts: Map<string, Artifact>
  /** The names of all GitRepositories, whichever repository they fetch. */
  readonly declaredSources: Set<string>
  /** Flux Kustomizations whose source was not known when they were found. */
  readonly sourceless: Set<ManifestObject>
  readonly unresolved: UnresolvedInput[]
  readonly errors: ResolvedManifests['errors'][number][]
  readonly doubts: Doubt[]
  /** See {@link rootId}. The first tasks stand for that object, so it is not followed again. */
  readonly rootId: string | undefined
}

type Links = ReadonlyMap<string, string>

/** Resolves a target with the files that the reader has so far. */
export function resolvePass(reader: ManifestReader, target: SyncTarget, links: Links): ResolvedManifests {
  const { engine, directory, postBuild, root } = target
  if (root !== undefined) return resolveExisting(reader, { ...target, root }, links)
  const sync = { engine, directory, prunes: true, cascades: true, namespace: 'default', postBuild }
  const pass = newPass(reader, target)
  return finish(pass, runAll(pass, target, [{ sync }]), links)
}

/**
 * A root object often manages itself, as after `flux bootstrap`. Its patches, variables and options apply to the whole
 * tree, so the pass starts again with them as soon as it is found.
 */
function resolveExisting(reader: ManifestReader, target: ExistingTarget, links: Links): ResolvedManifests {
  const { namespace } = target.root
  const search = newPass(reader, target)
  const assumed = assumedSyncs(target, search)
  const tasksOf = (syncs: readonly NestedSync[]): readonly Task[] => syncs.map((sync) => ({ sync, namespace }))
  const id = rootId(target)
  const searched = runAll(search, target, tasksOf(assumed), () => search.objects.has(id))
  const root = search.objects.get(id)
  if (root === undefined) return finish(search, searched, links)
  const declared = nestedSyncs(root, search)
  // A Kustomization that changes its path syncs the old one once more, with the same settings. An import lists it first.
  const hasMoved = target.engine === 'flux' && assumed.every(({ directory }) => directory !== declared[0]?.directory)
  const syncs = assumed.map((sync, at) => {
    const own = declared.find(({ directory }) => (hasMoved && at === 0) || directory === sync.directory)
    return own === undefined ? sync : { ...own, directory: sync.directory }
  })
  reader.used.clear()
  reader.manifests.clear()
  const pass = newPass(reader, target)
  return { ...finish(pass, runAll(pass, target, tasksOf(syncs)), links), root }
}

function newPass(reader: ManifestReader, target: SyncTarget): Pass {
  const { root, repositoryUrl } = target
  return {
    reader,
    repositoryUrl,
    objects: new Map(),
    fluxSources: new Map([[root?.source ?? 'flux-system', '']]),
    artifacts: new Map(),
    declaredSources: new Set(),
    sourceless: new Set(),
    unresolved: [],
    errors: [],
    doubts: [],
    config: new ConfigData(reader),
    rootId: root && rootId({ ...target, root }),
  }
}

interface Run {
  readonly directories: readonly string[]
  readonly outside: readonly unknown[]
}

function runAll(pass: Pass, { within }: SyncTarget, first: readonly Task[], isDone = (): boolean => false): Run {
  const queue = [...first]
  const outside: unknown[] = []
  // A sync waits for the others if its variables are in an object that they may apply.
  const waiting: Task[] = []
  for (let [next, nextWaiting] = [0, 0]; !isDone();) {
    if (next === queue.length && nextWaiting === waiting.length) for (const late of lateSyncs(pass)) queue.push(late)
    const isLastChance = next === queue.length
    const task = isLastChance ? waiting[nextWaiting++] : queue[next++]
    if (task === undefined) break
    if (within !== undefined && !`${task.sync.directory}/`.startsWith(`${within}/`))
      outside.push([task.parent?.id, task.sync])
    else if (!isLastChance && sourcesOf(task).some((source) => pass.config.content(source).length === 0))
      waiting.push(task)
    else for (const nested of runSync(pass, task)) queue.push(nested)
  }
  return { directories: queue.flatMap(({ sync }) => sync.copies?.map(copyRoot) ?? [sync.directory]), outside }
}

/**
 * The Kustomizations whose GitRepository was found after them. In the user's own installation, one that is not in Git
 * at all is taken for this repository if the Kustomization's directory exists here.
 */
function lateSyncs(pass: Pass): readonly Task[] {
  pass.reader.spend(pass.sourceless.size)
  const follow = (context: (source: string) => SyncContext): readonly Task[] =>
    [...pass.sourceless].flatMap((parent) => {
      const [sync] = nestedSyncs(parent, context(gitSourceOf(parent.body) ?? ''))
      if (sync === undefined) return []
      const isKnown = sync.copies !== undefined || pass.fluxSources.has(gitSourceOf(parent.body) ?? '')
      if (!isKnown && (sync.directory === '' || pass.reader.below(sync.directory).length === 0)) return []
      pass.sourceless.delete(parent)
      return [{ sync, parent }]
    })
  const found = follow(() => pass)
  if (found.length > 0 || pass.rootId === undefined) return found
  return follow((source) =>
    source === '' || pass.declaredSources.has(source) ? pass : { ...pass, fluxSources: new Map([[source, '']]) },
  )
}

function finish(pass: Pass, { directories, outside }: Run, links: Links): ResolvedManifests {
  addCharts(pass)
  const missing = pass.unresolved.filter(({ reason }) => reason === 'missing').map(({ name }) => name)
  const unresolved = [...pass.unresolved, ...reachedLinks(pass.reader, links, [...directories, ...missing])]
  const errors = [
    ...pass.errors,
    ...valuesErrors(pass.reader, pass.objects, pass.unresolved),
    ...missingPaths(pass.reader, pass.objects, pass.unresolved),
  ]
  const { used, manifests } = pass.reader
  return {
    files: [...used].sort(),
    manifests: [...manifests].sort(),
    objects: [...pass.objects.values()],
    unresolved,
    // What is missing may be behind a link.
    errors: errors.filter(({ path }) => path === undefined || reachedLinks(pass.reader, links, [path]).length === 0),
    doubts: pass.doubts,
    outside,
  }
}

const isDoubt = (error: BuildError | Doubt): error is Doubt => error.reason === 'doubt' || error.reason === 'outside'

const namespaceOf = ({ parent, namespace }: Task): string => parent?.namespace ?? namespace ?? 'flux-system'
const sourcesOf = (task: Task): readonly ConfigReference[] => variableSources(task.sync.postBuild, namespaceOf(task))

/** Adds the objects of one directory, and returns the directories that they sync in turn. */
function runSync(pass: Pass, task: Task): readonly Task[] {
  const { reader, config } = pass
  const { sync, parent } = task
  const file = parent?.file ?? sync.directory
  if (/\{\{|\$\{/.test(sync.directory)) {
    addUnresolved(
      pass,
      task,
      unresolvedBuild({ reason: 'computed-path', name: sync.directory, file, mayHoldData: false }),
    )
    return []
  }
  const known = reader.errors.length
  const build = reader.reuse(JSON.stringify([sync, file]), () => buildSource(reader, sync, file))
  if (isBuiltAsWritten(sync, build))
    for (const error of [...reader.errors.slice(known), ...duplicateKeys(build)]) {
      if (!isDoubt(error)) pass.errors.push({ ...error, directory: sync.directory })
      else if (error.reason !== 'outside' || sync.engine === 'argocd') pass.doubts.push(error)
    }
  // A directory may hold its own variables.
  if (sourcesOf(task).length > 0)
    for (const one of build.resources) {
      const namespace = textAt(one.body, 'metadata', 'namespace') || sync.namespace
      config.add(one, { namespace, name: textAt(one.body, 'metadata', 'name') })
    }
  const added = addObjects(pass, task, build, config.variables(sync.postBuild, namespaceOf(task)))
  if (added.some(({ id, body }) => id.includes('${') && lossOf(body) !== undefined)) addUnknownVariables(pass, task)
  // Only custom resources name sources and further directories.
  const custom = added.filter(({ body }) => !isBuiltIn(body))
  for (const { body, name } of custom)
    if (groupKind(body) === 'GitRepository.source.toolkit.fluxcd.io') {
      pass.declaredSources.add(name)
      if (isSameRepository(textAt(body, 'spec', 'url'), pass.repositoryUrl))
        pass.fluxSources.set(name, textAt(body, 'spec', 'ignore'))
    }
  for (const [key, artifact] of custom.flatMap(artifactsOf)) pass.artifacts.set(key, artifact)
  const generated = custom
    .filter(({ id }) => id.startsWith('ApplicationSet.argoproj.io/'))
    .flatMap((set) => {
      const owner = { engine: 'argocd', directory: '', prunes: true, cascades: true, namespace: set.namespace } as const
      return addObjects(pass, { sync: owner, parent: set }, generateApplications(set, pass))
    })
  const parents = [...custom, ...generated].filter(({ id }) => id !== pass.rootId)
  for (const object of parents) {
    const source = gitSourceOf(object.body)
    // An artifact waits until all of its sources are known.
    const isUnknown = source === undefined ? artifactSourceOf(object.body) !== undefined : !pass.fluxSources.has(source)
    if (isUnknown) pass.sourceless.add(object)
  }
  return parents
    .filter((object) => !pass.sourceless.has(object))
    .flatMap((object) => nestedSyncs(object, pass).map((one) => ({ sync: one, parent: object })))
}

/** An Argo CD plugin may prepare the files first, and Fleet adds the objects of a bundle's chart to its kustomization. */
function isBuiltAsWritten({ engine, options }: NestedSync, { unresolved }: Build): boolean {
  return engine === 'fleet'
    ? unresolved.every(({ reason }) => reason !== 'chart')
    : valueAt(options, 'plugin') === undefined
}

/** Builds a directory of the repository or of an artifact. */
function buildSource(reader: ManifestReader, sync: NestedSync, file: string): Build {
  const { copies, directory } = sync
  const build = (files: ManifestReader): Build =>
    concatBuilds([
      ...(files.below(directory).length > 0
        ? []
        : [unresolvedBuild({ reason: 'missing', name: directory, file, mayHoldData: false })]),
      buildSync(files, sync, file),
    ])
  if (copies === undefined) return build(reader)
  const foreign = copies
    .filter(({ ignore }) => ignore === undefined)
    .map((copy) => unresolvedBuild({ reason: 'remote', name: copy.source, file, scope: [digest(copy)] }))
  return concatBuilds([reader.buildCopies(artifactFiles(reader, copies, directory), build), ...foreign])
}

function buildSync(reader: ManifestReader, sync: NestedSync, file: string): Build {
  const { engine, directory, options, overrides, namespace } = sync
  const installation = sync.installation ?? {
    releaseName: 'apps',
    namespace,
    installedByHelm: engine === 'fleet',
    values: [],
    unread: [],
  }
  if (sync.isChart) return localChart(reader, directory, installation)
  return transform(
    reader,
    { fields: overrides, file, directory },
    ENGINE_RULES[engine].read(reader, directory, options, installation),
  )
}

function addUnresolved(pass: Pass, { parent, sync }: Task, { unresolved }: Build): void {
  const { release, assumedRoot } = sync
  for (const input of unresolved) {
    const scope = assumedRoot ? [...input.scope, `of ${assumedRoot}`] : input.scope
    pass.unresolved.push({ ...input, scope, owner: { id: parent?.id ?? '', release, assumedRoot } })
  }
}

/** Returns the objects that were not known yet. */
function addObjects(pass: Pass, task: Task, build: Build, variables?: Variables): readonly ManifestObject[] {
  addUnresolved(pass, task, build)
  const added: ManifestObject[] = []
  const hasChart = build.unresolved.some(({ installs }) => installs !== undefined)
  for (const resource of build.resources.filter(isApplied)) {
    const object = apartFromOtherRoots(pass, toObject(resource, task, variables, hasChart))
    const known = pass.objects.get(object.id)
    if (known === undefined) added.push(object)
    // Generators that merge into a ConfigMap share its ID.
    pass.objects.set(object.id, known === undefined ? object : withDuplicate(known, object))
    pass.config.add(resource, object, variables)
  }
  return added
}

/** A root that is not in Git may override any namespace, so an object with data may not be the one that another root has. */
function apartFromOtherRoots({ objects }: Pass, object: ManifestObject): ManifestObject {
  const { id, body, namespace, owner } = object
  const other = objects.get(id)?.owner
  const isShared = other !== undefined && (other.assumedRoot ?? '') !== (owner.assumedRoot ?? '')
  if (!isShared || namespace === '' || lossOf(body) === undefined) return object
  return { ...object, id: `${id} of ${owner.assumedRoot ?? owner.id}` }
}

/** Records the sources that may name an object with data, and whose values are unknown. */
function addUnknownVariables(pass: Pass, task: Task): void {
  for (const source of sourcesOf(task)) {
    const content = pass.config.content(source)
    if (source.kind !== 'Secret' && content.length > 0) continue
    const name = `${source.kind} ${source.namespace}/${source.name}`
    addUnresolved(
      pass,
      task,
      unresolvedBuild({ reason: 'variables', name, revision: digest(content), mayHoldData: false }),
    )
  }
}

/** This comes last, because a chart's source and values may be in any directory. */
function addCharts(pass: Pass): void {
  const local: Task[] = []
  for (const object of pass.objects.values()) {
    const charts = chartsOf(object, pass)
    if (charts.length > 0) pass.objects.set(object.id, { ...object, charts })
    for (const installation of charts) {
      const { directory, namespace } = installation
      if (directory === undefined) continue
      // Fleet's rules for pruning are Helm's.
      const sync = {
        engine: 'fleet',
        directory,
        prunes: true,
        cascades: true,
        namespace,
        installation,
        isChart: true,
      } as const
      local.push({ sync, parent: object })
    }
  }
  for (const task of local) runSync(pass, task)
}

/** The symbolic links and submodules that are at, below or above any of the paths. */
function reachedLinks(
  reader: ManifestReader,
  links: ReadonlyMap<string, string>,
  paths: readonly string[],
): readonly UnresolvedInput[] {
  reader.spend(links.size)
  const [exact, parents] = [new Set(paths), new Set(paths.flatMap(ancestors))]
  return [...links]
    .filter(([link]) => parents.has(link) || [...ancestors(link), link].some((path) => exact.has(path)))
    .filter(([link]) => !link.endsWith('.md'))
    .flatMap(([name, revision]) => unresolvedBuild({ reason: 'link', name, revision }).unresolved)
}

function withDuplicate(known: ManifestObject, { body, generators = [] }: ManifestObject): ManifestObject {
  if (lossOf(known.body) !== undefined) return known
  const merged = known.generators && [...known.generators, ...generators]
  return { ...known, patches: [...known.patches, JSON.stringify(body)], generators: merged }
}

/** Kustomize drops objects that are marked as local configuration. */
function isApplied({ body, via }: Resource): boolean {
  const local = valueAt(body, 'metadata', 'annotations', 'config.kubernetes.io/local-config')
  return via.length === 0 || local === undefined || local === 'false'
}

function toObject(
  resource: Resource,
  { sync, parent }: Task,
  variables: Variables | undefined,
  hasChart: boolean,
): ManifestObject {
  const { file, line, via, patches, transformers } = resource
  const body = substitute(resource.body, variables)
  const name = textAt(body, 'metadata', 'name')
  const namespace = isClusterScoped(body) ? '' : textAt(body, 'metadata', 'namespace') || sync.namespace
  const isPlaced = namespace === '' || textAt(body, 'metadata', 'namespace') !== '' || groupOf(body) === 'argoproj.io'
  // The destinations of several roots are unknown, so equal names need not be the same object. For Flux, the namespace says so.
  const root = sync.assumedRoot && sync.engine !== 'flux' && !isPlaced ? ` of ${sync.assumedRoot}` : ''
  const isTransformed =
    resource.isApproximate === true ||
    parent?.approximation === 'transformers' ||
    (variables?.isApproximate === true && body !== resource.body)
  const isAssumed = dependsOnRoot(sync, isPlaced && via.length === 0 && !hasChart)
  return {
    id: `${groupKind(body)}/${namespace}/${name}${root}`,
    kind: textAt(body, 'kind'),
    namespace,
    name,
    file,
    line,
    via: parent === undefined ? via : [...via, parent.file, ...parent.via],
    body: valueAt(body, 'metadata', 'namespace') === namespace ? body : mergePatch(body, { metadata: { namespace } }),
    patches,
    generators: resource.generator && [resource.generator],
    transformers: [...transformers, ...(parent?.transformers ?? [])],
    approximation: isTransformed ? 'transformers' : isAssumed ? 'application' : undefined,
    owner: {
      id: parent?.id ?? '',
      engine: sync.engine,
      release: sync.release,
      assumedRoot: sync.assumedRoot,
      namespace: sync.namespace,
      prunes: sync.prunes,
      cascades: sync.cascades,
    },
  }
}

/**
 * True if settings of a root that is not in Git may change an object. The cluster file describes a single Flux root.
 * @param isPlain - It names its namespace, and comes from neither a kustomization nor a chart.
 */
function dependsOnRoot({ engine, assumedRoot }: NestedSync, isPlain: boolean): boolean {
  if (assumedRoot === undefined) return false
  return engine === 'flux' ? assumedRoot !== '' : !isPlain
}
