import { count } from '../../base/count.ts'
import { splitImage } from '../../base/image-reference.ts'
import { limitDiff } from '../../base/line-diff.ts'
import { listNames } from '../../base/name-list.ts'
import { byImportance, type FieldChange, type ObjectChange } from '../../model/previews/object-change.ts'
import { fenced, inlineCode, plainText, visible } from '../escape.ts'
import { folded } from '../fit.ts'

/** An object's change, with what only the review of a repository knows. */
export interface ShownChange extends Omit<ObjectChange, 'change'> {
  readonly change: ObjectChange['change'] | 'retained'
  readonly file?: string | undefined
  /** Replaces the word for its change, as in `removed from Git, but not pruned`. */
  readonly remark?: string | undefined
}

export interface ShownChanges {
  readonly objects: readonly ShownChange[]
  /** How many more objects differ. */
  readonly omitted: number
}

const MAX_PHRASES = 2
const MAX_ROWS = 15
const MAX_FIELDS_IN_ROW = 4
/** This many objects of a kind with the same change share a row, which names that many. */
const GROUP_SIZE = 3
/** In characters: a value or name in the table or the headline, and the collapsed differences. */
const MAX_SHORT_TEXT = 60
const MAX_DETAILS = 12_000

const nameOf = ({ namespace, name }: ShownChange): string => (namespace === '' ? name : `${namespace}/${name}`)
const oneLine = (text: string): string => visible(text).replaceAll('\n', '\\n')

function splitVersion(image: string): { readonly repository: string; readonly version: string } {
  const { name, tag, digest } = splitImage(image)
  return { repository: name, version: `${tag}${digest && `@${digest}`}` }
}

const shortDigest = (text: string): string => text.replace(/\bsha256:([0-9a-f]{7})[0-9a-f]{57}\b/, '$1')

/** Leaves out what two versions of an image share: the repository, and the digest if the tag differs. */
function briefValues({ topic, before, after }: FieldChange): readonly [string | undefined, string | undefined] {
  const values = [before, after]
  if (topic !== 'image' && topic !== 'version') return [before, after]
  let [old, now] = values.map((value) => value?.replace(/^"(.+)"$/, '$1'))
  if (old === undefined || now === undefined) return [old && shortDigest(old), now && shortDigest(now)]
  const [was, is] = [splitVersion(old), splitVersion(now)]
  const isDigest = was.repository === 'sha256'
  if (!isDigest && was.repository === is.repository && was.version !== '' && is.version !== '')
    [old, now] = [was.version, is.version]
  const [oldTag = '', newTag = ''] = [old, now].map((value) => value.replace(/@sha256:.*/, ''))
  if (oldTag !== newTag && oldTag !== '' && newTag !== '') return [shortDigest(oldTag), shortDigest(newTag)]
  return old === now ? [before, after] : [shortDigest(old), shortDigest(now)]
}

/** `1 object deleted, 2 changed` */
export function countChanges({ objects, omitted }: ShownChanges): string {
  const counts = (['deleted', 'retained', 'changed', 'added'] as const)
    .map((change) => [objects.filter((one) => one.change === change).length, change] as const)
    .filter(([n]) => n > 0)
    .map(([n, change], at) => `${at === 0 ? count(n, 'object') : n} ${change}`)
  return [...counts, ...(omitted > 0 ? [`${omitted} more not listed`] : [])].join(', ')
}

/**
 * Names a change for a headline: `immich 1.9.0 → 2.0.1`, the only object, or the counts. Empty if nothing changes.
 * @param quote - Escapes untrusted text. The default is for Markdown.
 */
export function changesHeadline(
  changes: ShownChanges,
  quote: (text: string, limit: number) => string = plainText,
): string {
  const text = (untrusted: string): string => quote(untrusted, MAX_SHORT_TEXT)
  const { objects, omitted } = changes
  const upgrades = objects.toSorted(byImportance).flatMap((object) => {
    const field = object.fields.find(
      ({ topic, before, after, masked }) => (topic === 'version' || topic === 'image') && before && after && !masked,
    )
    const [old = '', now = ''] = field === undefined ? [] : briefValues(field)
    return field === undefined ? [] : [{ name: object.name, versions: `${text(old)} → ${text(now)}` }]
  })
  const distinct = [...Map.groupBy(upgrades, ({ versions }) => versions)]
  const phrases = distinct.slice(0, MAX_PHRASES).map(([versions, group]) => {
    // `immich-server` and `immich-worker` are one app. Many apps move together when they share a chart.
    const others = new Set(group.map(({ name }) => name.split('-')[0])).size - 1
    return `${text(group[0]?.name ?? '')}${others > 0 ? ` and ${count(others, 'other app')}` : ''} ${versions}`
  })
  if (distinct.length > MAX_PHRASES)
    return `${phrases.join(', ')} and ${count(distinct.length - MAX_PHRASES, 'more update')}`
  if (phrases.length > 0) return phrases.join(', ')
  const [only] = objects
  if (only === undefined || objects.length + omitted > 1) return countChanges(changes)
  return `${text(only.kind)} ${text(only.name)} ${only.change}`
}

const MASKED = { secret: 'hidden', unstable: 'differs on every render' } as const

function fieldPhrase(field: FieldChange, { change }: ShownChange): string {
  const code = (text: string): string => inlineCode(text, MAX_SHORT_TEXT)
  // Other labels are paths, with keys from the user's files.
  const label = field.topic !== undefined && /^[A-Za-z ]+$/.test(field.label) ? field.label : code(field.label)
  const [before, after] = briefValues(field)
  if (field.diff !== undefined) return `${label} edited`
  if (field.masked !== undefined) {
    const verb = before === undefined ? 'added' : after === undefined ? 'removed' : 'changed'
    return `${label} ${verb} (${MASKED[field.masked]})`
  }
  if (change !== 'changed') return `${label} ${code(after ?? before ?? '')}`
  if (after === undefined) return `${label} removed`
  if (before === undefined) return `${label} set to ${code(after)}`
  // Long values that start alike would be cut to the same text.
  const shown = MAX_SHORT_TEXT - 1
  const looksSame = before.length > shown && before.slice(0, shown) === after.slice(0, shown)
  return looksSame ? `${label} edited` : `${label} ${code(before)} → ${code(after)}`
}

/** What the row of an added or deleted object shows. Nearly every claim has the same access mode. */
const identifiesObject = ({ topic, path }: FieldChange): boolean =>
  topic !== undefined && topic !== 'scale' && !path.includes('.accessModes[')

function changeCell(object: ShownChange): string {
  const { change, fields, omitted, remark } = object
  const notable = change === 'changed' ? fields : fields.filter(identifiesObject)
  const phrases = [...new Set(notable.map((field) => fieldPhrase(field, object)))]
  const more = change === 'changed' ? Math.max(0, phrases.length - MAX_FIELDS_IN_ROW) + omitted : 0
  const word = {
    deleted: '**deleted**',
    retained: 'retained',
    added: 'added',
    changed: phrases.length === 0 ? 'changed' : '',
  }[change]
  const parts = [
    remark === undefined ? word : plainText(remark),
    ...phrases.slice(0, MAX_FIELDS_IN_ROW),
    more > 0 ? count(more, 'more field') : '',
  ]
  return parts.filter((part) => part !== '').join('; ')
}

function row(group: readonly ShownChange[]): string {
  const [first] = group
  if (first === undefined) return ''
  const names = group.map((object) => inlineCode(nameOf(object), 2 * MAX_SHORT_TEXT))
  return `| ${plainText(first.kind, MAX_SHORT_TEXT)} ${listNames(names, GROUP_SIZE)} | ${changeCell(first)} |`
}

/** The most important changes. Equal ones share a row, so that they leave room for the others. Empty if nothing changes. */
export function changesTable({ objects, omitted }: ShownChanges): string {
  if (objects.length === 0) return ''
  const equal = Map.groupBy(objects.toSorted(byImportance), (object) => `${object.kind} ${changeCell(object)}`)
  const groups = [...equal.values()]
    .flatMap((group) => (group.length >= GROUP_SIZE ? [group] : group.map((object) => [object])))
    .slice(0, MAX_ROWS)
  const more = objects.length + omitted - groups.flat().length
  const rest = more > 0 ? [`| … | ${count(more, 'more object')} |`] : []
  return ['| Workload | Change |', '|---|---|', ...groups.map(row), ...rest].join('\n')
}

function fieldLines({ path, before, after, diff, masked }: FieldChange): readonly string[] {
  if (diff !== undefined) {
    const lines = visible(diff).split('\n')
    return [
      `  ${oneLine(path)}:`,
      ...lines.map((line) => (line.startsWith('@@') ? line : `${line.charAt(0)}   ${line.slice(1)}`)),
    ]
  }
  const line = (sign: string, value: string | undefined): readonly string[] =>
    value === undefined
      ? []
      : [`${sign} ${oneLine(path)}: ${masked === undefined ? oneLine(value) : `(${MASKED[masked]})`}`]
  return [...line('-', before), ...line('+', after)]
}

function objectLines({ fields, omitted }: ShownChange): readonly string[] {
  return [...fields.flatMap(fieldLines), ...(omitted > 0 ? [`@@ ${count(omitted, 'more field')} @@`] : [])]
}

/** Room for at least a few fields. */
const MIN_OBJECT_CHARACTERS = 600

/**
 * Every field as a diff, collapsed. Empty if nothing changes.
 * @param title - Trusted HTML, such as `Rendered differences`.
 * @param limit - In characters. The least important objects and fields are cut first.
 */
export function changesDetails(changes: ShownChanges, title: string, limit = MAX_DETAILS): string {
  const objects = changes.objects.toSorted(byImportance)
  if (objects.length === 0) return ''
  const blocks: string[] = []
  let [room, isCut] = [limit, false]
  for (const [at, object] of objects.entries()) {
    const { change, kind, file, remark } = object
    const where = file === undefined ? '' : ` in ${inlineCode(file)}`
    const heading = `${change} ${plainText(kind)} ${inlineCode(nameOf(object))}${where}${remark === undefined ? '' : `: ${plainText(remark)}`}`
    const lines = objectLines(object)
    // One large object must not crowd out the others.
    const share = Math.max(MIN_OBJECT_CHARACTERS, at === objects.length - 1 ? room - MIN_OBJECT_CHARACTERS : room / 3)
    const diff = limitDiff(lines, share)
    const block = lines.length === 0 ? heading : `${heading}\n\n${fenced(diff, 'diff')}`
    if (block.length > room) break
    room -= block.length + 2
    isCut ||= diff !== lines.join('\n')
    blocks.push(block)
  }
  const more = objects.length + changes.omitted - blocks.length
  const left = more > 0 ? `, without ${count(more, 'more object')}` : ''
  if (isCut || more > 0) blocks.push(`*Cut to fit ${limit} characters${left}. Run \`slipway diff\` to see more.*`)
  return folded(`${title}: ${countChanges(changes)}`, blocks.join('\n\n'))
}

const SIGNS = { deleted: '-', retained: '·', changed: '~', added: '+' } as const

/** Each object with its fields below it, indented. Every line ends in a newline. */
export function terminalChanges({ objects, omitted }: ShownChanges): string {
  const lines = objects.toSorted(byImportance).flatMap((object) => {
    const notes = [object.file, object.remark].filter((note) => note !== undefined).join(': ')
    const heading = `${SIGNS[object.change]} ${object.kind} ${nameOf(object)}${notes === '' ? '' : ` (${notes})`}`
    return [`  ${oneLine(heading)}`, ...objectLines(object).map((line) => `      ${line}`.trimEnd())]
  })
  if (omitted > 0) lines.push(`  … and ${count(omitted, 'more object')}`)
  return lines.map((line) => `${line}\n`).join('')
}
