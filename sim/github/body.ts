import type { Context } from 'hono'
import * as z from 'zod'
import { ApiError, invalid } from './errors.ts'

/** Parses and validates a JSON request body. Fails with 400 or 422, as GitHub does. */
export async function bodyOf<Shape>(context: Context, shape: z.ZodType<Shape>, resource: string): Promise<Shape> {
  const text = await context.req.text()
  const parsed = shape.safeParse(text === '' ? {} : parseJson(text))
  if (parsed.success) return parsed.data
  throw invalid(
    ...parsed.error.issues.map(({ path, code, message }) => ({
      resource,
      field: path.map(String).join('.'),
      code: code === 'invalid_type' && message.includes('received undefined') ? 'missing_field' : 'invalid',
    })),
  )
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text) as unknown
  } catch {
    throw new ApiError(400, 'Problems parsing JSON')
  }
}
