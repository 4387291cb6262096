import { digest } from '../canonical.ts'
import { valueAt } from '../json.ts'
import { generateApplications } from './application-set.ts'
import { ConfigData, type ConfigReference, variableSources } from './config-data.ts'
import { groupKind, mergePatch, textAt } from './documents.ts'
import { ENGINE_RULES } from './engines.ts'
import { isClusterScoped, lossOf } from './kinds.ts'
import { transform } from './kustomize.ts'
import { localChart } from './charts/local-chart.ts'
import {
  type Build,
  type ManifestObject,
  type ResolvedManifests,
  type Resource,
  type SyncTarget,
  unresolvedBuild,
  type UnresolvedInput,
} from './model.ts'
import { type NestedSync, nestedSyncs } from './nested-syncs.ts'
import { ancestors, isSameRepository } from './paths.ts'
import type { ManifestReader } from './reader.ts'
import { chartsOf, type ReleaseContext } from './charts/releases.ts'
import { substitute, type Variables } from './variables.ts'

/** A directory to sync, and the object that says so. */
interface Task {
  readonly sync: NestedSync
  readonly parent?: ManifestObject
}

interface Pass extends ReleaseContext {
  readonly objects: Map<string, ManifestObject>
  readonly fluxSources: Set<string>
  readonly unresolved: UnresolvedInput[]
}

/** Resolves a target with the files that the reader has so far. */
export function resolvePass(
  reader: ManifestReader,
  target: SyncTarget,
  links: ReadonlyMap<string, string>,
): ResolvedManifests {
  const { engine, directory, repositoryUrl, postBuild, within } = target
  const pass: Pass = {
    reader,
    repositoryUrl,
    objects: new Map(),
    fluxSources: new Set(['flux-system']),
    unresolved: [],
    config: new ConfigData(reader),
  }
  const queue: Task[] = [{ sync: { engine, directory, prunes: true, cascades: true, namespace: 'default', postBuild } }]
  const outside: unknown[] = []
  // A sync waits for the others if its variables are in an object that they may apply.
  const waiting: Task[] = []
  for (let [next, nextWaiting] = [0, 0]; ;) {
    const isLastChance = next === queue.length
    const task = isLastChance ? waiting[nextWaiting++] : queue[next++]
    if (task === undefined) break
    if (within !== undefined && !`${task.sync.directory}/`.startsWith(`${within}/`))
      outside.push([task.parent?.id, task.sync])
    else if (!isLastChance && sourcesOf(task).some((source) => pass.config.content(source).length === 0))
      waiting.push(task)
    else for (const nested of runSync(pass, task)) queue.push(nested)
  }
  addCharts(pass)
  const missing = pass.unresolved.filter(({ reason }) => reason === 'missing').map(({ name }) => name)
  const reached = reachedLinks(reader, links, [...queue.map(({ sync }) => sync.directory), ...missing])
  const unresolved = [...pass.unresolved, ...reached]
  return { files: [...reader.used].sort(), objects: [...pass.objects.values()], unresolved, outside }
}

const namespaceOf = ({ parent }: Task): string => parent?.namespace ?? 'flux-system'
const sourcesOf = (task: Task): readonly ConfigReference[] => variableSources(task.sync.postBuild, namespaceOf(task))

/** Adds the objects of one directory, and returns the directories that they sync in turn. */
function runSync(pass: Pass, task: Task): readonly Task[] {
  const { reader, config } = pass
  const { sync, parent } = task
  const file = parent?.file ?? sync.directory
  if (/\{\{|\$\{/.test(sync.directory)) {
    addUnresolved(pass, unresolvedBuild({ reason: 'computed-path', name: sync.directory, file, mayHoldData: false }))
    return []
  }
  const build = reader.reuse(JSON.stringify([sync, file]), () => buildSync(reader, sync, file))
  if (reader.below(sync.directory).length === 0)
    addUnresolved(pass, unresolvedBuild({ reason: 'missing', name: sync.directory, file, mayHoldData: false }))
  // A directory may hold its own variables.
  if (sourcesOf(task).length > 0)
    for (const one of build.resources) {
      const namespace = textAt(one.body, 'metadata', 'namespace') || sync.namespace
      config.add(one, { namespace, name: textAt(one.body, 'metadata', 'name') })
    }
  const added = addObjects(pass, task, build, config.variables(sync.postBuild, namespaceOf(task)))
  if (added.some(({ id, body }) => id.includes('${') && lossOf(body) !== undefined)) addUnknownVariables(pass, task)
  for (const { body, name } of added)
    if (groupKind(body) === 'GitRepository.source.toolkit.fluxcd.io')
      if (isSameRepository(textAt(body, 'spec', 'url'), pass.repositoryUrl)) pass.fluxSources.add(name)
  const generated = added
    .filter(({ id }) => id.startsWith('ApplicationSet.argoproj.io/'))
    .flatMap((set) => {
      const owner = { engine: 'argocd', directory: '', prunes: true, cascades: true, namespace: set.namespace } as const
      return addObjects(pass, { sync: owner, parent: set }, generateApplications(set, pass))
    })
  return [...added, ...generated].flatMap((object) =>
    nestedSyncs(object, pass).map((one) => ({ sync: one, parent: object })),
  )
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

function addUnresolved(pass: Pass, { unresolved }: Build): void {
  for (const input of unresolved) pass.unresolved.push(input)
}

/** Returns the objects that were not known yet. */
function addObjects(pass: Pass, task: Task, build: Build, variables?: Variables): readonly ManifestObject[] {
  addUnresolved(pass, build)
  const added: ManifestObject[] = []
  for (const resource of build.resources.filter(isApplied)) {
    const object = toObject(resource, task, variables)
    const known = pass.objects.get(object.id)
    if (known === undefined) added.push(object)
    // Generators that merge into a ConfigMap share its ID.
    pass.objects.set(object.id, known === undefined ? object : withDuplicate(known, object))
    pass.config.add(resource, object, variables)
  }
  return added
}

/** Records the sources that may name an object with data, and whose values are unknown. */
function addUnknownVariables(pass: Pass, task: Task): void {
  for (const source of sourcesOf(task)) {
    const content = pass.config.content(source)
    if (source.kind !== 'Secret' && content.length > 0) continue
    const name = `${source.kind} ${source.namespace}/${source.name}`
    addUnresolved(pass, unresolvedBuild({ reason: 'variables', name, revision: digest(content), mayHoldData: false }))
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

function withDuplicate(known: ManifestObject, { body }: ManifestObject): ManifestObject {
  return lossOf(known.body) === undefined ? { ...known, patches: [...known.patches, JSON.stringify(body)] } : known
}

/** Kustomize drops objects that are marked as local configuration. */
function isApplied({ body, via }: Resource): boolean {
  const local = valueAt(body, 'metadata', 'annotations', 'config.kubernetes.io/local-config')
  return via.length === 0 || local === undefined || local === 'false'
}

function toObject(resource: Resource, { sync, parent }: Task, variables: Variables | undefined): ManifestObject {
  const { file, line, via, patches, transformers } = resource
  const body = substitute(resource.body, variables)
  const name = textAt(body, 'metadata', 'name')
  const namespace = isClusterScoped(body) ? '' : textAt(body, 'metadata', 'namespace') || sync.namespace
  return {
    id: `${groupKind(body)}/${namespace}/${name}`,
    kind: textAt(body, 'kind'),
    namespace,
    name,
    file,
    line,
    via: parent === undefined ? via : [...via, parent.file, ...parent.via],
    body: valueAt(body, 'metadata', 'namespace') === namespace ? body : mergePatch(body, { metadata: { namespace } }),
    patches,
    transformers: [...transformers, ...(parent?.transformers ?? [])],
    owner: {
      id: parent?.id ?? '',
      engine: sync.engine,
      release: sync.release,
      prunes: sync.prunes,
      cascades: sync.cascades,
    },
  }
}
