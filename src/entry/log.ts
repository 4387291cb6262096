import { redactor, redactValue } from '../secrets/redact.ts'
import type { Log } from '../ports/log.ts'

/** Longer fields and lines are truncated. */
const TEXT_CHARACTERS = 4_000
const LINE_CHARACTERS = 16_000

/** Logs one JSON object per line. Every string is redacted, including the given `secrets`. */
export function jsonLog(write: (line: string) => void, secrets: Iterable<string> = []): Log {
  const clean = redactor(secrets)
  const at =
    (level: string) =>
    (message: string, fields: Readonly<Record<string, unknown>> = {}) => {
      const head = { at: new Date().toISOString(), level, message: clean(message).slice(0, TEXT_CHARACTERS) }
      // The head comes first in the line, and no field replaces it.
      const line = JSON.stringify({
        ...head,
        ...(redactValue(fields, clean) as Readonly<Record<string, unknown>>),
        ...head,
      })
      write(`${line.length <= LINE_CHARACTERS ? line : shortLine(head, line)}\n`)
    }
  return { info: at('info'), warn: at('warn'), error: at('error') }
}

/** Shortens a line and keeps it valid JSON: truncates its strings, or stores its beginning as one string. */
function shortLine(head: Readonly<Record<string, unknown>>, line: string): string {
  const cut = JSON.stringify(JSON.parse(line), (_, value: unknown) =>
    typeof value === 'string' && value.length > TEXT_CHARACTERS ? `${value.slice(0, TEXT_CHARACTERS)}…` : value,
  )
  return cut.length <= LINE_CHARACTERS ? cut : JSON.stringify({ ...head, cut: line.slice(0, TEXT_CHARACTERS) })
}
