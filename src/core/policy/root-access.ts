import { isRecord, valueAt } from '../base/records.ts'
import type { ClusterSpec } from '../spec/cluster-spec.ts'

/** A setting that decides what runs as root on the machines, or who can log in to them. */
interface RootSetting {
  readonly type: 'mirror' | 'key' | 'package' | 'connection' | 'other'
  /** The path in the resolved spec, such as `mirrors.packages`. */
  readonly path: string
  /** The whole value, for comparison. */
  readonly value: string
  /** The value as it is shown. */
  readonly text: string
}

/** Paths in the resolved spec; `*` stands for every key. A distribution or provider that lacks one is skipped. */
const SETTINGS: readonly (readonly [path: string, type: RootSetting['type']])[] = [
  ['mirrors.*', 'mirror'],
  ['providers.*.authorizedKeys', 'key'],
  ['kubernetes.packages', 'package'],
  ['egress.registryLogins', 'connection'],
  ['egress.trustedCAs', 'connection'],
  ['egress.proxy.connection', 'connection'],
  ['kubernetes.signingKeys.*', 'other'],
  ['kubernetes.tailnet.connection', 'other'],
  ['providers.*.image.url', 'other'],
  ['providers.*.image.checksum.value', 'other'],
  ['providers.*.template', 'other'],
  // A backup holds the cluster's CA and the runner's SSH key.
  ['backup.etcd.recipients', 'other'],
]

function rootSettings(spec: ClusterSpec): readonly RootSetting[] {
  return SETTINGS.flatMap(([pattern, type]) =>
    expand(spec, pattern.split('.')).flatMap(({ path, found }) =>
      valuesOf(found).map((value) => ({ type, path, value, text: type === 'key' ? shortKey(value) : value })),
    ),
  )
}

function expand(
  value: unknown,
  [key, ...rest]: readonly string[],
  path: readonly string[] = [],
): readonly { path: string; found: unknown }[] {
  if (key === undefined) return [{ path: path.join('.'), found: value }]
  const keys = key === '*' && isRecord(value) ? Object.keys(value).sort() : [key]
  return keys.flatMap((one) => expand(valueAt(value, one), rest, [...path, one]))
}

function valuesOf(found: unknown): readonly string[] {
  if (isRecord(found))
    return Object.keys(found)
      .sort()
      .map((upstream) => `${upstream} → ${String(found[upstream])}`)
  return [found]
    .flat()
    .flatMap((value) => (typeof value === 'string' || typeof value === 'number' ? [String(value)] : []))
}

/** An RSA key has over 500 characters. Its end tells it apart, and its comment says whose it is. */
function shortKey(line: string): string {
  return line.replace(/AAAA[A-Za-z0-9+/=]{80,}/, (key) => `…${key.slice(-40)}`)
}

/**
 * Lists the mirrors, authorized keys, packages, images and pins that differ between two specs, one clause each.
 * @param before - If it is unknown, all mirrors, keys and packages count as added.
 */
export function rootAccessChanges(before: ClusterSpec | undefined, after: ClusterSpec): readonly string[] {
  if (after.lifecycle === 'destroy') return []
  const old = before === undefined ? [] : rootSettings(before)
  const now = rootSettings(after).filter(({ type }) => before !== undefined || type !== 'other')
  const only = (verb: string, these: readonly RootSetting[], others: readonly RootSetting[]): readonly string[] => {
    const known = new Set(others.map(({ path, value }) => `${path} ${value}`))
    return these
      .filter(({ path, value }) => !known.has(`${path} ${value}`))
      .map(({ path, text }) => `\`${path}\` ${verb} \`${text.replaceAll('`', "'")}\``)
  }
  return [...only('adds', now, old), ...only('removes', old, now)]
}

/** The URL of every mirror in a spec, with its section of `mirrors`. */
export function mirrorUrls({ mirrors }: Pick<ClusterSpec, 'mirrors'>): readonly { section: string; url: string }[] {
  return expand(mirrors, ['*']).flatMap(({ path: section, found }) =>
    [...new Set(Object.values(isRecord(found) ? found : {}).map(String))].sort().map((url) => ({ section, url })),
  )
}

const NOTE_SUBJECTS = {
  mirror: 'These mirrors supply software that runs as root',
  key: 'These SSH keys get root access to new machines',
  package: 'These additional packages are installed as root',
  connection: 'The machines get the registry logins, CAs and proxy of these connections of the runner',
}

/**
 * Plan notes that name the mirrors, keys and packages in effect, and the mirrors without TLS.
 * @param createsMachines - For existing machines, the steps name the keys that change.
 */
export function rootAccessNotes(spec: ClusterSpec, createsMachines: boolean): readonly string[] {
  const settings = rootSettings(spec).filter(({ type }) => createsMachines || type !== 'key')
  const list = (texts: readonly string[]): string =>
    [...new Set(texts)].map((text) => `\`${text.replaceAll('`', "'")}\``).join(', ')
  const named = Object.entries(NOTE_SUBJECTS).flatMap(([type, subject]) => {
    const texts = settings.filter((setting) => setting.type === type).map(({ text }) => text)
    return texts.length === 0 ? [] : [`${subject}: ${list(texts)}`]
  })
  return [...named, ...plainHttpNotes(spec)]
}

/** Warns of mirrors whose downloads anyone on the network path can replace. */
export function plainHttpNotes(spec: ClusterSpec): readonly string[] {
  const hosts = mirrorUrls(spec).flatMap(({ url }) => /^http:\/\/[^/]*/i.exec(url) ?? [])
  return [...new Set(hosts)].map(
    (host) =>
      `The mirror \`${host}\` uses plain HTTP, so anyone on the network path can replace its files, including signing keys and checksums that are not pinned. Use HTTPS`,
  )
}
