import type { RequestContext } from '@kubernetes/client-node'
import { ResponseContext, SelfDecodingBody } from '@kubernetes/client-node/dist/gen/http/http.js'
import { type Agent, request } from 'undici'
import { parseBody } from '../../../src/core/base/json.ts'
import { messageOf, Problem } from '../../../src/core/base/problem.ts'
import type { Clock } from '../../../src/ports/clock.ts'
import { redact, redactStart } from '../../../src/secrets/redact.ts'
import { httpsAgent, type Dial, type ServerTrust } from '../https-agent.ts'
import { repeatRead } from '../repeat-read.ts'

/** The API server itself times a request out after 60 s. */
const RESPONSE_TIMEOUT_MS = 65_000
/** A list page of 500 large objects is a few MB. */
const MAX_RESPONSE_BYTES = 32 * 1024 * 1024
/**
 * Delays before each retry of a 403 or 429. An API server that has just started forbids everything, even to
 * administrators, until it has loaded the RBAC rules.
 */
const RETRY_DELAYS_MS = [500, 2_000, 5_000] as const

/** An error response from the API server, or a request that got no response. */
export class KubeApiError extends Problem {
  /** HTTP status; 0 if there was no response. */
  readonly status: number
  constructor(status: number, what: string, cause?: unknown) {
    super(
      {
        code: status === 0 ? 'kube.unreachable' : status === 401 ? 'kube.credentials' : 'kube.refused',
        what,
        retry: status === 0 || status >= 500 || [403, 409, 429].includes(status) ? 'now' : 'later',
        ...(status === 0 ? { remedy: 'Check that the control plane is up and its address is reachable.' } : {}),
      },
      { cause },
    )
    this.status = status
  }
}

export function hasStatus(error: unknown, status: number): boolean {
  return error instanceof KubeApiError && error.status === status
}

/** No response, or a failure of the server rather than a rejection of the request. */
function isServerFailure(error: unknown): boolean {
  return error instanceof KubeApiError && (error.status === 0 || error.status >= 500)
}

export interface KubeCredentials {
  readonly clientCertificate?: NonNullable<ServerTrust['clientCertificate']>
  readonly token?: string
}

/** An API server, how to verify it, and how to authenticate to it. */
export interface KubeAccess {
  readonly server: string
  readonly trust: Omit<ServerTrust, 'clientCertificate'>
  /** Called for every request, because a token can expire during a run. */
  credentials(signal: AbortSignal): Promise<KubeCredentials>
  /** Replaces a failure with a more specific problem. A request that it explains is not repeated. */
  explain?(failure: Problem): Problem | undefined
}

export interface RawResponse {
  readonly status: number
  /** The `Warning` headers. */
  readonly warnings: readonly string[]
  readonly body: Buffer
}

export interface KubeTransport {
  /**
   * Repeats a GET that failed in passing.
   * @throws KubeApiError for a status of 300 or more, or no response.
   */
  send(context: RequestContext): Promise<ResponseContext>
  /**
   * Sends a request once and returns any response, so that no error can quote its body.
   * @throws KubeApiError if there is no response.
   */
  exchange(context: RequestContext): Promise<RawResponse>
  /** Aborted by `close`. */
  readonly closed: AbortSignal
  close(): Promise<void>
}

/**
 * The HTTP layer under `@kubernetes/client-node`. Unlike the library's default, it connects through `dial`, bounds
 * the response's time and size, follows no redirect, and redacts error messages.
 */
export function kubeTransport(access: KubeAccess, dial: Dial, clock: Clock): KubeTransport {
  const { server, trust } = access
  const lifetime = new AbortController()
  /** By client certificate, which an exec plugin can renew. */
  const agents = new Map<string | undefined, Agent>()

  function agentFor({ clientCertificate }: KubeCredentials): Agent {
    const agent =
      agents.get(clientCertificate?.cert) ??
      httpsAgent(dial, { ...trust, ...(clientCertificate && { clientCertificate }) }, RESPONSE_TIMEOUT_MS)
    agents.set(clientCertificate?.cert, agent)
    return agent
  }

  async function sendOnce(context: RequestContext, signal: AbortSignal): Promise<RawResponse> {
    try {
      const body: unknown = context.getBody()
      const credentials = await access.credentials(signal)
      const { token } = credentials
      const response = await request(context.getUrl(), {
        method: context.getHttpMethod(),
        headers: { ...context.getHeaders(), ...(token === undefined ? {} : { authorization: `Bearer ${token}` }) },
        body: typeof body === 'string' ? body : null,
        dispatcher: agentFor(credentials),
        signal,
      })
      const chunks: Buffer[] = []
      let size = 0
      for await (const chunk of response.body as AsyncIterable<Buffer>) {
        size += chunk.length
        if (size > MAX_RESPONSE_BYTES) throw new Error('the response is too large')
        chunks.push(chunk)
      }
      const warnings = [response.headers['warning'] ?? []].flat()
      return { status: response.statusCode, warnings, body: Buffer.concat(chunks) }
    } catch (error) {
      if (error instanceof Problem) throw access.explain?.(error) ?? error
      if (signal.aborted) throw error
      const reason = messageOf(error)
      throw new KubeApiError(0, `${describe(context)} at ${server}: ${redact(reason)}`, error)
    }
  }

  async function sendUntilAdmitted(context: RequestContext, signal: AbortSignal): Promise<ResponseContext> {
    const isEviction = context.getHttpMethod() === 'POST' && context.getUrl().endsWith('/eviction')
    for (let attempt = 0; ; attempt++) {
      const { status, body } = await sendOnce(context, signal)
      if (status < 300) return new ResponseContext(status, {}, new SelfDecodingBody(Promise.resolve(body)))
      // Neither status has an effect, so any request can be repeated. For an eviction, 429 is the result.
      const delay = status === 403 || (status === 429 && !isEviction) ? RETRY_DELAYS_MS[attempt] : undefined
      const { message } = parseBody(body.toString('utf8'))
      const reason = typeof message === 'string' ? message : `HTTP ${status}`
      const failure = new KubeApiError(status, `${describe(context)}: ${redactStart(reason, 1_000)}`)
      const explained = access.explain?.(failure)
      if (delay === undefined || explained !== undefined) throw explained ?? failure
      await clock.sleep(delay, signal)
    }
  }

  const signalOf = (context: RequestContext): AbortSignal =>
    AbortSignal.any([lifetime.signal, context.getSignal() ?? lifetime.signal])

  return {
    closed: lifetime.signal,
    exchange: (context) => sendOnce(context, signalOf(context)),
    async send(context) {
      const signal = signalOf(context)
      const send = (): Promise<ResponseContext> => sendUntilAdmitted(context, signal)
      return context.getHttpMethod() === 'GET' ? await repeatRead(clock, send, isServerFailure, signal) : await send()
    },
    async close() {
      lifetime.abort()
      await Promise.all([...agents.values()].map((agent) => agent.destroy()))
    },
  }
}

function describe(context: RequestContext): string {
  return `${context.getHttpMethod()} ${new URL(context.getUrl()).pathname}`
}
