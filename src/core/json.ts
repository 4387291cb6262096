import { isRecord } from './model/conditions.ts'

/** Parses JSON, or returns `undefined`. The parser's error is dropped, because it quotes text that may hold a secret. */
export function tryJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

/** Parses an API's response as a JSON object. Other text, such as a proxy's error page, becomes its `message`. */
export function parseBody(text: string): Readonly<Record<string, unknown>> {
  const value = tryJson(text)
  return isRecord(value) ? value : { message: text.slice(0, 500) }
}

/** The value at a path of own keys and list indexes, or `undefined`. Only a number indexes a list. */
export function valueAt(value: unknown, ...path: readonly (string | number)[]): unknown {
  let at = value
  for (const key of path) {
    if (Array.isArray(at)) at = typeof key === 'number' ? at[key] : undefined
    else at = isRecord(at) && Object.hasOwn(at, key) ? at[key] : undefined
  }
  return at
}
