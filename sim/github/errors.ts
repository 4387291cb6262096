import type { Context } from 'hono'
import type { ContentfulStatusCode } from 'hono/utils/http-status'

const DOCUMENTATION = 'https://docs.github.com/rest'

export interface FieldError {
  readonly resource: string
  readonly field?: string
  readonly code: string
  readonly message?: string
}

/** An error response in GitHub's format: `message`, `documentation_url`, `status` and, for 422, `errors`. */
export class ApiError extends Error {
  readonly status: ContentfulStatusCode
  readonly errors: readonly FieldError[] | undefined

  constructor(status: ContentfulStatusCode, message: string, errors?: readonly FieldError[]) {
    super(message)
    this.status = status
    this.errors = errors
  }
}

export const notFound = (): ApiError => new ApiError(404, 'Not Found')
export const badCredentials = (): ApiError => new ApiError(401, 'Bad credentials')
export const notAccessible = (): ApiError => new ApiError(403, 'Resource not accessible by integration')
export const invalid = (...errors: readonly FieldError[]): ApiError => new ApiError(422, 'Validation Failed', errors)

export function errorResponse(context: Context, refusal: ApiError): Response {
  const { status, message, errors } = refusal
  return context.json(
    { message, ...(errors === undefined ? {} : { errors }), documentation_url: DOCUMENTATION, status: `${status}` },
    status,
  )
}
