import { isRecord, listAt, textAt, textsAt, valueAt } from '../../core/base/records.ts'
import { groupKind } from '../../core/gitops/documents.ts'
import type { Generator, Resource } from './model.ts'
import { baseName, joinPath } from '../../core/base/paths.ts'
import type { ManifestReader } from './reader.ts'
import { isExempt, substituteText, type Variables } from './variables.ts'

export interface ConfigReference {
  readonly kind: string
  readonly namespace: string
  readonly name: string
}

/** The data of a ConfigMap or Secret. A function reads its value, and returns `undefined` if it cannot. */
type Entries = ReadonlyMap<string, () => string | undefined>

const keyOf = ({ kind, namespace, name }: ConfigReference): string => `${kind}/${namespace}/${name}`

/** The ConfigMaps and Secrets found so far. A generator's files are read only when something refers to them. */
export class ConfigData {
  readonly #reader: ManifestReader
  /** Several generators may merge into one object. */
  readonly #byName = new Map<string, Map<Resource, Variables | undefined>>()
  /** Kustomize rewrites references when it adds a prefix or suffix, which the review does not. */
  readonly #byAlias = new Map<string, string>()

  constructor(reader: ManifestReader) {
    this.#reader = reader
  }

  add(resource: Resource, at: Omit<ConfigReference, 'kind'>, variables?: Variables): void {
    const kind = groupKind(resource.body)
    if (kind !== 'ConfigMap' && kind !== 'Secret') return
    const key = keyOf({ kind, namespace: at.namespace, name: at.name })
    this.#byName.set(key, (this.#byName.get(key) ?? new Map<Resource, undefined>()).set(resource, variables))
    for (const { name } of resource.aliases) this.#byAlias.set(keyOf({ kind, namespace: at.namespace, name }), key)
  }

  #find(reference: ConfigReference): readonly (readonly [Resource, Variables | undefined])[] {
    const key = keyOf(reference)
    return [...(this.#byName.get(key) ?? this.#byName.get(this.#byAlias.get(key) ?? '') ?? [])]
  }

  /** A value that changes with the data. Empty if the object is not in Git. */
  content(reference: ConfigReference): readonly unknown[] {
    return this.#find(reference).map(([{ body }]) => [body['data'], body['stringData']])
  }

  /** True if a transformer or replacement that is not evaluated may change the data. */
  isApproximate(reference: ConfigReference): boolean {
    return this.#find(reference).some(([{ isApproximate }]) => isApproximate === true)
  }

  /** Where a line of an entry is written, or else where its object starts. */
  placeOf(reference: ConfigReference, key: string, line: number): Pick<Resource, 'file' | 'line'> | undefined {
    const places = this.#find(reference).flatMap(([resource]) => {
      const { generator, file: own, line: start } = resource
      if (written(resource).has(key)) return { file: own, line: start }
      const source = textsAt(generator?.entry, 'files').find((one) => baseName(one.replace(/=.*/s, '')) === key)
      const file = source && generator && joinPath(generator.directory, source.replace(/^[^=]*=/, ''))
      return file ? { file, line } : []
    })
    return places.at(-1)
  }

  entries(reference: ConfigReference): Entries {
    const entries = new Map<string, () => string | undefined>()
    for (const [resource, variables] of this.#find(reference)) {
      if (textAt(resource.generator?.entry, 'behavior') === 'replace') entries.clear()
      const expand = (text: string | undefined): string | undefined =>
        text === undefined || variables === undefined || isExempt(resource.body)
          ? text
          : substituteText(text, variables)
      for (const [key, read] of [...this.#generated(resource), ...written(resource)])
        entries.set(key, () => expand(read()))
    }
    this.#reader.spend(entries.size / 10)
    return entries
  }

  #generated({ generator }: Resource): Entries {
    if (generator === undefined) return new Map()
    return generatedEntries(generator, (file) => this.#reader.text(joinPath(generator.directory, file) ?? ''))
  }

  /** The variables of a Flux Kustomization. Those from a Secret stay unknown, because names are shown in comments. */
  variables(postBuild: unknown, namespace: string): Variables | undefined {
    const values = new Map<string, string | undefined>()
    let complete = true
    for (const source of variableSources(postBuild, namespace)) {
      complete &&= this.content(source).length > 0
      for (const [key, read] of this.entries(source)) {
        const value = source.kind === 'Secret' ? undefined : read()
        values.set(key, value?.startsWith('ENC[') === true ? undefined : value?.replaceAll('\n', ''))
      }
    }
    const inline = valueAt(postBuild, 'substitute')
    for (const key of isRecord(inline) ? Object.keys(inline) : [])
      values.set(key, textAt(inline, key).replaceAll('\n', ''))
    // Without any variable, Flux does not even apply defaults.
    if (values.size === 0 && complete) return undefined
    const isApproximate = variableSources(postBuild, namespace).some((source) => this.isApproximate(source))
    return { values, complete, isApproximate, parse: (text) => this.#reader.parse(text) }
  }
}

/** The data of a `configMapGenerator` or `secretGenerator`. `read` takes a file as the entry names it. */
export function generatedEntries({ entry }: Generator, read: (file: string) => string | undefined): Entries {
  const lines = [...textsAt(entry, 'envs'), textAt(entry, 'env')].flatMap((file) => read(file)?.split(/\r?\n/) ?? [])
  const literals = textsAt(entry, 'literals').map((line) => line.replace(/^([^=]*=)(["'])(.*)\2$/s, '$1$3'))
  const entries = new Map<string, () => string | undefined>()
  for (const line of [...lines, ...literals]) {
    const [, key, value] = /^([\w.-]+)=(.*)$/s.exec(line.trimStart()) ?? []
    if (key !== undefined) entries.set(key, () => value)
  }
  for (const source of textsAt(entry, 'files')) {
    const [key = '', file] = source.split('=')
    entries.set(file === undefined ? baseName(key) : key, () => read(file ?? key))
  }
  return entries
}

/** The paths of the files that a generator reads. */
export function generatorFiles({ entry, directory }: Generator): readonly string[] {
  const files = [...textsAt(entry, 'files'), ...textsAt(entry, 'envs'), textAt(entry, 'env')].filter(
    (one) => one !== '',
  )
  return files.flatMap((file) => joinPath(directory, file.replace(/^[^=]*=/, '')) ?? [])
}

export function variableSources(postBuild: unknown, namespace: string): readonly ConfigReference[] {
  return listAt(postBuild, 'substituteFrom').map((entry) => ({
    kind: textAt(entry, 'kind'),
    namespace,
    name: textAt(entry, 'name'),
  }))
}

function written({ body }: Resource): Entries {
  const entries = new Map<string, () => string | undefined>()
  for (const field of ['data', 'stringData']) {
    const data = body[field]
    const isEncoded = field === 'data' && body['kind'] === 'Secret'
    for (const key of isRecord(data) ? Object.keys(data) : [])
      entries.set(key, () => (isEncoded ? decoded(textAt(data, key)) : textAt(data, key)))
  }
  return entries
}

function decoded(base64: string): string | undefined {
  try {
    return atob(base64)
  } catch {
    return undefined
  }
}
