import {
  parse,
  serialize,
  type CommandNode,
  type ScriptNode,
  type StatementNode,
  type TransformPlugin,
} from 'just-bash'
import { REDIRECT_MARK } from './disk.ts'

const OUTPUT = new Set(['>', '>>', '>|', '&>', '&>>'])

interface Node {
  type: string
  [field: string]: unknown
}

const isNode = (value: unknown): value is Node =>
  typeof value === 'object' && value !== null && typeof (value as { type?: unknown }).type === 'string'

/** Visits a syntax tree bottom-up, replacing each node with the result of `visit`. */
function rewrite(value: unknown, visit: (node: Node) => Node): unknown {
  if (typeof value !== 'object' || value === null) return value
  const fields = value as Record<string, unknown>
  for (const name of Object.keys(fields))
    if (typeof fields[name] === 'object') fields[name] = rewrite(fields[name], visit)
  return isNode(value) ? visit(value) : value
}

const literal = (text: string): Node => ({ type: 'Word', parts: [{ type: 'Literal', value: text }] })

const command = (name: string, args: readonly Node[]): Node => ({
  type: 'SimpleCommand',
  assignments: [],
  name: literal(name),
  args: [...args],
  redirections: [],
})

const statement = (inner: Node): Node => ({
  type: 'Statement',
  operators: [],
  background: false,
  pipelines: [{ type: 'Pipeline', negated: false, commands: [inner] }],
})

/** The word `$?`. */
const status: Node = { type: 'Word', parts: [{ type: 'ParameterExpansion', parameter: '?', operation: null }] }

/** Text of a word that is one literal. */
function wordOf(value: unknown): string | undefined {
  if (!isNode(value) || !Array.isArray(value['parts']) || value['parts'].length !== 1) return undefined
  const part: unknown = value['parts'][0]
  return isNode(part) && part.type === 'Literal' ? String(part['value']) : undefined
}

function mentions(value: unknown, name: string): boolean {
  let found = false
  rewrite(value, (node) => {
    if (node.type === 'SimpleCommand' && wordOf(node['name']) === name) found = true
    return node
  })
  return found
}

/**
 * Rewrites a script to work around gaps in just-bash: marks output redirection targets (see {@link REDIRECT_MARK}),
 * makes `exec` end the script, makes `command -v` and `type` search the disk only, scopes `umask` to subshells, and
 * runs background jobs in a new shell.
 */
function complete(tree: unknown): unknown {
  return rewrite(tree, (node) => {
    if (node.type === 'Redirection' && OUTPUT.has(String(node['operator'])) && isNode(node['target'])) {
      const { target } = node
      if (target.type !== 'Word' || wordOf(target)?.startsWith('/dev/') === true) return node
      const parts = [{ type: 'Literal', value: REDIRECT_MARK }, ...(target['parts'] as Node[])]
      return { ...node, target: { ...target, parts } }
    }
    if (node.type === 'SimpleCommand' && wordOf(node['name']) === 'exec' && (node['args'] as Node[]).length > 0) {
      const [program, ...args] = node['args'] as [Node, ...Node[]]
      return {
        type: 'Group',
        redirections: [],
        body: [statement({ ...node, name: program, args }), statement(command('exit', [status]))],
      }
    }
    if (node.type === 'SimpleCommand' && /^(command|type)$/.test(wordOf(node['name']) ?? '')) {
      const args = node['args'] as Node[]
      const looksUp = wordOf(node['name']) === 'type' || /^-[vV]$/.test(wordOf(args[0]) ?? '')
      return looksUp ? { ...node, name: literal('locate-command') } : node
    }
    if (node.type === 'Statement' && node['background'] === true) {
      const front = { ...node, background: false } as unknown as ScriptNode['statements'][number]
      const text = serialize({ type: 'Script', statements: [front] })
      const quoted: Node = { type: 'Word', parts: [{ type: 'SingleQuoted', value: text }] }
      return statement(command('disown', [literal('--start'), quoted]))
    }
    if (node.type === 'Subshell' && mentions(node['body'], 'umask')) {
      return {
        type: 'Group',
        redirections: [],
        body: [
          statement(command('umask', [literal('--push')])),
          statement(node),
          statement(command('umask', [literal('--pop'), status])),
        ],
      }
    }
    return node
  })
}

/** A parsed and rewritten script. */
export interface ParsedScript {
  readonly statements: readonly StatementNode[]
  /** The function definitions, which an EXIT trap usually needs. */
  readonly functions: readonly StatementNode[]
  /** Set if the script is a single command of literal words. */
  readonly words: readonly string[] | undefined
}

/** Size of the parse cache. The runner sends the same few scripts repeatedly, and some are long. */
const MAX_READ = 200
const readBefore = new Map<string, ParsedScript>()

/** Parses a script. Returns `undefined` if it is empty or invalid; the shell then reports the error. */
export function parseScript(text: string): ParsedScript | undefined {
  // Callers set variables, which can contain scripts, and then append the same long function.
  for (const { index } of text.matchAll(FUNCTION_LINE)) {
    const head = text.slice(0, index)
    if (head.trim() === '') break
    if (!ASSIGNMENTS.test(head)) continue
    const [variables, rest] = [remembered(head), remembered(text.slice(index))]
    if (variables !== undefined && rest !== undefined) return joined(variables, rest)
  }
  return remembered(text)
}

function remembered(text: string): ParsedScript | undefined {
  const read = readBefore.get(text) ?? parsed(text)
  if (read === undefined) return undefined
  // Evict the least recently used entry first.
  readBefore.delete(text)
  readBefore.set(text, read)
  const [oldest] = readBefore.keys()
  if (readBefore.size > MAX_READ && oldest !== undefined) readBefore.delete(oldest)
  return read
}

const FUNCTION_LINE = /^\w+\(\) \{$/gm
const ASSIGNMENTS = /^(?:echo [\w-]+\n|\w+=(?:'[^']*'|\\')*\n)*$/

function parsed(text: string): ParsedScript | undefined {
  if (text.trim() === '') return undefined
  let tree: ScriptNode
  try {
    tree = parse(text)
  } catch {
    return undefined
  }
  const words = plainCommand(tree.statements)
  const { statements } = complete(tree) as ScriptNode
  return { statements, functions: functionsOf(statements), words }
}

function joined(one: ParsedScript, other: ParsedScript): ParsedScript {
  return {
    statements: [...one.statements, ...other.statements],
    functions: [...one.functions, ...other.functions],
    words: undefined,
  }
}

const FIXED = new Set(['Literal', 'SingleQuoted', 'Escaped'])

function plainCommand([only, ...others]: readonly StatementNode[]): readonly string[] | undefined {
  const [pipeline, ...more] = only?.pipelines ?? []
  const [part, ...further] = pipeline?.commands ?? []
  if (others.length + more.length + further.length > 0 || only?.background === true) return undefined
  if (part?.type !== 'SimpleCommand' || pipeline?.negated === true || pipeline?.timed === true) return undefined
  if (part.assignments.length + part.redirections.length > 0 || part.name === null) return undefined
  const words: string[] = []
  for (const { parts } of [part.name, ...part.args]) {
    if (!parts.every(({ type }) => FIXED.has(type))) return undefined
    words.push(parts.map((each) => ('value' in each ? each.value : '')).join(''))
  }
  return words
}

function functionsOf(statements: readonly StatementNode[]): readonly StatementNode[] {
  const found: StatementNode[] = []
  const visit = (inner: readonly StatementNode[]): void => {
    for (const each of inner)
      for (const pipeline of each.pipelines)
        for (const part of pipeline.commands as readonly CommandNode[]) {
          if (part.type === 'FunctionDef') found.push(statement(part as unknown as Node) as unknown as StatementNode)
          else if (part.type === 'Group') visit(part.body)
        }
  }
  visit(statements)
  return found
}

/** A just-bash plugin for one shell: rewrites its scripts, or substitutes already parsed statements. */
export class RewritePlugin implements TransformPlugin {
  readonly name = 'complete-script'
  #waiting: readonly StatementNode[] | undefined

  /** Sets the statements that replace the trailing `:` of the next script. */
  next(statements: readonly StatementNode[]): void {
    this.#waiting = statements
  }

  transform({ ast }: { readonly ast: ScriptNode }): { ast: ScriptNode } {
    const waiting = this.#waiting
    if (waiting === undefined) return { ast: complete(ast) as ScriptNode }
    this.#waiting = undefined
    return { ast: { ...ast, statements: [...ast.statements.slice(0, -1), ...waiting] } }
  }
}
