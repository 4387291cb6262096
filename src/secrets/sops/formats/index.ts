import { readDotenv, writeDotenv } from './dotenv.ts'
import { flatText } from './flat-text.ts'
import { flatten, unflatten } from './flatten.ts'
import { readIni, writeIni } from './ini.ts'
import { readJson, writeJson } from './json.ts'
import { checkSize, MAX_DEPTH } from '../limits.ts'
import { readMetadata, writeMetadata, type Metadata } from '../metadata.ts'
import { sopsError, type Where } from '../error.ts'
import { entry, get, mapping, str, textOrBytes, type Entry, type Mapping } from '../tree.ts'
import { readYaml } from './yaml-read.ts'
import { writeYaml, YAML_INDENT } from './yaml-write.ts'

export type SopsFormat = 'yaml' | 'json' | 'dotenv' | 'ini' | 'binary'

/** Detects the format from the file extension as SOPS does: case-sensitively, with `binary` as the fallback. */
export function formatOf(path: string): SopsFormat {
  if (/\.ya?ml$/.test(path)) return 'yaml'
  if (path.endsWith('.json')) return 'json'
  if (path.endsWith('.env')) return 'dotenv'
  return path.endsWith('.ini') ? 'ini' : 'binary'
}

/** Spaces per indentation level. JSON defaults to one tab. */
export interface Layout {
  readonly indent?: number | undefined
}

const METADATA_KEY = 'sops'
const METADATA_PREFIX = 'sops_'
/** The key that holds a binary file's content in its JSON envelope. */
const BINARY_KEY = 'data'

/** File content as bytes. Strings are encoded as UTF-8. */
export function toBytes(content: string | Uint8Array): Uint8Array<ArrayBuffer> {
  return typeof content === 'string' ? new TextEncoder().encode(content) : new Uint8Array(content)
}

/**
 * Parses a plaintext file for encryption.
 * @throws Problem `sops.already-sealed` if it has SOPS metadata, `sops.empty` if it has no documents.
 */
export function readPlain(bytes: Uint8Array<ArrayBuffer>, format: SopsFormat, where: Where): readonly Mapping[] {
  checkSize(bytes.length, where)
  if (format === 'binary') return [mapping([entry(BINARY_KEY, textOrBytes(bytes))])]
  const documents = read(bytes, format, where)
  if (documents.length === 0) throw sopsError('empty', 'there is nothing to encrypt in the file', where)
  if (documents.some((document) => document.entries.some((item) => item.kind === 'entry' && isMetadata(item, format))))
    throw sopsError(
      'already-sealed',
      'the file has SOPS metadata: it is already encrypted, or uses a key that SOPS reserves',
      where,
      'Use slipway secrets edit to change an encrypted file.',
    )
  return documents
}

/** @throws Problem `sops.not-sealed` when it has no metadata. */
export function readEncrypted(
  bytes: Uint8Array<ArrayBuffer>,
  format: SopsFormat,
  where: Where,
): { documents: Mapping[]; metadata: Metadata } {
  checkSize(bytes.length, where)
  const all = read(bytes, format, where)
  const found = (all[0]?.entries ?? []).filter(
    (item): item is Entry => item.kind === 'entry' && isMetadata(item, format),
  )
  const first = found[0]
  if (first === undefined)
    throw sopsError(
      'not-sealed',
      'the file is not encrypted: it has no SOPS metadata',
      where,
      'Encrypt it. If it was published in plaintext, rotate the secrets in it.',
    )
  const bad = (what: string): Error => sopsError('bad-metadata', what, where, 'Restore the file from Git.')
  let tree: Mapping
  if (format === 'dotenv')
    tree = unflatten(
      found.map((item) => entry(item.key.slice(METADATA_PREFIX.length), item.value)),
      where,
    )
  else {
    if (found.length > 1) throw bad('the file has more than one sops block')
    if (first.value.kind !== 'mapping') throw bad('the sops block is not a mapping')
    tree = first.value
    if (format === 'ini') {
      const entries = tree.entries.filter((item): item is Entry => item.kind === 'entry')
      tree = unflatten(
        entries.map(({ key, value }) =>
          entry(key, value.kind === 'str' ? str(value.value.replaceAll('\\n', '\n')) : value),
        ),
        where,
      )
    }
  }
  const documents = all.map((document) =>
    mapping(document.entries.filter((item) => item.kind === 'comment' || !isMetadata(item, format))),
  )
  const metadata = readMetadata(tree, where)
  if (format !== 'binary') return { documents, metadata }
  if (get(documents[0], BINARY_KEY) === undefined) throw bad('the file has no "data" key')
  return { documents, metadata: { ...metadata, selection: undefined } }
}

export function writePlain(
  documents: readonly Mapping[],
  format: SopsFormat,
  layout: Layout,
  where: Where,
): Uint8Array<ArrayBuffer> {
  if (format !== 'binary') return write(documents, format, layout, where)
  const data = get(documents[0], BINARY_KEY)
  if (data?.kind === 'bytes') return data.value
  if (data?.kind === 'str') return toBytes(data.value)
  throw sopsError(
    'not-supported',
    'the file cannot be written as binary: it has no "data" string',
    where,
    'Choose another output format.',
  )
}

export function writeEncrypted(
  documents: readonly Mapping[],
  metadata: Metadata,
  format: SopsFormat,
  layout: Layout,
  where: Where,
): Uint8Array<ArrayBuffer> {
  const tree = writeMetadata(metadata)
  const added = ((): Entry[] => {
    if (format === 'dotenv') return flatten(tree).map(({ key, value }) => entry(METADATA_PREFIX + key, value))
    if (format !== 'ini') return [entry(METADATA_KEY, tree)]
    const flat = flatten(tree).map(({ key, value }) =>
      entry(key, value.kind === 'str' ? str(value.value.replaceAll('\n', '\\n')) : value),
    )
    return [entry(METADATA_KEY, mapping(flat))]
  })()
  for (const document of documents)
    for (const item of document.entries)
      if (item.kind === 'entry' && isMetadata(item, format))
        throw sopsError(
          'reserved-key',
          'this key is reserved for SOPS metadata',
          { ...where, path: [item.key] },
          'Rename the key.',
        )
  return write(
    documents.map((document) => mapping([...document.entries, ...added])),
    format,
    layout,
    where,
  )
}

function isMetadata({ key }: Entry, format: SopsFormat): boolean {
  return format === 'dotenv' ? key.startsWith(METADATA_PREFIX) : key === METADATA_KEY
}

function read(bytes: Uint8Array<ArrayBuffer>, format: SopsFormat, where: Where): readonly Mapping[] {
  if (format === 'dotenv') return [readDotenv(bytes, where)]
  if (format === 'yaml') return readYaml(toText(bytes, where), where)
  const text = toText(bytes, where)
  return [format === 'ini' ? readIni(text, where) : readJson(text, where)]
}

function toText(bytes: Uint8Array<ArrayBuffer>, where: Where): string {
  const text = textOrBytes(bytes)
  if (text.kind === 'str') return text.value
  throw sopsError('bad-encoding', 'the file is not valid UTF-8', where, 'Convert it, or encrypt it as binary.')
}

function write(
  documents: readonly Mapping[],
  format: SopsFormat,
  { indent }: Layout,
  where: Where,
): Uint8Array<ArrayBuffer> {
  const [first] = documents
  if (first === undefined) return new Uint8Array()
  switch (format) {
    case 'yaml':
      return toBytes(writeYaml(documents, indent ?? YAML_INDENT))
    case 'dotenv':
      return writeDotenv(first, where)
    case 'ini': {
      const text = writeIni(first, where)
      checkIni(text, first, where)
      return toBytes(text)
    }
    case 'json':
    case 'binary': {
      if (indent !== undefined && (indent < 0 || indent > MAX_DEPTH))
        throw sopsError('bad-indent', `invalid indentation: ${indent} spaces`, where)
      return toBytes(writeJson(first, indent === undefined ? '\t' : ' '.repeat(indent)))
    }
    default:
      return format satisfies never
  }
}

/**
 * Rejects content that ini.v1 writes but cannot read back, such as a key that starts with `;` or a value with both
 * kinds of quotes. It would otherwise be lost.
 */
function checkIni(text: string, document: Mapping, where: Where): void {
  const lost = (path: readonly string[]): Error =>
    sopsError('ini', 'the ini format cannot represent this key or value', { ...where, path }, 'Use YAML or JSON.')
  const sections = (from: Mapping): Entry[] => from.entries.filter((item): item is Entry => item.kind === 'entry')
  const isFilled = (section: Entry): boolean =>
    section.key !== 'DEFAULT' || (section.value.kind === 'mapping' && sections(section.value).length > 0)
  const [written, read] = [sections(document).filter(isFilled), sections(readIni(text, where)).filter(isFilled)]
  for (const [i, section] of written.entries()) {
    const back = read[i]
    if (section.value.kind !== 'mapping' || back?.value.kind !== 'mapping' || back.key !== section.key)
      throw lost([section.key])
    const keys = sections(back.value)
    for (const [k, { key, value }] of sections(section.value).entries()) {
      const same = keys[k]
      if (value.kind === 'mapping' || value.kind === 'sequence' || value.kind === 'comment')
        throw lost([section.key, key])
      if (same?.key !== key || same.value.kind !== 'str' || same.value.value !== flatText(value))
        throw lost([section.key, key])
    }
    if (keys.length !== sections(section.value).length) throw lost([section.key])
  }
  if (read.length !== written.length) throw lost([])
}
