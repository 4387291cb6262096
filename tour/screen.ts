import { stripVTControlCharacters as stripStyles } from 'node:util'

/** The tour's output: a terminal with colors and live updates, or plain lines. */
export interface Screen {
  /** Prints a chapter heading. An empty `letter` prints the title of the tour. */
  chapter(letter: string, title: string): void
  /** Prints an action of a user in the scenario. */
  act(text: string): void
  /** Prints a comment or command output in a box. */
  quote(title: string, lines: readonly string[]): void
  say(text: string): void
  done(text: string): void
  /** Replaces the previous live lines. In plain mode, it prints only the new ones. */
  live(lines: readonly string[]): void
  /** Keeps the current live lines on the screen. */
  settle(): void
}

/** The maximum line width, in characters. */
const WIDTH_LIMIT = 110

/** The part of a writable stream that the screen uses. */
export interface Output {
  readonly isTTY?: boolean
  readonly columns?: number
  write(text: string): unknown
}

export function openScreen(out: Output, plain: boolean): Screen {
  const interactive = out.isTTY && !plain && process.env['NO_COLOR'] === undefined && process.env['TERM'] !== 'dumb'
  const paint = (code: string, text: string): string => (interactive ? `\u001b[${code}m${text}\u001b[0m` : text)
  const width = Math.min(out.columns ?? WIDTH_LIMIT, WIDTH_LIMIT)
  let liveLines: readonly string[] = []
  let printed = new Set<string>()
  const write = (line = ''): void => void out.write(`${line.trimEnd()}\n`)
  const writeAll = (text: string, before: string, sign = before): void => {
    for (const [i, line] of wrap(style(text, paint), width - stripStyles(before).length).entries())
      write(`${i === 0 ? sign : before}${line}`)
  }
  const clear = (): void => {
    if (interactive && liveLines.length > 0) out.write(`\u001b[${liveLines.length}A\u001b[0J`)
    liveLines = []
  }
  return {
    chapter(letter, title) {
      clear()
      printed = new Set()
      const heading = letter === '' ? title : `${letter}  ${title}`
      if (letter !== '') write()
      write(paint('1;36', heading))
      write(paint('36', '─'.repeat(Math.min(width, heading.length))))
    },
    act(text) {
      clear()
      writeAll(text, '  ', `${paint('35', '▸')} `)
    },
    quote(title, lines) {
      clear()
      write(paint('2', `  ┌ ${title}`))
      for (const line of lines) writeAll(line, `${paint('2', '  │')} `)
      write(paint('2', '  └'))
    },
    say(text) {
      clear()
      writeAll(text, '  ')
    },
    done(text) {
      clear()
      writeAll(text, '  ', `${paint('32', '✔')} `)
    },
    live(lines) {
      if (!interactive) {
        for (const line of lines) {
          const key = line.replace(/\d+ of \d+ steps.*/, '')
          if (!printed.has(key)) writeAll(line, '  ')
          printed.add(key)
        }
        return
      }
      clear()
      // Truncate each line to one row, so the next update knows how many rows to erase.
      liveLines = lines
      for (const line of lines) {
        const bare = style(line, (_, text) => text)
        write(`  ${bare.length > width - 2 ? `${bare.slice(0, width - 3)}…` : style(line, paint)}`)
      }
    },
    settle() {
      liveLines = []
    },
  }
}

function style(line: string, paint: (code: string, text: string) => string): string {
  return line
    .replaceAll(/\*\*(.+?)\*\*/g, (_, text: string) => paint('1', text))
    .replaceAll(/`([^`]+)`/g, (_, text: string) => paint('33', text))
    .replace(/^(✔)/, paint('32', '✔'))
    .replace(/^(✖)/, paint('31', '✖'))
    .replace(/^(◐)/, paint('36', '◐'))
}

/** Matches the text before a line's last column, or its leading bullet. */
const HANGING = /^(?:.*\S {2,}| *(?:[-▸✔✖◐→] )?)/

/** Wraps text to `width`, with continuation lines indented to its last column. */
export function wrap(text: string, width: number): readonly string[] {
  if (stripStyles(text).length <= width) return [text]
  const column = HANGING.exec(stripStyles(text))?.[0].length ?? 0
  const indent = ' '.repeat(column <= width / 2 ? column : 2)
  const lines: string[] = []
  let line: string | undefined
  for (const word of text.split(' ')) {
    if (line === undefined) line = word
    else if (stripStyles(line).trim() !== '' && stripStyles(line).length + 1 + stripStyles(word).length > width) {
      lines.push(line)
      line = `${indent}${word}`
    } else line = `${line} ${word}`
  }
  return [...lines, line ?? '']
}
