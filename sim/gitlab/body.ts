import type { Context } from 'hono'
import * as z from 'zod'
import { InvalidParameterError } from './errors.ts'

/**
 * Parses the parameters of a mutating request. Like GitLab, accepts JSON, a form or the query string. In forms and
 * queries, `position[new_line]` nests and all values are strings, so schemas use `z.coerce` for numbers.
 */
export async function bodyOf<Shape>(context: Context, shape: z.ZodType<Shape>): Promise<Shape> {
  const fromQuery = nested(Object.entries(context.req.query()))
  const parsed = shape.safeParse({ ...fromQuery, ...(await readBody(context)) })
  if (parsed.success) return parsed.data
  const told = parsed.error.issues.map(({ path, code, message }) => {
    const [first = '', ...rest] = path.map(String)
    const name = `${first}${rest.map((part) => `[${part}]`).join('')}`
    return `${name} ${code === 'invalid_type' && message.includes('received undefined') ? 'is missing' : 'is invalid'}`
  })
  throw new InvalidParameterError(told.join(', '))
}

async function readBody(context: Context): Promise<Record<string, unknown>> {
  const type = context.req.header('content-type') ?? ''
  if (type.startsWith('multipart/form-data') || type.startsWith('application/x-www-form-urlencoded')) {
    const form = await context.req.formData()
    return nested([...form].map(([name, value]) => [name, typeof value === 'string' ? value : '']))
  }
  const text = await context.req.text()
  if (text === '') return {}
  try {
    const value: unknown = JSON.parse(text)
    return value !== null && typeof value === 'object' ? (value as Record<string, unknown>) : {}
  } catch {
    throw new InvalidParameterError('The request body is not valid JSON')
  }
}

function nested(pairs: readonly (readonly [string, string])[]): Record<string, unknown> {
  const result: Record<string, unknown> = {}
  for (const [name, value] of pairs) {
    const match = /^([a-z_]+)\[([a-z_]+)\]$/.exec(name)
    if (match === null) {
      result[name] = value
      continue
    }
    const [, outer = '', inner = ''] = match
    result[outer] = { ...(result[outer] as object | undefined), [inner]: value }
  }
  return result
}

/** A boolean, as JSON or as a form string. */
export const Flag = z.union([z.boolean(), z.enum(['true', 'false']).transform((text) => text === 'true')])
