import type { Context } from 'hono'
import type { ContentfulStatusCode } from 'hono/utils/http-status'

type Message = string | readonly string[] | Readonly<Record<string, readonly string[]>>

/** An error response in GitLab's format: `{"message":…}` with a string or with errors by field. */
export class ApiError extends Error {
  readonly status: ContentfulStatusCode
  readonly answer: Message

  constructor(status: ContentfulStatusCode, answer: Message) {
    super(typeof answer === 'string' ? answer : JSON.stringify(answer))
    this.status = status
    this.answer = answer
  }
}

/** @param what - e.g. `Project`, `Commit`. */
export const notFound = (what?: string): ApiError =>
  new ApiError(404, what === undefined ? '404 Not found' : `404 ${what} Not Found`)
export const unauthorized = (): ApiError => new ApiError(401, '401 Unauthorized')
export const forbidden = (): ApiError => new ApiError(403, '403 Forbidden')

export function errorResponse(context: Context, { status, answer }: ApiError): Response {
  return context.json({ message: answer }, status)
}

/** An invalid parameter. Unlike other errors, GitLab reports it under `error`. */
export class InvalidParameterError extends Error {}
