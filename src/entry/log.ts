import { redactor, redactValue } from '../secrets/redact.ts'
import type { Log } from '../ports/log.ts'

/** Longest text of a field that is logged, and longest line: a longer one is cut, since no reader scrolls through it. */
const TEXT_CHARACTERS = 4_000
const LINE_CHARACTERS = 16_000

/** One JSON object per line, every string of it redacted, `secrets` among what is taken out. */
export function jsonLog(write: (line: string) => void, secrets: Iterable<string> = []): Log {
  const clean = redactor(secrets)
  const at =
    (level: string) =>
    (message: string, fields: Readonly<Record<string, unknown>> = {}) => {
      const head = { at: new Date().toISOString(), level, message: clean(message).slice(0, TEXT_CHARACTERS) }
      const line = JSON.stringify({ ...head, ...(redactValue(fields, clean) as Readonly<Record<string, unknown>>) })
      write(`${line.length <= LINE_CHARACTERS ? line : shortLine(head, line)}\n`)
    }
  return { info: at('info'), warn: at('warn'), error: at('error') }
}

/** Still one JSON object: its texts are cut, and where they are too many, what fits of the line is one text. */
function shortLine(head: Readonly<Record<string, unknown>>, line: string): string {
  const cut = JSON.stringify(JSON.parse(line), (_, value: unknown) =>
    typeof value === 'string' && value.length > TEXT_CHARACTERS ? `${value.slice(0, TEXT_CHARACTERS)}…` : value,
  )
  return cut.length <= LINE_CHARACTERS ? cut : JSON.stringify({ ...head, cut: line.slice(0, TEXT_CHARACTERS) })
}
