// Undoes what editors, chat programs and shells do to a text. Lines and columns stay where they are.

/** No-break and typographic spaces. */
const SPACE = '\\u00a0\\u2000-\\u200a\\u202f\\u205f\\u3000'
const INVISIBLE = '\\u200b\\u2060\\ufeff'
const NEEDS_REPAIR = new RegExp(`[${SPACE}${INVISIBLE}“”„‘’–]|\`\`\`|~~~`)
const FENCE = /^(?:`{3,}|~{3,}) ?\w*$/
/** `key: |` or `- >-`, which starts a block scalar. */
const BLOCK_HEADER = /(?:^|[:-]\s)\s{0,20}[|>][-+0-9]{0,2}(?:\s+#.*|\s*)$/
const AT_START = '(?<=(?:^|[-:]\\s|[[{,])\\s{0,200})'
/** Quoted strings and comments come first, so that their content is skipped. */
const PARTS = new RegExp(
  [
    `${AT_START}(?:"(?:[^"\\\\]|\\\\.){0,4000}"|'[^']{0,4000}')`,
    '(?<=^| )#.*',
    `${AT_START}(?<quoted>[“”„][^“”„"]*[“”]|[‘’][^‘’']*’)(?=\\s*(?:[,:\\]}#]|$))`,
    `(?<space>[ ${SPACE}]+)`,
    `(?<invisible>[${INVISIBLE}]+)`,
  ].join('|'),
  'g',
)

/** The text with LF or CRLF line ends, plain spaces and quotes, and a Markdown fence turned into a comment. */
export function repairText(written: string): string {
  const text = fromUtf16(written)
    .replace(/^\ufeff/, '')
    .replaceAll(/\r(?!\n)/g, '\n')
  if (!NEEDS_REPAIR.test(text)) return text
  /** The indentation of the line that started the current block scalar, whose content is the user's own. */
  let block: number | undefined
  const repaired = text.split('\n').map((line) => {
    const indent = line.search(/\S/)
    if (block !== undefined && (indent < 0 || indent > block)) return line
    const plain = FENCE.test(line.trim()) ? '#' : repairLine(line)
    block = BLOCK_HEADER.test(plain.trimEnd()) && !/^\s*#/.test(plain) ? plain.search(/[^\s-]/) : undefined
    // In `- |`, the content is indented relative to the dash.
    if (block !== undefined && /[|>]/.test(plain.charAt(block))) block = indent
    return plain
  })
  return repaired.join('\n')
}

/** The numbers of the lines, from 1, in which {@link repairText} replaced characters. */
export function repairedLines(written: string, repaired: string): ReadonlySet<number> {
  if (!NEEDS_REPAIR.test(written)) return new Set()
  const [before = [], after = []] = [written, repaired].map((text) => text.replace(/^\ufeff/, '').split(/\r\n?|\n/))
  return new Set(before.flatMap((line, i) => (line === after[i] ? [] : [i + 1])))
}

function repairLine(written: string): string {
  const line = written.replace(/^(\s*)–(?=\s)/, '$1-')
  let repaired = ''
  let end = 0
  for (const { 0: part, index, groups = {} } of line.matchAll(PARTS)) {
    repaired += line.slice(end, index)
    end = index + part.length
    // A space between two words is part of a value.
    const isInWord = /[\p{L}\p{N}]/u.test(line.charAt(index - 1)) && /[\p{L}\p{N}]/u.test(line.charAt(end))
    const quote = /^[‘’]/.test(part) ? "'" : '"'
    if (groups['quoted'] !== undefined) repaired += quote + part.slice(1, -1) + quote
    else if (groups['space'] !== undefined && !isInWord) repaired += ' '.repeat(part.length)
    else if (groups['invisible'] === undefined) repaired += part
  }
  return repaired + line.slice(end)
}

/**
 * Windows PowerShell writes UTF-16. Read as UTF-8, its byte order mark becomes two replacement characters, and a NUL
 * accompanies each ASCII character. Other characters are lost by then, so such a text is left to be reported.
 */
function fromUtf16(text: string): string {
  if (!text.includes('\0')) return text
  const units = text.replace(/^\ufffd\ufffd/, '')
  const ascii = units.replaceAll('\0', '')
  const isAscii = ascii.length * 2 === units.length && !units.includes('\0\0') && !/[^\t\n\r -~]/.test(ascii)
  return isAscii ? ascii : text
}
