import { FORGES, type HostedForgeName } from '../core/model/forges.ts'
import { DeferredProblem, Problem, type ProblemFields } from '../core/base/problem.ts'
import { redactStart } from '../secrets/redact.ts'

/** The relevant parts of an error from a forge's HTTP client. */
export interface HttpFailure {
  readonly status: number | undefined
  readonly message: string
  /** Seconds to wait before retrying, as requested by the forge. */
  readonly retryAfter?: number | undefined
}

/** Converts an API or network error to a Problem. `operation` describes the request. */
export function forgeProblem(name: HostedForgeName, operation: string, failure: HttpFailure, cause: unknown): Problem {
  const forge = FORGES[name].label
  const { status, retryAfter } = failure
  const detail = redactStart(failure.message, 300)
  const what = `${operation} on ${forge}: ${status === undefined ? detail : `HTTP ${status}, ${detail}`}`
  const options = { cause }
  if (status === 401)
    return new Problem(
      { code: 'forge.unauthorized', what, remedy: `Check the app's credentials for ${forge}.`, retry: 'later' },
      options,
    )
  if (retryAfter !== undefined) {
    const time = new Date(Date.now() + retryAfter * 1_000).toISOString().slice(11, 19)
    const remedy = `No action is needed: the app retries after ${retryAfter} s, at ${time} UTC.`
    return new DeferredProblem({ code: 'forge.rate-limited', what, remedy }, retryAfter * 1_000, options)
  }
  if (status === 403)
    return new Problem(
      {
        code: 'forge.forbidden',
        what,
        remedy: `Grant the app this permission on ${forge}. The guides in docs/how-to list the required permissions.`,
        retry: 'later',
      },
      options,
    )
  if (status === 404)
    return new Problem(
      {
        code: 'forge.not-found',
        what,
        remedy: FORGES[name].accessRemedy,
        retry: 'later',
      },
      options,
    )
  if (status === undefined && /certificate/i.test(detail))
    return new Problem(
      {
        code: 'forge.certificate',
        what,
        remedy: `Check that the certificate of ${forge} is valid. For a private CA, start the app with ${FORGES[name].caVariable ?? 'NODE_EXTRA_CA_CERTS'} set to the path of the CA certificate.`,
        retry: 'later',
      },
      options,
    )
  if (status === undefined || status >= 500)
    return new Problem(
      { code: 'forge.unavailable', what, remedy: 'No action is needed: the app retries.', retry: 'now' },
      options,
    )
  // A conflict comes from a concurrent operation, so it is transient.
  return new Problem({ code: 'forge.refused', what, retry: status === 409 ? 'later' : 'never' }, options)
}

/** A rejection handler for a request whose 403 has a known cause, which it names in place of the general remedy. */
export function explainForbidden(cure: Pick<ProblemFields, 'remedy' | 'retry'>): (error: unknown) => never {
  return (error) => {
    if (!(error instanceof Problem) || error.code !== 'forge.forbidden') throw error
    throw new Problem({ ...error.toJSON(), ...cure }, { cause: error.cause })
  }
}

/** Attempts for an idempotent request, and the delays between them. */
const MAX_ATTEMPTS = 3
const RETRY_DELAYS_MS = [200, 1_000] as const

/** Retries an idempotent request after a transient error. Other writes use {@link ensureExists}. */
export async function withRetry<T>(request: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await request()
    } catch (error) {
      if (!(error instanceof Problem) || error.retry !== 'now' || attempt === MAX_ATTEMPTS) throw error
      await new Promise((resolve) => setTimeout(resolve, RETRY_DELAYS_MS[attempt - 1] ?? 1_000))
    }
  }
}

/**
 * Creates a resource unless it exists. After a transient error it looks the resource up again before it retries,
 * because the request may have succeeded and only its response been lost.
 */
export async function ensureExists<T>(find: () => Promise<T | undefined>, create: () => Promise<T>): Promise<T> {
  const before = await find()
  if (before !== undefined) return before
  try {
    return await create()
  } catch (error) {
    if (!(error instanceof Problem) || error.retry !== 'now') throw error
    const after = await find()
    if (after !== undefined) return after
    return create()
  }
}
