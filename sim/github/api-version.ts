import type { MiddlewareHandler } from 'hono'
import { ApiError } from './errors.ts'

const API_VERSIONS = ['2022-11-28', '2026-03-10'] as const
export type ApiVersion = (typeof API_VERSIONS)[number]

/**
 * Selects the REST API version from `X-GitHub-Api-Version`. Of the breaking changes in 2026-03-10, only the removal of
 * `merge_commit_sha` is simulated.
 * @see https://docs.github.com/rest/about-the-rest-api/api-versions
 */
export function apiVersioning(defaultVersion: ApiVersion): MiddlewareHandler {
  return async (context, next) => {
    const version = context.req.header('x-github-api-version') ?? defaultVersion
    if (!API_VERSIONS.some((supported) => supported === version)) throw new ApiError(400, 'Bad Request')
    await next()
    if (version === '2026-03-10' && context.res.ok && /\/pulls(\/\d+)?$/.test(context.req.path)) {
      const body = JSON.stringify(await context.res.json(), (key, value: unknown) =>
        key === 'merge_commit_sha' ? undefined : value,
      )
      context.res = new Response(body, context.res)
    }
    context.header('x-github-api-version-selected', version)
  }
}
