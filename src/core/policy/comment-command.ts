import { AGE_RECIPIENT } from '../rotation/age-key.ts'

/** Pull request comment commands that take only cluster names. */
const COMMANDS = ['plan', 'apply', 'status', 'cancel'] as const
type CommandName = (typeof COMMANDS)[number]

export type Command =
  /** `ignoreUnhealthy`, only for `apply`: go on without the workloads that stopped the run. */
  | { readonly kind: CommandName; readonly clusters: readonly string[]; readonly ignoreUnhealthy?: true }
  /** Rotate keys without downtime. */
  | {
      readonly kind: 'rotate'
      readonly what: 'keys' | 'secrets'
      readonly clusters: readonly string[]
      /** The recipient of an age key of the user's own to remove. */
      readonly remove?: string
    }
  /** Rotate a component's credentials. */
  | {
      readonly kind: 'rotate'
      readonly what: 'credentials'
      readonly component: string
      readonly clusters: readonly string[]
    }
  /** Revoke a key immediately. Without `confirm`, Slipway only reports what that would break. */
  | { readonly kind: 'revoke'; readonly what: 'keys'; readonly cluster: string; readonly confirm?: string }
  /** Approve the destruction of a cluster whose merged spec requests it. */
  | { readonly kind: 'destroy'; readonly cluster: string }
  /** Open a pull request that undoes this merged one. */
  | { readonly kind: 'revert' }
  /** A `/slipway` line that is not a valid command. It gets a reply and has no other effect. */
  | { readonly kind: 'unknown'; readonly word: string }

/** The most commands read from one comment. The rest are ignored. */
const MAX_COMMANDS = 10
/** The most clusters that one command can name. */
const MAX_CLUSTERS = 20
const IGNORE_UNHEALTHY = '--ignore-unhealthy'
const NAME = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/
/** The opening or closing line of a code fence. A second backtick run on the line makes it inline code instead. */
const FENCE = /^ {0,3}(`{3,}(?=[^`]*$)|~{3,})(.*)$/
/** Inline code between equal runs of up to three backticks. */
const CODE = /(?<!`)(`{1,3})(?!`).*?(?<!`)\1(?!`)/g
/** The fingerprint prefix that confirms which key to revoke. */
const CONFIRM = /^[A-Za-z0-9+/]{8}$/

/**
 * Parses `/slipway plan|apply|status|cancel [cluster …]`, `/slipway destroy CLUSTER`, `/slipway revert`,
 * `/slipway rotate keys|age-key [cluster …]`, `/slipway rotate age-key CLUSTER remove RECIPIENT`,
 * `/slipway rotate credentials COMPONENT [cluster …]` and `/slipway revoke keys CLUSTER [code]` from a
 * comment. A command must be on its own line and start in the first column. Quoted or indented lines, code fences and
 * HTML comments are ignored.
 */
export function readCommands(comment: string): readonly Command[] {
  const commands: Command[] = []
  let fence: string | undefined
  let inHtmlComment = false
  for (const line of comment.split(/\r\n|\r|\n/)) {
    const fenceMatch = FENCE.exec(line)
    if (fence !== undefined) {
      if (fenceMatch?.[1]?.startsWith(fence) === true && fenceMatch[2]?.trim() === '') fence = undefined
      continue
    }
    if (inHtmlComment) {
      inHtmlComment = !line.includes('-->')
      continue
    }
    if (fenceMatch?.[1] !== undefined) {
      fence = fenceMatch[1]
      continue
    }
    const text = line.replace(CODE, '')
    if (text.lastIndexOf('<!--') > text.lastIndexOf('-->')) inHtmlComment = true
    const command = readCommand(line)
    if (command !== undefined && commands.length < MAX_COMMANDS) commands.push(command)
  }
  return commands
}

function readCommand(line: string): Command | undefined {
  const match = /^\/slipway(?:[ \t]+(.*))?$/i.exec(line.trimEnd())
  if (match === null) return undefined
  const text = match[1] ?? ''
  // A phone adds capitals and a full stop. A cancel must not be lost to that, because in an outage no reply says so.
  const cancel = /^cancel\b/i.test(text) ? text.toLowerCase().replaceAll(/[.,!]/g, ' ').trimEnd() : undefined
  const [typed = '', ...clusters] = (cancel ?? text).split(/[ \t]+/)
  const word = typed.toLowerCase()
  if (word === 'rotate' || word === 'revoke') return readKeyCommand(word, clusters)
  // A revert cannot be limited to a cluster, so a name must not be ignored.
  if (word === 'revert') return clusters.length === 0 ? { kind: 'revert' } : { kind: 'unknown', word }
  if (word === 'destroy') {
    const [cluster = '', ...extra] = clusters
    // Destruction is irreversible, so it never defaults to all clusters of the pull request.
    return NAME.test(cluster) && extra.length === 0 ? { kind: 'destroy', cluster } : { kind: 'unknown', word }
  }
  if (word === 'apply' && clusters.includes(IGNORE_UNHEALTHY)) {
    const apply = readClusterCommand(
      word,
      clusters.filter((name) => name !== IGNORE_UNHEALTHY),
    )
    return apply.kind === 'apply' ? { ...apply, ignoreUnhealthy: true } : apply
  }
  return readClusterCommand(word, clusters)
}

function readClusterCommand(word: string, clusters: readonly string[]): Command {
  const kind = COMMANDS.find((name) => name === word)
  const invalid = clusters.find((name) => !NAME.test(name))
  if (kind === undefined || invalid !== undefined || clusters.length > MAX_CLUSTERS)
    return { kind: 'unknown', word: kind === undefined ? word : (invalid ?? kind) }
  return { kind, clusters: [...new Set(clusters)] }
}

function readKeyCommand(kind: 'rotate' | 'revoke', words: readonly string[]): Command {
  const [named = '', ...clusters] = words
  // `secrets` is the former name of `age-key`, and keeps working.
  const what = named === 'age-key' ? 'secrets' : named
  const unknown = (word: string): Command => ({ kind: 'unknown', word })
  if (kind === 'rotate') {
    if (what === 'credentials') {
      const [component = '', ...selected] = clusters
      const invalid = clusters.find((name) => !NAME.test(name))
      if (component === '' || invalid !== undefined || selected.length > MAX_CLUSTERS) return unknown(invalid ?? what)
      return { kind, what, component, clusters: [...new Set(selected)] }
    }
    if (what !== 'keys' && what !== 'secrets') return unknown(`${kind} ${what}`.trim())
    // A recipient is also a valid cluster name, so a misspelt removal would otherwise start a plain rotation.
    if (clusters.some((word, at) => AGE_RECIPIENT.test(word) || (at > 0 && /^(?:--)?remove$/.test(word)))) {
      const [cluster = '', keyword = '', remove = '', ...extra] = clusters
      const isRemoval = what === 'secrets' && /^(?:--)?remove$/.test(keyword) && extra.length === 0
      if (!isRemoval || !NAME.test(cluster) || !AGE_RECIPIENT.test(remove)) return unknown('remove')
      return { kind, what, clusters: [cluster], remove }
    }
    const invalid = clusters.find((name) => !NAME.test(name))
    if (invalid !== undefined || clusters.length > MAX_CLUSTERS) return unknown(invalid ?? kind)
    return { kind, what, clusters: [...new Set(clusters)] }
  }
  if (what !== 'keys') return unknown(`${kind} ${named}`.trim())
  // Revoking stops a cluster from syncing, so it never defaults to all clusters of the pull request.
  const [cluster = '', confirm, ...extra] = clusters
  const invalid = extra[0] ?? [cluster].find((name) => !NAME.test(name))
  if (invalid !== undefined) return unknown(invalid === '' ? kind : invalid)
  if (confirm === undefined) return { kind, what, cluster }
  return CONFIRM.test(confirm) ? { kind, what, cluster, confirm } : unknown(confirm)
}
