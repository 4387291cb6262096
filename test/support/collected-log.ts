import type { Log } from '../../src/ports/log.ts'

/** An in-memory log. `lines` gets one JSON document per message, with the stack traces of errors. */
export function collectedLog(): { readonly log: Log; readonly lines: string[] } {
  const lines: string[] = []
  const say = (level: string) => (message: string, fields?: object) =>
    void lines.push(
      JSON.stringify({ level, message, ...fields }, (_, value: unknown) =>
        value instanceof Error ? (value.stack ?? value.message) : value,
      ),
    )
  return { log: { info: say('info'), warn: say('warn'), error: say('error') }, lines }
}
