/** What people can say in a comment on a pull. */
const COMMANDS = ['plan', 'apply', 'status', 'cancel'] as const
type CommandName = (typeof COMMANDS)[number]

export type Command =
  | { readonly kind: CommandName; readonly clusters: readonly string[] }
  /** Replace keys, each without a moment in which none works. */
  | { readonly kind: 'rotate'; readonly what: 'keys' | 'secrets'; readonly clusters: readonly string[] }
  /** Replace what a component declares: its name, then clusters. */
  | {
      readonly kind: 'rotate'
      readonly what: 'credentials'
      readonly component: string
      readonly clusters: readonly string[]
    }
  /** Take a key away at once. Without `confirm`, only what that would break is told. */
  | { readonly kind: 'revoke'; readonly what: 'keys'; readonly cluster: string; readonly confirm?: string }
  /** One more person for the end of a cluster whose merged file says so; it is always named. */
  | { readonly kind: 'destroy'; readonly cluster: string }
  /** Meant for us and not understood: it gets an answer, never an effect. */
  | { readonly kind: 'unknown'; readonly word: string }

/** Commands in one comment; the rest are left out, as a comment with more is no conversation. */
const MAX_COMMANDS = 10
/** Clusters named in one command. */
const MAX_CLUSTERS = 20
const NAME = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/
/** The first line of a fenced block, or its last. After backticks another one makes it code within a line. */
const FENCE = /^ {0,3}(`{3,}(?=[^`]*$)|~{3,})(.*)$/
/** Code within a line, between as many backticks on either side; nobody needs more than three. */
const CODE = /(?<!`)(`{1,3})(?!`).*?(?<!`)\1(?!`)/g
/** The part of a fingerprint that confirms which key is meant. */
const CONFIRM = /^[A-Za-z0-9+/]{8}$/

/**
 * Reads `/slipway plan|apply|status|cancel [cluster …]`, `/slipway destroy CLUSTER`, `/slipway rotate keys|secrets [cluster …]` and
 * `/slipway revoke keys CLUSTER [code]` from a comment. A command stands on a line of its own, from the
 * first column; what is quoted (`>`), indented, or inside a fenced block or an HTML comment is talk about commands.
 */
export function readCommands(comment: string): readonly Command[] {
  const commands: Command[] = []
  let fence: string | undefined
  let hidden = false
  for (const line of comment.split(/\r\n|\r|\n/)) {
    const mark = FENCE.exec(line)
    if (fence !== undefined) {
      if (mark?.[1]?.startsWith(fence) === true && mark[2]?.trim() === '') fence = undefined
      continue
    }
    if (hidden) {
      hidden = !line.includes('-->')
      continue
    }
    if (mark?.[1] !== undefined) {
      fence = mark[1]
      continue
    }
    const text = line.replace(CODE, '')
    if (text.lastIndexOf('<!--') > text.lastIndexOf('-->')) hidden = true
    const command = readCommand(line)
    if (command !== undefined && commands.length < MAX_COMMANDS) commands.push(command)
  }
  return commands
}

function readCommand(line: string): Command | undefined {
  const match = /^\/slipway(?:[ \t]+(.*))?$/.exec(line.trimEnd())
  if (match === null) return undefined
  const [word = '', ...clusters] = (match[1] ?? '').split(/[ \t]+/)
  if (word === 'rotate' || word === 'revoke') return readKeyCommand(word, clusters)
  if (word === 'destroy') {
    const [cluster = '', ...more] = clusters
    // What cannot be taken back names its cluster, never "all of the pull".
    return NAME.test(cluster) && more.length === 0 ? { kind: 'destroy', cluster } : { kind: 'unknown', word }
  }
  const kind = COMMANDS.find((name) => name === word)
  const wrong = clusters.find((name) => !NAME.test(name))
  if (kind === undefined || wrong !== undefined || clusters.length > MAX_CLUSTERS)
    return { kind: 'unknown', word: kind === undefined ? word : (wrong ?? kind) }
  return { kind, clusters: [...new Set(clusters)] }
}

function readKeyCommand(kind: 'rotate' | 'revoke', words: readonly string[]): Command {
  const [what = '', ...clusters] = words
  const unknown = (word: string): Command => ({ kind: 'unknown', word })
  if (kind === 'rotate') {
    if (what === 'credentials') {
      const [component = '', ...named] = clusters
      const odd = clusters.find((name) => !NAME.test(name))
      if (component === '' || odd !== undefined || named.length > MAX_CLUSTERS) return unknown(odd ?? what)
      return { kind, what, component, clusters: [...new Set(named)] }
    }
    if (what !== 'keys' && what !== 'secrets') return unknown(`${kind} ${what}`.trim())
    const wrong = clusters.find((name) => !NAME.test(name))
    if (wrong !== undefined || clusters.length > MAX_CLUSTERS) return unknown(wrong ?? kind)
    return { kind, what, clusters: [...new Set(clusters)] }
  }
  if (what !== 'keys') return unknown(`${kind} ${what}`.trim())
  // What stops a cluster from following its repository names that cluster, never "all of the pull".
  const [cluster = '', confirm, ...more] = clusters
  const wrong = more[0] ?? [cluster].find((name) => !NAME.test(name))
  if (wrong !== undefined) return unknown(wrong === '' ? kind : wrong)
  if (confirm === undefined) return { kind, what, cluster }
  return CONFIRM.test(confirm) ? { kind, what, cluster, confirm } : unknown(confirm)
}
