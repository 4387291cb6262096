/** Far deeper than any variable of Kubespray. */
const MAX_DEPTH = 32

/** A string, a number, a word, a comment or a single character. */
const TOKEN = /[ru]?(?:"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*')|[-+]?[\w.]+(?:(?<=[0-9.]e)[-+]\w+)?|#.*|\S/gi
const INTEGER = /^(?:0+|[1-9][0-9]*|0x[0-9a-f]+|0o[0-7]+|0b[01]+)$/i
const FLOAT = /^(?:(?:[0-9]+\.[0-9]*|\.[0-9]+)(?:e[-+]?[0-9]+)?|[0-9]+e[-+]?[0-9]+)$/i
const CONSTANTS = new Map<string, unknown>([
  ['True', true],
  ['False', false],
  ['None', null],
])
const ESCAPES: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', '\\': '\\', '"': '"', "'": "'" }

class NotALiteral extends Error {}

/**
 * Reads a value of an INI inventory as Ansible does, with Python's `ast.literal_eval`. Anything that is not a literal stays
 * text: `true`, `[a, b]` and `10.0.0.1`.
 */
export function pythonLiteral(text: string): unknown {
  const tokens = [...text.matchAll(TOKEN)].map(([token]) => token).filter((token) => !token.startsWith('#'))
  if (tokens.length === 0) return text
  try {
    // A bare `1, 2` is a tuple.
    const stack = ['(', ...tokens, ')'].toReversed()
    const value = readValue(stack, 0)
    return stack.length === 0 ? value : text
  } catch (error) {
    if (error instanceof NotALiteral) return text
    throw error
  }
}

/** @param stack - The remaining tokens, last first. */
function readValue(stack: string[], depth: number): unknown {
  const token = stack.pop()
  if (token === undefined || depth > MAX_DEPTH) throw new NotALiteral()
  const value = (): unknown => readValue(stack, depth + 1)
  const entry = (): readonly [string, unknown] => {
    const key = value()
    if (stack.pop() !== ':') throw new NotALiteral()
    return [String(key), value()]
  }
  if (token === '[') return readItems(stack, ']', value).items
  if (token === '{') return Object.fromEntries(readItems(stack, '}', entry).items)
  if (token !== '(') return scalar(token)
  const { items, hasComma } = readItems(stack, ')', value)
  return items.length === 1 && !hasComma ? items[0] : items
}

function readItems<T>(stack: string[], end: string, item: () => T): { items: readonly T[]; hasComma: boolean } {
  const items: T[] = []
  let hasComma = false
  while (stack.at(-1) !== end) {
    items.push(item())
    if (stack.at(-1) === end) break
    if (stack.pop() !== ',') throw new NotALiteral()
    hasComma = true
  }
  stack.pop()
  return { items, hasComma }
}

function scalar(token: string): unknown {
  const [, prefix, , quoted] = /^([ru]?)(["'])(.*)\2$/i.exec(token) ?? []
  if (quoted !== undefined)
    return prefix?.toLowerCase() === 'r'
      ? quoted
      : quoted.replaceAll(/\\(.)/g, (all, one: string) => ESCAPES[one] ?? all)
  if (CONSTANTS.has(token)) return CONSTANTS.get(token)
  const digits = token.replace(/^[-+]/, '').replaceAll(/(?<=[0-9a-f])_(?=[0-9a-f])/gi, '')
  if (!INTEGER.test(digits) && !FLOAT.test(digits)) throw new NotALiteral()
  return token.startsWith('-') ? -Number(digits) : Number(digits)
}
