import { digest } from '../../core/base/canonical.ts'
import { type Fields, isRecord, listAt, textAt, textsAt, valueAt } from '../../core/base/records.ts'
import { kustomizeChart, transformCharts } from './charts/kustomize-charts.ts'
import { asYaml11, groupKind, groupOf, mergePatch } from '../../core/gitops/documents.ts'
import { imageOverride, withImages } from './images.ts'
import { isClusterScoped } from './kinds.ts'
import { checkDuplicates, checkFields, checkPatch, collisionDoubts, lineOf, rejectMissing } from './kustomize-errors.ts'
import { FIELD_NAMES } from './kustomization-shape.ts'
import { fieldDoubts, filesOutside, generatorDoubts, patchDoubts, referenceDoubts } from './kustomize-doubts.ts'
import { labelSettings, withLabels } from './labels.ts'
import { type Build, concatBuilds, EMPTY_BUILD, type Kustomization, type Resource, unresolvedBuild } from './model.ts'
import { applyPatch, withBody, withScope } from './patches.ts'
import { childPath, directoryOf, joinPath } from '../../core/base/paths.ts'
import { type ManifestReader, resource } from './reader.ts'
import { markTransformers } from './transformers.ts'

export const KUSTOMIZATION_FILES = ['kustomization.yaml', 'kustomization.yml', 'Kustomization']

/** The most kustomizations that may include each other. */
const MAX_NESTING = 30

export function kustomizationIn(reader: ManifestReader, directory: string): string | undefined {
  return KUSTOMIZATION_FILES.map((name) => childPath(directory, name)).find((path) => reader.isFile(path))
}

/**
 * Computes which objects `kustomize build` prints for a kustomization file, with their final names. Generated names
 * have no content hash, and references between objects are not rewritten.
 * @param input - What the including kustomization has accumulated, if this one is a component.
 */
export function kustomize(reader: ManifestReader, file: string, parents: readonly string[] = [], input?: Build): Build {
  const compute = (): Build => buildKustomization(reader, file, parents, input)
  return input === undefined ? reader.reuse(['kustomize', file, ...parents].join('\0'), compute) : compute()
}

function buildKustomization(
  reader: ManifestReader,
  file: string,
  parents: readonly string[],
  accumulated?: Build,
): Build {
  const input = accumulated ?? EMPTY_BUILD
  const text = reader.text(file)
  const parsed = text === undefined ? undefined : reader.parse(text)
  // Kustomize reads only the first document.
  const [first] = parsed?.documents ?? []
  if (
    parsed === undefined ||
    (parsed.invalidLine !== undefined && (first === undefined || parsed.invalidLine <= first.line)) ||
    parents.includes(file) ||
    parents.length > MAX_NESTING
  ) {
    const reason = parsed === undefined ? 'unread' : 'invalid'
    const line = parsed?.invalidLine ?? 1
    if (parsed !== undefined && first === undefined) reader.rejectMalformed(file, parsed)
    return concatBuilds([input, unresolvedBuild({ reason, name: file, line, revision: reader.revision(file) })])
  }
  const kustomization = { fields: withFieldNames(asYaml11(first)), file, directory: directoryOf(file) }
  const { fields } = kustomization
  checkFields(reader, kustomization)
  const role = accumulated === undefined ? (parents.length === 0 ? undefined : 'resources') : 'components'
  reader.doubt(file, fieldDoubts(reader, kustomization, role))
  reader.doubt(file, filesOutside(reader, kustomization), 'outside')
  const chain = [...parents, file]
  const included = [...textsAt(fields, 'resources'), ...textsAt(fields, 'bases')].map((entry) =>
    include(reader, kustomization, entry, chain),
  )
  const collected = concatBuilds(included)
  const generators = listAt(fields, 'configMapGenerator').length + listAt(fields, 'secretGenerator').length
  reader.spend((generators * (generators + input.resources.length + collected.resources.length)) / 10)
  reader.doubt(file, generatorDoubts(fields, concatBuilds([input, collected])))
  const own = concatBuilds([collected, generated(reader, kustomization)])
  checkDuplicates(reader, [...input.resources, ...own.resources], file)
  const resources = own.resources.map((one) => ({ ...one, via: [...one.via, file] }))
  return transform(reader, kustomization, concatBuilds([input, { ...own, resources }]), chain)
}

/** Kustomize ignores the case of a kustomization's keys. */
function withFieldNames(fields: unknown): Fields {
  const entries = Object.entries(isRecord(fields) ? fields : {})
  return Object.fromEntries(entries.map(([key, value]) => [FIELD_NAMES.get(key.toLowerCase()) ?? key, value]))
}

const REMOTE = /^(?:[a-z][a-z0-9+]*:\/\/|git::|[\w.-]+@[\w.-]+:|(?:github\.com|gitlab\.com|bitbucket\.org)[/:])/i

function include(
  reader: ManifestReader,
  at: Kustomization,
  entry: string,
  chain: readonly string[],
  accumulated?: Build,
): Build {
  const { file, directory } = at
  const input = accumulated ?? EMPTY_BUILD
  reader.spend(1)
  if (REMOTE.test(entry)) {
    const remote = unresolvedBuild({ reason: 'remote', name: unversioned(entry), file, revision: digest(entry) })
    return concatBuilds([input, remote])
  }
  const path = joinPath(directory, entry)
  if (path !== undefined && reader.isFile(path)) {
    if (accumulated !== undefined) reader.doubt(file, [`the component \`${path}\` is not a directory`])
    return concatBuilds([input, reader.manifest(path, 'kustomize')])
  }
  const nested = path === undefined ? undefined : kustomizationIn(reader, path)
  if (nested !== undefined) return kustomize(reader, nested, chain, accumulated)
  // Flux and Argo CD can be told to ignore those of their own components that are missing.
  if (chain.length > 0) rejectMissing(reader, at, entry)
  return concatBuilds([input, unresolvedBuild({ reason: 'missing', name: path ?? entry, file, mayHoldData: false })])
}

/** A URL without credentials, query and version, so that an upgrade of a remote base is not taken for its removal. */
function unversioned(url: string): string {
  return url
    .replace(/\/\/[^/]*@/, '//')
    .replace(/\?.*/s, '')
    .replace(/\bv?\d{1,9}(?:\.\d{1,9}){1,2}(?:-(?:rc|alpha|beta)[.\d]{0,9})?(?![.]?\d)|\b[0-9a-f]{40}\b/g, '*')
}

function generated(reader: ManifestReader, { fields, file, directory }: Kustomization): Build {
  const revision = (entry: string): string => reader.revision(joinPath(directory, entry.replace(/^[^=]*=/, '')) ?? '')
  const generate = (kind: string, field: string): readonly Resource[] =>
    listAt(fields, field).map((entry) => {
      const inputs = [...textsAt(entry, 'files'), ...textsAt(entry, 'envs'), textAt(entry, 'env')].map(revision)
      const metadata = { name: textAt(entry, 'name'), namespace: textAt(entry, 'namespace') }
      const body = { apiVersion: 'v1', kind, metadata, data: digest([entry, inputs]) }
      return { ...resource(body, file, 1), generator: { entry, directory } }
    })
  const resources = [...generate('ConfigMap', 'configMapGenerator'), ...generate('Secret', 'secretGenerator')]
  const charts = listAt(fields, 'helmCharts').map((entry) =>
    kustomizeChart(reader, { fields, file, directory }, entry, lineOf(reader, file, 'helmCharts')),
  )
  const plugins = textsAt(fields, 'generators').map((entry) => {
    const path = joinPath(directory, entry) ?? ''
    // An inline generator may hold secrets, so only its digest is shown.
    const name = entry.includes('\n') ? `inline ${digest(entry).slice(0, 8)}` : path
    const mayHoldData = !/\bkind: {1,9}ksops\b/.test(reader.text(path) ?? entry)
    return unresolvedBuild({ reason: 'plugin', name, file, revision: revision(entry), mayHoldData })
  })
  return concatBuilds([{ resources, unresolved: [] }, ...charts, ...plugins])
}

/** Applies a kustomization's components and transformers, in kustomize's order. */
export function transform(
  reader: ManifestReader,
  kustomization: Kustomization,
  input: Build,
  chain: readonly string[] = [],
): Build {
  const { fields } = kustomization
  let build = input
  for (const entry of textsAt(fields, 'components')) build = include(reader, kustomization, entry, chain, build)
  const merges = textsAt(fields, 'patchesStrategicMerge').map((entry) =>
    entry.includes('\n') ? { patch: entry } : { path: entry },
  )
  build = patch(reader, kustomization, build, [...merges, ...listAt(fields, 'patches')])
  reader.spend(build.resources.length + build.unresolved.length)
  build = rename(build, textAt(fields, 'namespace'), textAt(fields, 'namePrefix'), textAt(fields, 'nameSuffix'))
  if (textAt(fields, 'namespace') !== '') reader.doubt(kustomization.file, collisionDoubts(build))
  reader.spend(listAt(fields, 'replicas').length * build.resources.length)
  reader.doubt(kustomization.file, referenceDoubts(fields, build))
  build = decorate(reader, build, fields)
  build = patch(reader, kustomization, build, listAt(fields, 'patchesJson6902'))
  return markTransformers(reader, kustomization, transformCharts(build, fields))
}

function patch(reader: ManifestReader, at: Kustomization, input: Build, entries: readonly unknown[]): Build {
  let build = input
  for (const entry of entries) {
    const inline = textAt(entry, 'patch')
    const path = inline === '' ? (joinPath(at.directory, textAt(entry, 'path')) ?? '') : at.file
    const text = inline === '' ? reader.text(path) : inline
    const parsed = text === undefined ? undefined : reader.parse(text)
    if (parsed === undefined || parsed.invalidLine !== undefined) {
      const reason = reader.isFile(path) ? (parsed === undefined || parsed.oversized ? 'unread' : 'invalid') : 'missing'
      const unknown = { name: path, file: at.file, revision: reader.revision(path), mayHoldData: reason === 'unread' }
      if (reason === 'missing') rejectMissing(reader, at, textAt(entry, 'path'))
      else if (parsed !== undefined && inline === '') reader.rejectMalformed(path, parsed)
      // A patch that was not read may rename or delete anything.
      const mark = (one: Resource): Resource => ({
        ...one,
        isApproximate: true,
        transformers: [...one.transformers, unknown.revision],
      })
      const resources = reason === 'unread' ? build.resources.map(mark) : build.resources
      build = concatBuilds([{ ...build, resources }, unresolvedBuild({ reason, ...unknown })])
    }
    for (const document of parsed?.documents ?? []) {
      // Kustomize converts a JSON patch with Kubernetes' YAML library.
      const value = Array.isArray(document.value) ? asYaml11(document) : document.value
      reader.spend((build.resources.length + build.unresolved.length) * (Array.isArray(value) ? value.length : 1))
      checkPatch(reader, at, build, value, entry)
      reader.doubt(at.file, patchDoubts(build, value, valueAt(entry, 'target')))
      if (document.duplicateKeyLine !== undefined) reader.doubt(at.file, ['a patch has the same key twice'])
      build = applyPatch(build, value, entry)
    }
  }
  return build
}

/** Kustomize adds no prefix or suffix to these. */
const FIXED_NAMES = new Set(['Namespace', 'CustomResourceDefinition', 'APIService'])

function rename(build: Build, namespace: string, prefix: string, suffix: string): Build {
  if (namespace + prefix + suffix === '') return build
  const resources = build.resources.map((one) => {
    const [kind, name] = [textAt(one.body, 'kind'), textAt(one.body, 'metadata', 'name')]
    const metadata = {
      name: FIXED_NAMES.has(kind) ? name : `${prefix}${name}${suffix}`,
      ...(namespace !== '' && groupKind(one.body) === 'Namespace' && { name: namespace }),
      ...(namespace !== '' && !isClusterScoped(one.body) && { namespace }),
    }
    return withBody(one, mergePatch(one.body, { metadata }))
  })
  return { resources, unresolved: withScope(build, `${namespace}/${prefix}*${suffix}`) }
}

const SCALED_KINDS = new Set(['Deployment', 'ReplicaSet', 'ReplicationController', 'StatefulSet'])

/** Adds labels and annotations, which may be no-prune marks, and sets images and replicas. */
function decorate(reader: ManifestReader, build: Build, fields: unknown): Build {
  const labels = labelSettings(fields)
  const annotations = valueAt(fields, 'commonAnnotations')
  const additions = isRecord(annotations) ? { annotations } : {}
  const [images, replicas] = [listAt(fields, 'images').map(imageOverride), listAt(fields, 'replicas')]
  if (Object.keys(additions).length + labels.length + images.length + replicas.length === 0) return build
  reader.spend(labels.length * build.resources.length)
  const resources = build.resources.map((one) => {
    const text = images.length === 0 ? '' : JSON.stringify(one.body)
    const names = new Set([textAt(one.body, 'metadata', 'name'), ...one.aliases.map(({ name }) => name)])
    const named = images.filter(({ name }) => [':', '@', '"'].some((end) => text.includes(`"image":"${name}${end}`)))
    const counts = replicas.filter((entry) => names.has(textAt(entry, 'name')))
    const count = SCALED_KINDS.has(textAt(one.body, 'kind')) ? valueAt(counts.at(-1), 'count') : undefined
    const body = labels.reduce(withLabels, withImages(one.body, named.length === 0 ? [] : images))
    // A kustomization's `configurations` may extend both settings to custom resources.
    const unapplied = groupOf(one.body).includes('.') ? [...named, ...counts] : []
    return {
      ...one,
      body: mergePatch(body, { metadata: additions, ...(count !== undefined && { spec: { replicas: count } }) }),
      patches: [...one.patches, ...unapplied.map((setting) => digest(setting))],
    }
  })
  return { ...build, resources }
}
