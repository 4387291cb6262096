import { createHash, randomBytes } from 'node:crypto'
import { isIP } from 'node:net'
import * as z from 'zod'
import { tryJson } from '../../src/core/base/json.ts'
import { isProblem, messageOf, Problem } from '../../src/core/base/problem.ts'
import { describeIssues } from '../../src/core/base/stored.ts'
import { type RolloutsRequest, RolloutsResponse } from '../../src/core/protocol/rollouts.ts'
import {
  signedResponseText,
  DeployKeyRemovalResponse,
  DeployKeyResponse,
  type DeployKeyOutcome,
  type DeployKeyRemoval,
  EnrollResponse,
  ErrorResponse,
  EventsResponse,
  PollResponse,
  signedText,
  type EnrollRequest,
  type EventsRequest,
  type PollRequest,
  type PreviewReport,
  type RotationReport,
  type UpdatesLeaseRequest,
  UpdatesLeaseResponse,
  type UpdatesReport,
} from '../../src/core/protocol/wire.ts'
import { type VolumesReport, VolumesResponse } from '../../src/core/protocol/volumes.ts'
import type { Facts } from '../../src/core/model/facts.ts'
import { signerFrom, verifySignature } from '../../src/secrets/signing.ts'
import type { Clock } from '../../src/ports/clock.ts'

/** The app serves requests from memory and its database, so this is generous. */
export const REQUEST_TIMEOUT_MS = 20_000
/** The app's responses are small. A larger one comes from some other server. */
const MAX_RESPONSE_BYTES = 1024 * 1024

/** The runner's client for the app. Every call is outbound, signed in both directions, and bounded in time and size. */
export interface AppClient {
  poll(request: PollRequest): Promise<PollResponse>
  events(job: string, request: EventsRequest): Promise<z.infer<typeof EventsResponse>>
  facts(repository: string, facts: Facts): Promise<void>
  registerDeployKey(request: {
    readonly job: string
    readonly fence: number
    readonly cluster: string
    readonly title: string
    readonly publicKey: string
  }): Promise<DeployKeyOutcome>
  removeDeployKey(request: DeployKeyRemoval): Promise<DeployKeyOutcome>
  /** Reports the result of a rotation action. */
  rotation(report: RotationReport): Promise<void>
  /** Returns the lease's fence, or why the app refuses it. */
  leaseForUpdates(request: UpdatesLeaseRequest): Promise<number | Problem>
  reportUpdates(report: UpdatesReport): Promise<void>
  reportPreview(report: PreviewReport): Promise<void>
  reportVolumes(report: VolumesReport): Promise<VolumesResponse>
  /** Reports the results of rollouts, and returns those to watch. An app of an earlier release has none. */
  rollouts(request: RolloutsRequest): Promise<RolloutsResponse>
}

/** Carries a request to the app: `fetch`, or the app's own handler if both run in one process. */
export type AppTransport = (url: URL, init: RequestInit) => Promise<Response>

export interface AppIdentity {
  readonly app: string
  readonly runner: string
  /** SPKI DER in base64, pinned at enrollment. */
  readonly appKey: string
}

/**
 * @param signingKey - The runner's own Ed25519 key, PKCS#8 PEM.
 * @throws Problem `runner.app-http` for a non-loopback URL without TLS.
 */
export async function appClient(
  identity: AppIdentity,
  signingKey: string,
  clock: Clock,
  transport: AppTransport = fetch,
): Promise<AppClient> {
  const base = appAddress(identity.app)
  const signer = await signerFrom(signingKey)

  async function call<T>(path: string, body: unknown, schema: z.ZodType<T>): Promise<T> {
    const text = JSON.stringify(body)
    const time = new Date(clock.now()).toISOString()
    const nonce = randomBytes(18).toString('base64url')
    const signature = await signer.sign(signedText({ method: 'POST', path, time, nonce, bodySha256: sha256(text) }))
    const answer = await post(transport, new URL(path, base), text, {
      'slipway-runner': identity.runner,
      'slipway-time': time,
      'slipway-nonce': nonce,
      'slipway-signature': signature,
    })
    const expected = signedResponseText({ nonce, status: answer.status, bodySha256: sha256(answer.text) })
    const signed = await verifySignature(identity.appKey, expected, answer.signature)
    if (answer.status >= 400) {
      const failure = ErrorResponse.safeParse(tryJson(answer.text))
      if (failure.data?.problem.code === 'wire.malformed') throw incompatible(failure.data.problem.what, 'app')
      // While its database restarts, the app is as good as unreachable, and a step must outlast that.
      if (failure.data?.problem.code === 'store.unavailable')
        throw new Problem({ ...clean(failure.data.problem), retry: 'now' })
      if (failure.success) throw new Problem(clean(failure.data.problem))
      throw unreachable(path, `HTTP ${answer.status}`)
    }
    if (!signed)
      throw new Problem({
        code: 'runner.app-signature',
        what: `the response to ${path} is not signed by the app that this runner was enrolled with`,
        remedy:
          'If the app has a new signing key, enroll this runner again. Otherwise, check which server responds at that URL.',
        retry: 'later',
      })
    const parsed = schema.safeParse(tryJson(answer.text))
    if (parsed.success) return parsed.data
    throw incompatible(
      `the response to ${path} does not follow the wire protocol: ${describeIssues(parsed.error)}`,
      'runner',
    )
  }

  let hasRollouts = true

  return {
    async poll(current) {
      const { watches, config, maintenance, ...basic } = current
      // An app of an earlier release rejects the fields that it does not know, and works without them. It cannot pause
      // one cluster, so the runner takes no job at all.
      const request = { ...basic, idle: basic.idle && maintenance === undefined }
      const variants = [
        maintenance && current,
        watches && { ...request, config, watches },
        config && { ...request, config },
      ].filter((one) => one !== undefined)
      for (const variant of variants) {
        const response = await call('/runner/v1/poll', variant, PollResponse).catch((error: unknown) => {
          if (!isProblem(error, 'wire.malformed')) throw error
        })
        if ('watches' in variant) hasRollouts = response !== undefined
        if (response !== undefined) return response
      }
      return call('/runner/v1/poll', request, PollResponse)
    },
    rollouts: async (request) =>
      hasRollouts ? call('/runner/v1/rollouts', request, RolloutsResponse) : { clusters: [] },
    events: (job, request) => call(`/runner/v1/jobs/${encodeURIComponent(job)}/events`, request, EventsResponse),
    facts: async (repository, facts) => void (await call('/runner/v1/facts', { repository, facts }, z.unknown())),
    registerDeployKey: (request) => call('/runner/v1/deploy-keys', request, DeployKeyResponse),
    removeDeployKey: (request) => call('/runner/v1/deploy-keys/remove', request, DeployKeyRemovalResponse),
    rotation: async (report) => void (await call('/runner/v1/rotations', report, z.unknown())),
    async leaseForUpdates(request) {
      const response = await call('/runner/v1/updates/lease', request, UpdatesLeaseResponse)
      return 'fence' in response ? response.fence : new Problem(clean(response.problem))
    },
    reportPreview: async (report) => void (await call('/runner/v1/previews', report, z.unknown())),
    reportVolumes: (report) => call('/runner/v1/volumes', report, VolumesResponse),
    reportUpdates: async (report) => void (await call('/runner/v1/updates', report, z.unknown())),
  }
}

/** Enrolls with a one-time token. The response carries the app's public key, which the caller pins. */
export async function enrollAtApp(
  app: string,
  token: string,
  request: EnrollRequest,
  transport: AppTransport = fetch,
): Promise<z.infer<typeof EnrollResponse>> {
  const answer = await post(transport, new URL('/runner/v1/enroll', appAddress(app)), JSON.stringify(request), {
    authorization: `Bearer ${token}`,
  })
  if (answer.status >= 400) {
    const failure = ErrorResponse.safeParse(tryJson(answer.text))
    throw failure.success
      ? new Problem(clean(failure.data.problem))
      : unreachable('/runner/v1/enroll', `HTTP ${answer.status}`)
  }
  return EnrollResponse.parse(tryJson(answer.text))
}

/** Requires HTTPS, except on loopback (the tour, or a reverse proxy on the same host). */
function appAddress(app: string): URL {
  const url = new URL(app)
  const host = url.hostname.replace(/^\[|\]$/g, '')
  const local = host === 'localhost' || host === '::1' || (isIP(host) === 4 && host.startsWith('127.'))
  if (url.protocol !== 'https:' && !(url.protocol === 'http:' && local))
    throw new Problem({
      code: 'runner.app-http',
      what: `the app's URL ${url.origin} does not use TLS`,
      remedy: 'Use its https:// URL.',
      retry: 'never',
    })
  return url
}

async function post(
  transport: AppTransport,
  url: URL,
  body: string,
  headers: Readonly<Record<string, string>>,
): Promise<{ readonly status: number; readonly text: string; readonly signature: string }> {
  try {
    const response = await transport(url, {
      method: 'POST',
      body,
      headers: { 'content-type': 'application/json', ...headers },
      redirect: 'error',
      signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
    })
    const bytes = await readLimited(response.body)
    return {
      status: response.status,
      text: new TextDecoder().decode(bytes),
      signature: response.headers.get('slipway-signature') ?? '',
    }
  } catch (error) {
    throw unreachable(url.pathname, messageOf(error), error)
  }
}

/** Reads a response body, up to the size limit. */
async function readLimited(body: AsyncIterable<Uint8Array> | null): Promise<Buffer> {
  const parts: Uint8Array[] = []
  let size = 0
  for await (const part of body ?? []) {
    size += part.length
    if (size > MAX_RESPONSE_BYTES) throw new Error('the response is too large')
    parts.push(part)
  }
  return Buffer.concat(parts)
}

/** Both sides reject fields that they do not know, so the side that rejects a message is most likely the older one. */
function incompatible(what: string, older: 'app' | 'runner'): Problem {
  return new Problem({
    code: 'wire.malformed',
    what: `${what}; the ${older} is probably outdated`,
    remedy: `Upgrade the ${older}, so that the app and the runner are the same release.`,
    retry: 'never',
  })
}

function unreachable(path: string, why: string, cause?: unknown): Problem {
  return new Problem(
    {
      code: 'runner.app-unreachable',
      what: `request to the app failed (${path}): ${why}`,
      remedy: 'The runner will retry. Check that the app is running and that its URL is correct.',
      retry: 'now',
    },
    { cause },
  )
}

function clean(problem: z.infer<typeof ErrorResponse>['problem']): ConstructorParameters<typeof Problem>[0] {
  const { where, remedy, ...rest } = problem
  return { ...rest, ...(where === undefined ? {} : { where }), ...(remedy === undefined ? {} : { remedy }) }
}

function sha256(text: string): string {
  return createHash('sha256').update(text).digest('hex')
}
