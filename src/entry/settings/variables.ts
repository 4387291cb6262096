import { readFileSync } from 'node:fs'
import * as z from 'zod'

export type Environment = Readonly<Record<string, string | undefined>>

export const text = z.string().trim().min(1, 'is empty')
export const webUrl = z.url({ protocol: /^https?$/, error: 'is not an http or https URL' })

/**
 * The variables that are set, with the content of `NAME_FILE` in the place of `NAME`.
 * @param fromFile - The settings that may be given as a file.
 */
export function readVariables(
  environment: Environment,
  fromFile: readonly string[],
): { readonly given: Environment; readonly errors: readonly string[] } {
  const errors: string[] = []
  const values = { ...environment }
  for (const name of fromFile) {
    const path = environment[`${name}_FILE`]
    if (!path) continue
    if (environment[name]) errors.push(`${name} and ${name}_FILE are both set: unset one`)
    try {
      values[name] = readFileSync(path, 'utf8').trimEnd()
    } catch (error) {
      errors.push(
        `${name}_FILE: cannot be read (${error instanceof Error && 'code' in error ? String(error.code) : ''})`,
      )
    }
  }
  // An empty token file must not leave /metrics public.
  if (environment['SLIPWAY_METRICS_TOKEN_FILE'] && values['SLIPWAY_METRICS_TOKEN'] === '')
    errors.push('SLIPWAY_METRICS_TOKEN_FILE: is empty')
  // An empty variable counts as unset, because systemd and Compose pass unset variables that way.
  return { given: Object.fromEntries(Object.entries(values).filter(([, value]) => value !== '')), errors }
}

/** One line for each variable that the schema rejects, without its value. */
export function invalidSettings(schema: z.ZodType, given: Environment): readonly string[] {
  return (schema.safeParse(given).error?.issues ?? []).map(
    ({ path, code, message }) => `${path.join('.')}: ${code === 'invalid_type' ? 'is not set' : message}`,
  )
}

/** One line for each of these variables that is not set. */
export function missingSettings(given: Environment, reason: string, ...names: readonly string[]): readonly string[] {
  return names.filter((name) => given[name] === undefined).map((name) => `${name}: is not set, and ${reason}`)
}

/** The values that are set. */
export function defined(...values: readonly (string | undefined)[]): readonly string[] {
  return values.filter((value) => value !== undefined)
}

export function withoutSlash(url: string): string {
  return url.replace(/\/+$/, '')
}
