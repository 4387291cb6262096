import { isCredentialName, isSecretText, withPlainNumbers } from '../../core/base/mask-text.ts'
import { type Fields, isRecord, textAt, valueAt } from '../../core/base/records.ts'
import { mentions } from '../../core/gitops/hidden-values.ts'
import type { Difference, Step } from './differences.ts'

/** Shorter values of a Secret, such as a port or `admin`, also occur by chance. */
const MIN_SECRET_LENGTH = 8

/** Searching for a shorter value, such as `http`, would hide most of a chart. It hides only the fields that equal it. */
export const isSearchable = (secret: string): boolean => secret.length >= 6

/** The fields of a Secret that hold none of its data. */
const PUBLIC_FIELDS = new Set(['apiVersion', 'kind', 'metadata', 'type', 'immutable'])
/** Secret data in any kind: SopsSecret, SealedSecret, or the values of a chart. */
const SECRET_FIELDS = new Set(['stringData', 'encryptedData'])

/** True if neither value may be shown. */
export function isSecret({ path, before, after }: Difference): boolean {
  const values = [before, after].filter((value) => value !== undefined)
  if (path.some(entersSecretData)) return true
  if (values.some((value) => typeof value === 'string' && isSecretText(value))) return true
  if (values.every(isHarmless)) return false
  const keys = path.filter(({ isItem }) => !isItem).map(({ key }) => key)
  const isInValues = keys.slice(0, 2).includes('values')
  if (isInValues && isInSecretSection(keys)) return true
  return namesOf(path).some((name) => isCredentialName(name) || name.startsWith('checksum/'))
}

const SECTION_WORD = /^(?:secret|credential)s?$/
/** With one of these, a section refers to Secrets, or configures a program that manages them. */
const REFERENCE_WORD =
  /^(?:existing|external|sealed|operator|store|provider|pull|from|(?:ref|name|mount|volume|label|annotation)s?)$/
/** These describe the Secret and not its content. */
const ABOUT_SECRET =
  /^(?:(?:secret)?[nN]ame|namespace|type|mountPath|defaultMode|labels|annotations|items|existing\w*|\w+Ref)$/

/** True for a value below a key such as `secrets` or `extraSecretEnv`, whatever the value itself is called. */
function isInSecretSection(keys: readonly string[]): boolean {
  const section = keys.slice(0, -1).findLastIndex((key) => {
    const words = key.split(/[^A-Za-z]+|(?<=[a-z])(?=[A-Z])/).map((word) => word.toLowerCase())
    return words.some((word) => SECTION_WORD.test(word)) && !words.some((word) => REFERENCE_WORD.test(word))
  })
  return section >= 0 && !keys.slice(section + 1).some((key) => ABOUT_SECRET.test(key))
}

/** Deeper than the values of any chart. */
const MAX_SECTIONS = 30

/** The lines of a YAML text that have a value in such a section, going by their indentation. */
export function secretLines(text: string): readonly string[] {
  if (!/secret|credential/i.test(text)) return []
  let parents: readonly { readonly indent: number; readonly key: string }[] = []
  return text.split('\n').filter((line) => {
    const [, lead = '', key, value = ''] = /^([ -]*)(?:["']?([\w./-]{1,100})["']?:(?:\s|$))?(.*)/s.exec(line) ?? []
    if (key === undefined && value.trim() === '') return false
    const above = parents.filter(({ indent }) => indent < lead.length).slice(-MAX_SECTIONS)
    const keys = [...above.map((parent) => parent.key), key ?? '']
    if (key !== undefined) parents = [...above, { indent: lead.length, key }]
    if (/^(?:true|false|[|>][+-]?|\{\}|)$/.test(value.trim())) return false
    // A value in flow style may hold the whole section.
    return isInSecretSection(keys) || (/^\s*[[{]/.test(value) && isInSecretSection([...keys, '']))
  })
}

function entersSecretData({ key, parents }: Step, at: number, path: readonly Step[]): boolean {
  if (SECRET_FIELDS.has(key) || (key === 'hiddenValues' && path[0]?.key !== 'spec')) return true
  if (key === 'patch' && parents.some((parent) => textAt(parent, 'target', 'kind').endsWith('Secret'))) return true
  if (key === 'data' && path.slice(0, at).some((step) => /^secret(?:s|Templates)?$/.test(step.key))) return true
  if (key === 'literals' && path[at - 2]?.key === 'secretGenerator') return true
  // A reference such as `valuesFrom` also has `kind: Secret`, but no `metadata`.
  const isSecretObject = (parent: unknown): boolean =>
    textAt(parent, 'kind') === 'Secret' && (key === 'data' || valueAt(parent, 'metadata') !== undefined)
  return !PUBLIC_FIELDS.has(key) && parents.some(isSecretObject)
}

/** A switch, an empty value, or a variable that was not substituted. */
const isHarmless = (value: unknown): boolean =>
  typeof value === 'boolean' || typeof value === 'object' || /^(?:\$\{\w+\})?$/.test(textAt(value))

/** What a value is called: its key, the `name` beside a `value`, or the flag before an argument. */
function namesOf(path: readonly Step[]): readonly string[] {
  const last = path.at(-1)
  if (last === undefined) return []
  if (last.isItem) {
    const flags = last.parents.map((list) => textAt(valueAt(list, Number(last.key) - 1)))
    return flags.filter((flag) => /^--?[\w.-]+$/.test(flag))
  }
  // Beside a `remoteRef`, as in an ExternalSecret, it names a key of the Secret.
  const isKeyName = last.parents.every((parent) => parent === undefined || isRecord(valueAt(parent, 'remoteRef')))
  if (last.key === 'secretKey' && isKeyName) return []
  if (last.key !== 'value') return [last.key]
  return [path.at(-2)?.key ?? '', ...last.parents.map((parent) => textAt(parent, 'name'))]
}

/** The data of the Secrets among some objects, as written and decoded. */
function secretData(objects: readonly Fields[]): readonly string[] {
  const valuesOf = (data: unknown): readonly string[] =>
    isRecord(data) ? Object.values(data).map((one) => textAt(one)) : []
  const values = objects
    .filter((object) => object['kind'] === 'Secret')
    .flatMap(({ data, stringData }) => [
      ...valuesOf(stringData),
      ...valuesOf(data).flatMap((one) => [one, decoded(one)]),
    ])
  return [...new Set(values.flatMap((one) => [one.trim(), withPlainNumbers(one.trim())]))]
}

/** A user or a database is often named after the app, and names are shown anyway. */
const objectNames = (objects: readonly Fields[]): string =>
  objects.map((object) => textAt(object, 'metadata', 'name')).join(' ')

/** The values of those Secrets that are worth searching for. A chart may repeat them in other objects. */
export function secretValues(objects: readonly Fields[]): readonly string[] {
  const names = objectNames(objects)
  return secretData(objects).filter(
    (one) => one.length >= MIN_SECRET_LENGTH && !one.startsWith('ENC[') && !isHarmless(one) && !names.includes(one),
  )
}

/** Tells whether a line of a release's values, or a part of it, is in one of the Secrets that its chart renders. */
export function writtenToSecrets(objects: readonly Fields[]): (line: string) => boolean {
  const [data, whole] = [secretData(objects).flatMap(spellingsOf), secretValues(objects)]
  const names = objectNames(objects).split(/[ -]/)
  return (line) =>
    !isHarmless(line) &&
    !names.includes(line) &&
    (data.some((text) => mentions(text, line)) || containsSecret(line, whole))
}

/** True if a text holds one of the values, however a template has written it. */
export function containsSecret(text: string, secrets: readonly string[]): boolean {
  if (secrets.length === 0) return false
  const spellings = spellingsOf(text)
  return secrets.some((secret) =>
    isSearchable(secret) ? spellings.some((one) => one.includes(secret)) : secret !== '' && text === secret,
  )
}

/** A text, and what it was before `b64enc`, `urlquery`, `toJson` or the printing of a number. */
function spellingsOf(text: string): readonly string[] {
  const spellings = [
    text,
    (text.match(/[A-Za-z0-9+/]{8,}={0,2}/g) ?? []).map(decoded).join('\n'),
    text.replaceAll('+', ' ').replace(/(?:%[0-9A-F]{2})+/g, (run) => utf8(run.slice(1).split('%').map(hexadecimal))),
    text.replace(/\\(?:u([0-9a-f]{4})|(["\\]))/g, (_, code: string | undefined, character: string) =>
      code === undefined ? character : String.fromCodePoint(hexadecimal(code)),
    ),
  ]
  return [...new Set(spellings.flatMap((one) => [one, withPlainNumbers(one)]))]
}

const hexadecimal = (digits: string): number => Number.parseInt(digits, 16)
const utf8 = (bytes: readonly number[]): string => new TextDecoder().decode(Uint8Array.from(bytes))

const decoded = (text: string): string =>
  /^[A-Za-z0-9+/]*={0,2}$/.test(text) && text.length % 4 === 0
    ? utf8(Array.from(atob(text), (byte) => byte.charCodeAt(0)))
    : ''
