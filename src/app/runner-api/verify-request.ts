import { Problem } from '../../core/model/problem.ts'
import { CLOCK_SKEW_MS, signedText } from '../../core/model/wire.ts'
import { after, type App } from '../app.ts'
import { keys, type RunnerDocument } from '../state/documents.ts'
import { verifySignature } from '../../secrets/signing.ts'

/** A runner's request as received. `bodySha256` is the hex digest of the raw body. */
export interface RunnerRequest {
  readonly method: string
  readonly path: string
  readonly runner: string
  readonly time: string
  readonly nonce: string
  readonly signature: string
  readonly bodySha256: string
}

/** A timestamp is accepted from one skew ahead to one skew behind. The extra second closes the boundary. */
const NONCE_MS = 2 * CLOCK_SKEW_MS + 1_000

const NONCE = /^[A-Za-z0-9_-]{16,128}$/

/**
 * Authenticates a runner's request. Its nonce is stored for as long as its timestamp is valid, which prevents replay.
 * @throws Problem `runner.not-authorized` without saying which part was wrong, or `runner.clock`.
 */
export async function verifyRequest(app: App, request: RunnerRequest): Promise<RunnerDocument> {
  const runner = (await app.store.get<RunnerDocument>(keys.runner(request.runner)))?.value
  const genuine =
    runner !== undefined &&
    runner.revoked === undefined &&
    NONCE.test(request.nonce) &&
    (await verifySignature(runner.signingKey, signedText(request), request.signature))
  if (!genuine) throw notAuthorized()

  const now = await app.store.now()
  const skewMs = Date.parse(request.time) - Date.parse(now)
  if (!(Math.abs(skewMs) <= CLOCK_SKEW_MS)) {
    throw new Problem({
      code: 'runner.clock',
      what: `the clock of runner "${runner.id}" reads ${request.time}, but the app's reads ${now}`,
      remedy:
        "Synchronize the runner's clock (chrony or systemd-timesyncd). The clocks may differ by at most two minutes.",
      retry: 'later',
    })
  }
  const seen = await app.store.put(keys.nonce(runner.id, request.nonce), { at: now }, undefined, {
    expiresAt: after(now, NONCE_MS),
  })
  if (seen === undefined) throw notAuthorized()
  return runner
}

function notAuthorized(): Problem {
  return new Problem({
    code: 'runner.not-authorized',
    what: 'this request is not from an enrolled runner',
    remedy: 'Enrol the runner again with a new token: slipway token create, then slipway runner enroll.',
    retry: 'never',
  })
}
