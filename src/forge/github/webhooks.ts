import { Webhooks } from '@octokit/webhooks'
import type { Probot } from 'probot'
import { tryJson } from '../../core/base/json.ts'
import { isRecord } from '../../core/base/records.ts'
import type { ForgeEvent, ForgeWebhooks } from '../../ports/forge.ts'
import type { GithubConfig } from './client.ts'
import { HANDLED_EVENTS, registerHandlers } from './event-handlers.ts'

type Delivery = Parameters<Probot['receive']>[0]

/**
 * Verifies a delivery and passes it to Probot's handlers. The caller stores the resulting event in the inbox before it
 * responds. Probot's own middleware is not used: it knows one secret only, and responds even if a handler is still running.
 */
export function githubWebhooks({ apiUrl, webhookSecrets }: GithubConfig): ForgeWebhooks {
  const verifiers = webhookSecrets.map((secret) => new Webhooks({ secret }))
  // Keyed by payload, because a redelivery has the same id and may arrive at the same time.
  const events = new WeakMap<object, ForgeEvent>()
  let probot: Promise<Probot> | undefined

  async function createProbot(): Promise<Probot> {
    // An app that polls receives no webhook, and saves the memory.
    const library = await import('probot')
    // The handlers call no API. With the App's key instead of a token, Probot would build a client for every delivery.
    const app = new library.Probot({ githubToken: 'unused', baseUrl: apiUrl, logLevel: 'fatal' })
    registerHandlers(app, (payload, event) => void events.set(payload, event))
    return app
  }

  return {
    async receive({ headers, body }) {
      const delivery = headers['x-github-delivery'] ?? ''
      const signature = headers['x-hub-signature-256'] ?? ''
      if (!/^[\w-]{1,100}$/.test(delivery) || !/^sha256=[0-9a-f]{64}$/.test(signature))
        return { kind: 'refused', why: 'the delivery id or the signature is missing' }
      const text = exactText(body)
      if (text === undefined || text === '') return { kind: 'refused', why: 'the body is empty or not UTF-8' }
      const verdicts = await Promise.all(verifiers.map((verifier) => verifier.verify(text, signature)))
      if (!verdicts.includes(true)) return { kind: 'refused', why: 'the signature does not match' }

      // The header is not signed, and Probot would take `issue_comment.created` as a name whatever the payload's action.
      const name = HANDLED_EVENTS.find((handled) => handled === headers['x-github-event'])
      const payload = tryJson(text)
      if (name === undefined || !isRecord(payload)) return { kind: 'ignored', delivery }
      probot ??= createProbot()
      // The handlers validate the fields that they read.
      await (await probot).receive({ id: delivery, name, payload } as Delivery)
      const event = events.get(payload)
      return event === undefined ? { kind: 'ignored', delivery } : { kind: 'event', event }
    },
  }
}

/** The verifier takes a string, so decode only bodies that encode back to the same bytes. */
function exactText(body: Uint8Array): string | undefined {
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(body)
  } catch {
    return undefined
  }
}
