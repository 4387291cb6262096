import { exceededLimit, limitProblem } from '../../core/base/input-limits.ts'
import { Problem, type FileProblem } from '../../core/base/problem.ts'
import { boundedDocuments } from '../../core/base/yaml-documents.ts'
import { exposedValues, isExposed, type SecretValue } from '../secret-values.ts'
import type { CreationRule, OtherKey } from './creation-rules.ts'
import { hasSopsBlock } from './formats/detect.ts'
import { readPlain, readEncrypted, toBytes } from './formats/index.ts'
import { leaksIn } from './leak.ts'
import { nothingEncryptedMessage, pathsIfNothingEncrypted } from './selection-check.ts'
import type { Metadata } from './metadata.ts'
import type { WorkBudget } from './pattern.ts'
import { abbreviateRecipient } from './recipient.ts'
import type { FileOptions } from './encrypted-file.ts'
import { DEFAULT_SELECTION, selector, type Selection } from './selection.ts'
import { get, type Mapping, type Node } from './tree.ts'
import { containsSecret } from './unparsed-secret.ts'
import { places, type Place } from './walk.ts'

/** The expectations that an encrypted file is checked against. */
export interface AuditOptions extends FileOptions {
  /** The path to use in suggested commands, if they run in a directory where `file` would not resolve. */
  readonly shown?: string | undefined
  /** The creation rule that applies to the file now. Without one, only the file's structure is checked. */
  readonly rule?: Pick<CreationRule, 'keyGroups' | 'selection' | 'otherKeys'> | undefined
  /**
   * Who must be able to decrypt the file, such as `the cluster home`. The file needs at least one recipient of each
   * entry.
   */
  readonly required?: readonly { readonly recipients: readonly string[]; readonly who: string }[] | undefined
  /** The regular expression budget, shared by all files of one audit. */
  readonly effort?: WorkBudget | undefined
  /** Display names of people or machines, by recipient. */
  readonly names?: ReadonlyMap<string, string> | undefined
}

/** Selects the values of a Kubernetes Secret, the only part of a manifest that needs encryption. */
export const KUBERNETES_SELECTION: Selection = { rule: 'encrypted_regex', value: '^(data|stringData)$' }

/** Keys listed in one message. An unencrypted file could otherwise list all of them. */
const MAX_LISTED_KEYS = 5
/** Plaintext values that are reported individually. */
const MAX_LEAKS = 20

/**
 * Checks that a file is fully encrypted to the right recipients. Needs no identity and never quotes a value.
 * - `sops.not-sealed`: the file has no SOPS metadata, has plaintext values that its own rule or `rule` selects, or has
 * values of which its rule selects none.
 * - `sops.recipient-missing`, `sops.recipient-extra`: its recipients differ from those of `rule`.
 * - Any problem from parsing the file or its metadata.
 */
export function auditFile(content: string | Uint8Array, options: AuditOptions): readonly FileProblem[] {
  const { file, format, rule, shown = file } = options
  const bytes = toBytes(content)
  const refused = overLimit(bytes, options)
  if (refused !== undefined) return [refused]
  let parsed: { readonly documents: readonly Mapping[]; readonly metadata: Metadata }
  try {
    parsed = readEncrypted(bytes, format, { file })
  } catch (error) {
    if (!(error instanceof Problem)) throw error
    // An encrypted binary file is JSON, so any other content is plaintext.
    const isRaw = format === 'binary' && !hasSopsBlock(new TextDecoder().decode(bytes))
    if (error.code !== 'sops.not-sealed' && !isRaw) return [at(file, lineIn(error.where), error)]
    return [unencryptedFileProblem(bytes, options)]
  }
  const text = new TextDecoder().decode(bytes)
  // The author controls the file's own rule, and an encrypted_regex that matches nothing leaves everything in
  // plaintext. So check the creation rule too.
  const selections = [parsed.metadata.selection, ...(format !== 'binary' && rule?.selection ? [rule.selection] : [])]
  const leaks = new Map<string, { readonly path: readonly string[]; readonly selection: Selection | undefined }>()
  let missed: readonly (readonly string[])[] = []
  try {
    for (const selection of selections)
      for (const path of leaksIn(parsed.documents, selection, { file }, options.effort))
        if (!leaks.has(JSON.stringify(path))) leaks.set(JSON.stringify(path), { path, selection })
    const { selection } = parsed.metadata
    if (leaks.size === 0)
      missed = pathsIfNothingEncrypted(
        places(parsed.documents, selector(selection, { file }, options.effort), { file }).filter(
          ({ leaf, path, encrypted }) => encrypted || leaf.kind !== 'str' || isExposed({ path, value: leaf.value }),
        ),
        selection,
      )
  } catch (error) {
    // The rule is invalid or exceeds the work budget.
    if (!(error instanceof Problem)) throw error
    return [at(file, lineOf(new TextDecoder().decode(bytes), ['sops']), error)]
  }
  return [
    ...[...leaks.values()].slice(0, MAX_LEAKS).map(({ path, selection }): FileProblem => ({
      ...LEAK,
      what: `${path.join('.')} is not encrypted`,
      where: `${file}: ${path.join('.')}`,
      remedy:
        selection === parsed.metadata.selection
          ? `Restore the file from Git, or remove the key if it is new, then run: slipway secrets set ${shown} ${formatKeyPath(path)}. ${ROTATE_IF_PUSHED}`
          : `Re-encrypt the file with its rule from .sops.yaml: slipway secrets decrypt -i ${shown}, then slipway secrets encrypt -i ${shown}. ${ROTATE_IF_PUSHED}`,
      file,
      line: lineOf(text, path),
      column: 1,
    })),
    ...missed.slice(0, 1).map((path): FileProblem => ({
      ...LEAK,
      what: nothingEncryptedMessage(missed, parsed.metadata.selection),
      where: file,
      remedy: `Move the secret values under a key that the rule encrypts: slipway secrets edit ${shown}. ${ROTATE_IF_PUSHED}`,
      file,
      line: lineOf(text, path),
      column: 1,
    })),
    ...recipientProblems(parsed.metadata, text, options),
  ]
}

/**
 * Refuses YAML that would be too expensive to parse. The other formats have linear readers of our own. A file above the
 * size limit never comes from a pull request, and the CLI reads it within the limits of `limits.ts`.
 */
function overLimit(bytes: Uint8Array, { file, format }: AuditOptions): FileProblem | undefined {
  if (format !== 'yaml') return undefined
  const text = new TextDecoder().decode(bytes)
  const exceeded = exceededLimit(text)
  return exceeded === undefined || exceeded.limit === 'size' ? undefined : limitProblem(exceeded, text, file)
}

export const ROTATE_IF_PUSHED =
  'If the file was ever pushed, rotate the credential first: the old one stays in Git history.'

const LEAK = { code: 'sops.not-sealed', retry: 'never' } as const

/** Formats a key path as an argument for `slipway secrets set`. */
function formatKeyPath(path: readonly string[]): string {
  return path.every((key) => /^[\w-]+$/.test(key))
    ? path.join('.')
    : `'${path.map((key) => `[${JSON.stringify(key)}]`).join('')}'`
}

/**
 * Reports `sops.not-sealed` for a file without SOPS metadata that contains a Kubernetes Secret with values, at any
 * path. Files that SOPS cannot parse are checked too, except Helm templates.
 * @param options - Without `rule`, the remedy suggests renaming the file so that a creation rule matches.
 */
export function findPlaintextSecret(content: string | Uint8Array, options: AuditOptions): FileProblem | undefined {
  const { file, format, rule, shown = file } = options
  if (format !== 'yaml' && format !== 'json') return undefined
  const bytes = toBytes(content)
  const refused = overLimit(bytes, options)
  if (refused !== undefined) return refused
  const name = rule === undefined ? encryptedFileName(shown) : shown
  const howToEncrypt = `${name === shown ? 'encrypt it' : `rename it to ${name} and encrypt it`}: slipway secrets encrypt -i ${name}. ${ROTATE_IF_PUSHED}`
  let documents: readonly Mapping[]
  try {
    documents = readPlain(bytes, format, { file })
  } catch (error) {
    if (!(error instanceof Problem)) throw error
    const text = new TextDecoder().decode(bytes)
    const bounded = error.code === 'sops.too-large' ? boundedDocuments(text) : undefined
    if (bounded !== undefined && 'exceeded' in bounded && bounded.exceeded.limit === 'aliases')
      return limitProblem(bounded.exceeded, text, file)
    if (error.code === 'sops.already-sealed' || !containsSecret(text)) return undefined
    return {
      ...at(file, lineIn(error.where), error),
      code: LEAK.code,
      what: `the file looks like an unencrypted Secret and cannot be parsed: ${error.what}`,
      remedy: `Fix the syntax, then ${howToEncrypt}`,
    }
  }
  const paths = documents.flatMap(secretsOf).flatMap((secret) => {
    const values = valuesOf(places([secret], selector(KUBERNETES_SELECTION, { file }), { file }))
    const holdsSettings = get(get(get(secret, 'metadata'), 'labels'), 'argocd.argoproj.io/secret-type') !== undefined
    return exposedValues(values, holdsSettings).map(({ path }) => path)
  })
  if (paths.length === 0) return undefined
  return {
    ...notEncryptedProblem(bytes, file, paths),
    remedy: `${howToEncrypt.charAt(0).toUpperCase()}${howToEncrypt.slice(1)}`,
  }
}

/** The values that a rule selects, as text. */
export function valuesOf(found: readonly Place[]): readonly SecretValue[] {
  return found.flatMap(({ leaf, path, encrypted }) =>
    encrypted && leaf.kind !== 'comment' && leaf.kind !== 'null' ? [{ path, value: String(leaf.value) }] : [],
  )
}

/** The conventional name of an encrypted file: `db.yaml` → `db.sops.yaml`. */
export const encryptedFileName = (file: string): string => file.replace(/(?:\.sops)?(\.\w+)$/, '.sops$1')

/** The Secrets and SopsSecrets in a manifest, including the items of a List. */
function secretsOf(node: Node): readonly Mapping[] {
  if (node.kind !== 'mapping') return []
  const [kind, items] = [get(node, 'kind'), get(node, 'items')]
  if (kind?.kind === 'str' && (kind.value === 'Secret' || kind.value === 'SopsSecret')) return [node]
  return items?.kind === 'sequence' ? items.items.flatMap(secretsOf) : []
}

function unencryptedFileProblem(
  bytes: Uint8Array<ArrayBuffer>,
  { file, format, rule, effort, shown = file }: AuditOptions,
): FileProblem {
  const selection = rule === undefined ? KUBERNETES_SELECTION : (rule.selection ?? DEFAULT_SELECTION)
  return {
    ...notEncryptedProblem(bytes, file, secretKeys(bytes, { file, format }, selection, effort)),
    remedy: `Encrypt it: slipway secrets encrypt -i ${shown}. ${ROTATE_IF_PUSHED}`,
  }
}

function notEncryptedProblem(bytes: Uint8Array, file: string, paths: readonly (readonly string[])[]): FileProblem {
  const named = paths.slice(0, MAX_LISTED_KEYS).map((path) => path.join('.'))
  const more = paths.length > MAX_LISTED_KEYS ? ` and ${paths.length - MAX_LISTED_KEYS} more` : ''
  const first = paths[0]
  return {
    ...LEAK,
    what: `the file is not encrypted${named.length === 0 ? '' : `; plaintext values: ${named.join(', ')}${more}`}`,
    where: file,
    file,
    line: first === undefined ? 1 : lineOf(new TextDecoder().decode(bytes), first),
    column: 1,
  }
}

/** The paths of the values that would be encrypted. Empty if the file cannot be parsed. */
function secretKeys(
  bytes: Uint8Array<ArrayBuffer>,
  { file, format }: FileOptions,
  selection: Selection,
  effort: WorkBudget | undefined,
): readonly (readonly string[])[] {
  if (format === 'binary') return []
  return keysIn(() => places(readPlain(bytes, format, { file }), selector(selection, { file }, effort), { file }))
}

/** The paths of the values selected for encryption. Empty if `read` throws a Problem. */
function keysIn(read: () => readonly Place[]): readonly (readonly string[])[] {
  try {
    return read()
      .filter(({ leaf, encrypted }) => encrypted && leaf.kind !== 'comment')
      .map(({ path }) => path)
  } catch (error) {
    if (error instanceof Problem) return []
    throw error
  }
}

function recipientProblems(
  metadata: Metadata,
  text: string,
  { file, rule: given, required = [], names, shown = file }: AuditOptions,
): readonly FileProblem[] {
  // A rule without keys leaves the recipients to flags and environment variables.
  const rule = given !== undefined && given.keyGroups.flat().length + given.otherKeys.length > 0 ? given : undefined
  const has = new Set(metadata.keyGroups.flatMap((group) => group.age.map(({ recipient }) => recipient)))
  const should = new Set(rule?.keyGroups.flat() ?? has)
  const named = (recipient: string): string => {
    const name = names?.get(recipient) ?? required.find(({ recipients }) => recipients.includes(recipient))?.who
    return name === undefined ? abbreviateRecipient(recipient) : `${name} (${abbreviateRecipient(recipient)})`
  }
  const line = lineOf(text, ['sops'])
  const problem = (code: string, what: string, remedy: string): FileProblem => ({
    code,
    what,
    where: file,
    remedy,
    retry: 'never',
    file,
    line,
    column: 1,
  })
  const missing = [...should].filter((recipient) => !has.has(recipient))
  const lockedOut = required.filter(({ recipients }) => !recipients.some((one) => has.has(one) || should.has(one)))
  return [
    ...missing.map((recipient) =>
      problem(
        'sops.recipient-missing',
        `${named(recipient)} cannot decrypt the file: the recipient is in .sops.yaml but not in the file`,
        `Ask an existing recipient to run: slipway secrets updatekeys ${shown}`,
      ),
    ),
    ...lockedOut.map(({ recipients, who }) =>
      problem(
        'sops.recipient-missing',
        `${who} cannot decrypt the file: it is not encrypted to ${recipients.map(abbreviateRecipient).join(' or ')}`,
        `Add the recipient to the rule in .sops.yaml, then run: slipway secrets updatekeys ${shown}`,
      ),
    ),
    ...[...has]
      .filter((recipient) => !should.has(recipient))
      .map((recipient) =>
        problem(
          'sops.recipient-extra',
          `${named(recipient)} can decrypt the file but is not listed in .sops.yaml`,
          `Add the recipient to .sops.yaml, or remove it with slipway secrets updatekeys ${shown} and slipway secrets reencrypt -i ${shown}, then rotate the secrets it could read.`,
        ),
      ),
    ...(rule === undefined ? [] : unlistedKeys(metadata, rule.otherKeys)).map((key) =>
      problem(
        'sops.recipient-extra',
        `the key ${key} can decrypt the file but is not listed in .sops.yaml`,
        'Add the key to .sops.yaml, or re-encrypt the file to the recipients listed there and rotate the secrets that the key could read.',
      ),
    ),
  ]
}

/** The metadata fields that identify a non-age key, by key type. */
const IDENTIFYING_FIELDS: Readonly<Record<string, readonly string[]>> = {
  pgp: ['fp'],
  kms: ['arn'],
  gcp_kms: ['resource_id'],
  azure_kv: ['vault_url', 'name'],
  hc_vault: ['vault_address', 'engine_path', 'key_name'],
  hckms: ['key_id'],
}
/** Characters of a key identifier shown in messages. */
const MAX_KEY_ID_CHARACTERS = 80

/** The file's non-age keys that its creation rule does not list. */
function unlistedKeys({ keyGroups }: Metadata, named: readonly OtherKey[]): readonly string[] {
  return keyGroups.flatMap(({ other }) =>
    other.flatMap(({ key: kind, value }) => {
      const keys = value.kind === 'sequence' ? value.items : []
      return keys.flatMap((node) => {
        const item = node.kind === 'mapping' ? node : undefined
        const parts = (IDENTIFYING_FIELDS[kind] ?? []).flatMap((name) => {
          const part = get(item, name)
          return part?.kind === 'str' ? [part.value.replaceAll(/\s/g, '')] : []
        })
        const isNamed = named.some(
          (one) => one.kind === kind && parts.every((part) => one.text.toLowerCase().includes(part.toLowerCase())),
        )
        return isNamed && parts.length > 0 ? [] : [`${kind} ${parts.join(' ').slice(0, MAX_KEY_ID_CHARACTERS)}`.trim()]
      })
    }),
  )
}

function at(file: string, line: number, { code, what, where, remedy, retry }: Problem): FileProblem {
  return {
    code,
    what,
    ...(where === undefined ? {} : { where }),
    ...(remedy === undefined ? {} : { remedy }),
    retry,
    file,
    line,
    column: 1,
  }
}

/** The line number in `file:12:3`, or 1 if there is none. */
function lineIn(where: string | undefined): number {
  const match = /:(\d{1,9}):\d{1,9}(?::|$)/.exec(where ?? '')
  return match === null ? 1 : Number(match[1])
}

/**
 * Finds the line of a value by searching for each key of its path below the previous one. Stops at the last key found,
 * or line 1, when a key does not appear literally, as with aliases.
 */
function lineOf(text: string, path: readonly string[]): number {
  const lines = text.split('\n')
  let line = 0
  let indent = -1
  for (const key of path) {
    let found = -1
    for (let i = line; i < lines.length; i++) {
      const [column, name] = keyIn(lines[i] ?? '')
      if (name !== key || column <= indent) continue
      found = i
      indent = column
      break
    }
    if (found < 0) return line + 1
    line = found
  }
  return line + 1
}

/**
 * The key at the start of a line, and its column. Avoids regular expressions, because a crafted line could make them
 * slow.
 */
function keyIn(line: string): readonly [column: number, key: string] {
  let column = 0
  while (' -\t{'.includes(line[column] ?? '!')) column++
  const quote = line[column]
  if (quote === '"' || quote === "'") return [column, line.slice(column + 1, line.indexOf(quote, column + 1))]
  const ends = [line.indexOf(':', column), line.indexOf('=', column)].filter((end) => end >= 0)
  return [column, ends.length === 0 ? '' : line.slice(column, Math.min(...ends)).trimEnd()]
}
