import * as z from 'zod'
import type { FileProblem } from '../base/problem.ts'
import { didYouMean } from '../base/edit-distance.ts'
import { valueAt } from '../base/records.ts'
import { fieldOf } from './normalize/words.ts'
import type { Path, SourceText } from './source-text.ts'
import { removedOption } from './document/removed.ts'
import { SUPPORTED_SYSTEMS, unsupportedFamily } from './unsupported-os.ts'

/** The maximum length of a value quoted in a message, in characters. */
const MAX_QUOTE = 60

type Issue = z.core.$ZodIssue

/** A zod issue with its absolute path. A union's issues are narrowed to the closest alternative. */
export interface FlatIssue {
  readonly issue: Issue
  readonly path: Path
}

/**
 * The `error` map for `safeParse`. It stores the known field names in the message of an unknown-field issue, because
 * the finished issue does not include them. Deprecated fields are omitted, so that they are never suggested. A type
 * error gets an empty message unless its schema defines one.
 */
export function errorMap(issue: z.core.$ZodRawIssue): string | undefined {
  if (issue.code === 'invalid_type') return ''
  if (issue.code === 'invalid_format')
    return issue.pattern === undefined ? `must be a valid ${issue.format}` : `must match ${issue.pattern}`
  if (issue.code !== 'unrecognized_keys') return undefined
  const definition = issue.inst?._zod.def as { shape?: z.core.$ZodShape } | undefined
  return Object.entries(definition?.shape ?? {})
    .filter(([, field]) => z.globalRegistry.get(field)?.deprecated !== true)
    .map(([name]) => name)
    .join(' ')
}

/** Validates a file against a schema. Returns the data, or all problems in line order. */
export function readBySchema<S extends z.ZodType>(
  schema: S,
  source: SourceText,
): { readonly data: z.output<S> } | { readonly problems: readonly FileProblem[] } {
  const result = schema.safeParse(source.value, { error: errorMap })
  if (result.success && source.problems.length === 0) return { data: result.data }
  const problems = documentProblems(flatten(result.error?.issues ?? []), source)
  return { problems: problems.toSorted((a, b) => a.line - b.line || a.column - b.column) }
}

/** The file's YAML problems, and its schema problems at all other positions. */
export function documentProblems(issues: readonly FlatIssue[], source: SourceText): readonly FileProblem[] {
  const reported = new Set(source.problems.map(({ where }) => where))
  const found = issues.flatMap((issue) => schemaProblems(issue, source))
  return [...source.problems, ...found.filter(({ where }) => !reported.has(where))]
}

/** @returns Every issue, those inside unions and record keys included, with absolute paths. */
export function flatten(issues: readonly Issue[], base: Path = []): readonly FlatIssue[] {
  // Ignore length errors for a value of the wrong type, such as a string in place of a list.
  const mistyped = new Set(issues.flatMap(({ code, path }) => (code === 'invalid_type' ? JSON.stringify(path) : [])))
  return issues.flatMap((issue): readonly FlatIssue[] => {
    if ((issue.code === 'too_big' || issue.code === 'too_small') && mistyped.has(JSON.stringify(issue.path))) return []
    const path = [...base, ...issue.path.filter((part) => typeof part !== 'symbol')]
    if (issue.code === 'invalid_union' && issue.errors.length > 0) {
      const [best] = issue.errors
        .map((errors) => ({ errors, weight: errors.reduce((sum, error) => sum + weightOf(error), 0) }))
        .sort((a, b) => a.weight - b.weight)
      // Each literal alternative reports only its own values, so merge them.
      const values = issue.errors.flat().flatMap((error) => (isValueOfUnion(error) ? error.values : []))
      if (best !== undefined)
        return flatten(
          best.errors.map((error) => (isValueOfUnion(error) ? { ...error, values } : error)),
          path,
        )
    }
    return [{ issue, path }]
  })
}

function isValueOfUnion(error: Issue): error is z.core.$ZodIssueInvalidValue {
  return error.code === 'invalid_value' && error.path.length === 0
}

/**
 * Scores how badly a union alternative matches. A wrong type is worst, then a wrong value. Both outweigh any number of
 * errors inside an alternative of the right type.
 */
function weightOf(issue: Issue): number {
  if (issue.code === 'unrecognized_keys') return issue.keys.length
  if (issue.path.length === 0) return issue.code === 'invalid_type' ? 1_000_000 : 1000
  return 1
}

/** Common wrong names for fields, which edit distance would not match. */
const SYNONYMS: ReadonlyMap<string, string> = new Map([
  ['cpu', 'cores'],
  ['cpus', 'cores'],
  ['vcpus', 'cores'],
  ['ram', 'memory'],
  ['ip', 'address'],
  ['vmid', 'id'],
  ['tz', 'timeZone'],
  ['zone', 'timeZone'],
])

const KUBESPRAY_REMOVED = {
  code: 'spec.not-yet-supported',
  what: 'Slipway does not run Kubespray; it builds the same cluster with kubeadm',
  remedy: 'Set `distribution: kubeadm`, or convert your inventory with `slipway import kubespray DIR`.',
  retry: 'never',
} as const

/** Converts an issue to problems, each positioned at the offending key or value. */
function schemaProblems({ issue, path }: FlatIssue, source: SourceText): readonly FileProblem[] {
  const written = valueAt(source.value, ...path)
  const { name, owner } = nameOf(path, source.value)
  if (path.join('.') === 'spec.kubernetes.distribution' && written === 'kubespray')
    return [source.problemAt(path, KUBESPRAY_REMOVED)]
  if (issue.code === 'unrecognized_keys') {
    const known = issue.message.split(' ')
    return issue.keys.map((key) => {
      const removed = removedOption([...path, key], valueAt(written, key))
      if (removed !== undefined) return source.problemAt([...path, key], removed, 'key')
      const field = fieldOf(key, known)
      if (field !== undefined && valueAt(source.value, ...path, field) !== undefined) {
        const what = `"${clip(key)}" and "${field}"${ownerOf(path, source.value)} are the same field`
        const remedy = `Remove one of them.`
        return source.problemAt([...path, key], { code: 'spec.duplicate-field', what, remedy, retry: 'never' }, 'key')
      }
      const synonym = SYNONYMS.get(key.toLowerCase())
      const suggestion = synonym !== undefined && known.includes(synonym) ? synonym : didYouMean(key, known)
      return source.problemAt(
        [...path, key],
        {
          code: 'spec.unknown-field',
          what: `unknown field "${clip(key)}"${ownerOf(path, source.value)}${suggestion === undefined ? '' : `; did you mean "${suggestion}"?`}`,
          remedy: /^\w+:\S/.test(key)
            ? 'Add a space after the colon.'
            : suggestion !== undefined
              ? renameRemedy(key, suggestion)
              : (MISPLACED.get([...path, key].join('.')) ?? `Remove it. Valid fields: ${known.join(', ')}.`),
          retry: 'never',
        },
        'key',
      )
    })
  }
  const removed = removedOption(path, written)
  if (removed !== undefined) return [source.problemAt(path, removed)]
  if (written === undefined)
    return [
      source.problemAt(path, {
        code: 'spec.missing-field',
        what: `${name} is missing${owner}`,
        remedy: missingRemedy(issue, name),
        retry: 'never',
      }),
    ]
  if (issue.code === 'invalid_key')
    return [
      source.problemAt(
        path,
        {
          code: 'spec.invalid-name',
          what: `${name}${owner} ${issue.issues[0]?.message ?? 'is not a valid name'}`,
          remedy: `Rename ${name}. See the reference for the allowed format.`,
          retry: 'never',
        },
        'key',
      ),
    ]
  const cause = commonCause(written, path, source)
  if (cause !== undefined)
    return [source.problemAt(path, { ...cause, what: `${name}${owner} ${cause.what}`, retry: 'never' })]
  if (issue.code === 'invalid_type' && issue.message === '')
    return [
      source.problemAt(path, {
        code: 'spec.wrong-type',
        what: `${name}${owner} is ${describe(written)}, but must be ${typeName(issue.expected)}`,
        remedy: typeRemedy(issue.expected, written, path.at(-1), name),
        retry: 'never',
      }),
    ]
  const choices = choicesOf(issue)
  if (choices !== undefined) {
    const suggestion = closestChoice({ issue, path }, source.value)
    return [
      source.problemAt(path, {
        code: 'spec.unknown-value',
        what: `${name}${owner} has an unknown value: ${describe(written)}${suggestion === undefined ? '' : `; did you mean "${suggestion}"?`}`,
        remedy:
          choices.length === 0
            ? `Set ${name} to a value listed in the reference.`
            : `Set ${name} to one of: ${choices.join(', ')}.`,
        retry: 'never',
      }),
    ]
  }
  return [
    source.problemAt(path, {
      code: 'spec.invalid-value',
      what: `${name}${owner} has an invalid value: ${describe(typeof written === 'string' ? (source.textAt(path) ?? written) : written)}`,
      remedy: `The value of ${name} ${boundOf(issue) ?? issue.message}.`,
      retry: 'never',
    }),
  ]
}

/** Two groups of hexadecimal digits with `::`, or eight groups. A MAC address, a time and a fingerprint are neither. */
const IPV6 = /(?:^|[\s,[@])(?:(?:[0-9a-f]{1,4}:){0,7}[0-9a-f]{0,4}::|(?:[0-9a-f]{1,4}:){7}[0-9a-f]{1,4}(?![0-9a-f:]))/i

/** Recognizes mistakes that the field's own message would not explain. */
function commonCause(
  written: unknown,
  path: Path,
  source: SourceText,
): { readonly code: string; readonly what: string; readonly remedy: string } | undefined {
  const texts = [written].flat().filter((text) => typeof text === 'string')
  if (texts.some((text) => IPV6.test(text)))
    return {
      code: 'spec.invalid-value',
      what: 'has an IPv6 address, but IPv6 and dual-stack are not supported',
      remedy: 'Use only IPv4 addresses and networks.',
    }
  const field = path.findLast((part) => typeof part === 'string')
  if (['address', 'gateway'].includes(field ?? '') && texts.some((text) => /^(?:ip=)?dhcp$/i.test(text)))
    return {
      code: 'spec.invalid-value',
      what: 'asks for DHCP, which is not supported for VMs',
      remedy: "Give a static address outside the DHCP range, such as 10.0.4.21/24. A node's address cannot change.",
    }
  const [family] =
    ['image', 'template', 'distribution'].includes(field ?? '') && path[1] !== 'components'
      ? texts.flatMap((text) => unsupportedFamily(text) ?? [])
      : []
  if (family !== undefined)
    return {
      code: 'spec.invalid-value',
      what: `names ${family}, which is not supported`,
      remedy: `Use kubeadm or k3s on ${SUPPORTED_SYSTEMS}.`,
    }
  const holder = path.slice(0, path.lastIndexOf(field ?? ''))
  const isSplit = ['user', 'port'].some((name) => valueAt(source.value, ...holder, name) !== undefined)
  if (field === 'host' && holder[1] === 'machines' && (isSplit || typeof path.at(-1) === 'number'))
    if (texts.some((text) => /^(?:[\w.-]+@[\w.-]+(?::[0-9]+)?|[\w.-]+:[0-9]+)$/.test(text)))
      return {
        code: 'spec.invalid-value',
        what: 'names a user or port that differs from `user`, `port` or the other hosts of this entry',
        remedy: 'Give the user and the port once. Machines that differ in them need separate entries.',
      }
  return undefined
}

/** Names a field and its parent for a message. A list entry is named by its list. */
function nameOf(path: Path, value: unknown): { readonly name: string; readonly owner: string } {
  const last = path.at(-1)
  if (last === undefined) return { name: 'the file', owner: '' }
  if (typeof last === 'string') return { name: `"${clip(last)}"`, owner: ownerOf(path.slice(0, -1), value) }
  return { name: `entry ${last + 1} of "${String(path.at(-2))}"`, owner: ownerOf(path.slice(0, -2), value) }
}

/** ` in machine "w-1"`, ` in network.cni`, or nothing at the top. */
function ownerOf(path: Path, value: unknown): string {
  const inside = path[0] === 'spec' ? path.slice(1) : path
  if (inside.length === 0) return ''
  if (inside[0] === 'machines' && typeof inside[1] === 'number') {
    const name = valueAt(value, 'spec', 'machines', inside[1], 'name')
    const machine = typeof name === 'string' ? `machine "${clip(name)}"` : `machine ${inside[1] + 1} of the list`
    const rest = inside.slice(2)
    return rest.length === 0 ? ` in ${machine}` : ` in ${rest.map(String).join('.')} of ${machine}`
  }
  return ` in ${clip(inside.map(String).join('.'))}`
}

/** The allowed value that the written one is probably a misspelling of. */
export function closestChoice({ issue, path }: FlatIssue, value: unknown): string | undefined {
  const written = valueAt(value, ...path)
  return typeof written === 'string' ? didYouMean(written, choicesOf(issue) ?? []) : undefined
}

function choicesOf(issue: Issue): readonly string[] | undefined {
  if (issue.code === 'invalid_value') return issue.values.map(String)
  if (issue.code !== 'invalid_union') return undefined
  const options = (issue as { options?: unknown }).options
  return Array.isArray(options) ? options.map(String) : []
}

function missingRemedy(issue: Issue, name: string): string {
  const choices = choicesOf(issue)
  if (choices !== undefined && choices.length > 0) return `Add ${name} with one of: ${choices.join(', ')}.`
  if (issue.code !== 'invalid_type') return `Add ${name}.`
  return issue.message === '' ? `Add ${name}: ${typeName(issue.expected)}.` : `Add ${name}. It ${issue.message}.`
}

function boundOf(issue: Issue): string | undefined {
  if (issue.code !== 'too_small' && issue.code !== 'too_big') return undefined
  const [word, bound] = issue.code === 'too_small' ? ['at least', issue.minimum] : ['at most', issue.maximum]
  if (issue.origin === 'string') return `must have ${word} ${bound} characters`
  if (issue.origin === 'array') return `must have ${word} ${bound} entries`
  return `must be ${word} ${bound}`
}

function typeName(expected: string): string {
  const names: Record<string, string> = {
    string: 'a string',
    int: 'a whole number',
    number: 'a number',
    boolean: 'true or false',
    array: 'a list',
    object: 'a map',
    record: 'a map',
  }
  return names[expected] ?? expected
}

function typeRemedy(expected: string, written: unknown, key: string | number | undefined, name: string): string {
  if (key === undefined) return 'Write the settings as `key: value` lines, with a space after each colon.'
  if ((expected === 'number' || expected === 'int') && typeof written === 'string')
    return `Set ${name} to a whole number without a unit, separators or leading zeros.`
  if (expected === 'array') return `Write ${name} as a list: [a, b], or one "- " line per item.`
  if (expected === 'object' || expected === 'record')
    return typeof key === 'string' && (written === null || written === true)
      ? `Write \`${key}: {}\` or add its settings below it. To leave it out, remove the line.`
      : `Write ${name} as a map with one \`key: value\` line per entry, and no "- " in front of the keys.`
  return `Set ${name} to ${typeName(expected)}.`
}

/** Formats a value for a message. Collections are shown by type, and anything that looks like a secret is redacted. */
function describe(value: unknown): string {
  if (value === null) return 'empty'
  if (Array.isArray(value)) return 'a list'
  if (typeof value === 'object') return 'a map'
  if (typeof value !== 'string') return JSON.stringify(value)
  if (/:\/\/[^/]*@/.test(value) || /PRIVATE KEY|AGE-SECRET-KEY|[A-Za-z0-9+/_-]{40,}/.test(value)) return '[redacted]'
  // The secret of a Proxmox token is a UUID.
  if (/[0-9a-f]{8}-(?:[0-9a-f]{4}-){3}/i.test(value)) return '[redacted]'
  return `"${clip(value)}"`
}

function clip(text: string): string {
  return text.length <= MAX_QUOTE ? text : `${text.slice(0, MAX_QUOTE)}…`
}

const REGION_BESIDE_S3 = 'Move `region` up one level, beside `s3`.'

/** Remedies for settings that exist in another place, and that the user must not simply remove. */
const MISPLACED: ReadonlyMap<string, string> = new Map([
  ['spec.backup.etcd.s3.region', "Remove it, and put the region in the key `etcd-s3-region` of the bucket's Secret."],
  ['spec.backup.volumes.s3.region', REGION_BESIDE_S3],
  ['spec.backup.postgresql.s3.region', REGION_BESIDE_S3],
])

/** After a plain rename, a secret would be taken for a path, which errors quote. */
function renameRemedy(key: string, suggestion: string): string {
  return suggestion.toLowerCase() === `${key.toLowerCase()}file`
    ? `Write the value to a file with mode 0600, and set "${suggestion}" to its path.`
    : `Rename it to "${suggestion}".`
}
