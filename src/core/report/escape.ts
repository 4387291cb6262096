/**
 * Escapes untrusted text, such as names from a repository or messages from hosts and controllers, for a pull request
 * comment. The result reads the same but has no markup, mentions, references, or invisible or bidirectional
 * characters. Text between two backticks is rendered as inline code.
 */
export function plainText(text: string, limit = MAX_TEXT): string {
  const line = shorten(visible(text).replace(/\s+/gu, ' ').trim(), limit)
  const parts = line.split(/`([^`]+)`/)
  return parts.map((part, at) => (at % 2 === 1 ? inlineCode(part, limit) : escapeMarkdown(part, at === 0))).join('')
}

function escapeMarkdown(text: string, atStart: boolean): string {
  const escaped = text
    .replace(/[&<>]/g, (character) => HTML[character] ?? character)
    .replace(/[\\`*_[\]|~$]/g, '\\$&')
    .replace(/&amp;(?=\d)|[@#!%](?=[\w"])/g, `$&${JOINER}`)
    // Gitea turns `[[page]]` into a link or an image after it has rendered the Markdown.
    .replace(/\\\[(?=\\\[)/g, `$&${JOINER}`)
    .replace(/:\/\//g, `:${JOINER}//`)
    .replace(/\bwww\./gi, (www) => `${www.slice(0, -1)}${JOINER}.`)
  // At the start of a line these begin a list, a heading or a GitLab quick action such as `/close`.
  return atStart ? escaped.replace(/^[-+=#/]/, '\\$&').replace(/^(\d+)([.)])(?=\s|$)/, '$1\\$2') : escaped
}

/** The zero-width word joiner. It stops `@name`, `#12` and URLs from becoming mentions, references and links. */
const JOINER = '\u2060'

/** The default length limit for untrusted text in a comment, in characters. */
const MAX_TEXT = 300

/** Renders untrusted text as inline code, even if it contains backticks. Code has no markup, mentions or references. */
export function inlineCode(text: string, limit = MAX_TEXT): string {
  const content = shorten(visible(text).replace(/\s+/gu, ' ').trim(), limit).replace(/\|/g, '\u2502')
  if (content === '') return '` `'
  const fence = '`'.repeat(longestRun(content, '`') + 1)
  return content.startsWith('`') || content.endsWith('`')
    ? `${fence} ${content} ${fence}`
    : `${fence}${content}${fence}`
}

/** A fenced code block that its content cannot close. */
export function fenced(content: string, language: string): string {
  const fence = '`'.repeat(Math.max(3, longestRun(content, '`') + 1))
  const text = visible(content)
  return `${fence}${language}\n${text}${text.endsWith('\n') || text === '' ? '' : '\n'}${fence}`
}

/** Replaces control, bidirectional, zero-width and other invisible characters with an escape such as `\u{202e}`. */
export function visible(text: string): string {
  return text.replace(/\r\n?/g, '\n').replace(/[^\P{C}\n\t]|[\u2028\u2029\u115f\u1160\u3164\uffa0]/gu, (character) => {
    return `\\u{${(character.codePointAt(0) ?? 0).toString(16)}}`
  })
}

/** Truncates to `limit` characters without splitting a surrogate pair. */
export function shorten(text: string, limit: number): string {
  if (text.length <= limit) return text
  const cut = text.slice(0, limit - 1)
  return `${/[\uD800-\uDBFF]$/.test(cut) ? cut.slice(0, -1) : cut}…`
}

const HTML: Readonly<Record<string, string>> = { '&': '&amp;', '<': '&lt;', '>': '&gt;' }

function longestRun(text: string, character: string): number {
  let longest = 0
  let run = 0
  for (const each of text) {
    run = each === character ? run + 1 : 0
    longest = Math.max(longest, run)
  }
  return longest
}

/** A Markdown link with trusted text. The brackets of an IPv6 address stay, because a browser rejects them encoded. */
export function link(text: string, url: string): string {
  return `[${text}](${encodeURI(url).replace(/^(\w+:\/\/)%5B(.*?)%5D/, '$1[$2]')})`
}
