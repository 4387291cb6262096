import type { SimClock } from '../clock.ts'
import type { FaultPlan } from '../faults.ts'
import type { ForgeFault } from '../forge.ts'

/** GitHub and GitLab both time out a delivery after 10 s. */
const DELIVERY_TIMEOUT_MS = 10_000
/** Delay of the `delayWebhook` fault, in simulated time. */
const WEBHOOK_DELAY_MS = 5_000
/** A webhook held back for reordering is sent after this long if no other follows. */
const REORDER_HOLD_MS = 1_000
/** Deliveries retained for listing and redelivery. GitHub retains three days. */
const KEPT_DELIVERIES = 1_000

export interface Webhook {
  readonly url: string
  readonly event: string
  readonly action: string | undefined
  readonly guid: string
  readonly headers: Readonly<Record<string, string>>
  readonly body: string
  /** Ids of the forge's objects, for its delivery listing. */
  readonly repositoryId?: number
  readonly installationId?: number
  readonly hookId?: number
}

export interface Delivery extends Webhook {
  readonly id: number
  readonly redelivery: boolean
  readonly deliveredAt: string
  /** 0 if there was no response. */
  readonly status: number
  readonly durationMs: number
  readonly responseHeaders: Readonly<Record<string, string>>
  readonly responseBody: string
}

/** Sends webhooks one at a time, in event order unless a fault reorders them, and records each delivery. */
export class Deliveries {
  readonly #clock: SimClock
  readonly #faults: FaultPlan<ForgeFault>
  readonly #delivered: Delivery[] = []
  #preparing: Promise<void> = Promise.resolve()
  #queue: Promise<void> = Promise.resolve()
  readonly #late = new Set<Promise<void>>()
  #held: Webhook | undefined
  #lastId = 0
  #closed = false

  constructor(clock: SimClock, faults: FaultPlan<ForgeFault>) {
    this.#clock = clock
    this.#faults = faults
  }

  /** Queues the webhook that `make` returns, behind those already queued. Sends nothing for `undefined`. */
  prepare(make: () => Promise<Webhook | undefined>): void {
    this.#preparing = this.#preparing.then(async () => {
      if (this.#closed) return
      const webhook = await make()
      if (webhook !== undefined) this.send(webhook)
    })
  }

  send(webhook: Webhook): void {
    const call = `${webhook.event} ${webhook.action ?? ''}`
    if (this.#faults.strikes('dropWebhook', call)) return
    if (this.#faults.strikes('delayWebhook', call)) {
      return this.#later(WEBHOOK_DELAY_MS, () => this.#enqueue(webhook))
    }
    if (this.#held === undefined && this.#faults.strikes('reorderWebhook', call)) {
      this.#held = webhook
      return this.#later(REORDER_HOLD_MS, () => this.#release(webhook))
    }
    this.#enqueue(webhook)
    if (this.#faults.strikes('duplicateWebhook', call)) this.#enqueue(webhook)
    if (this.#held !== undefined) this.#release(this.#held)
  }

  /** Sends a delivery again, with the same guid. */
  redeliver(id: number): boolean {
    const found = this.#delivered.find((delivery) => delivery.id === id)
    if (found === undefined) return false
    this.#enqueue(found, true)
    return true
  }

  /** Oldest first. */
  get all(): readonly Delivery[] {
    return this.#delivered
  }

  async settled(): Promise<void> {
    for (;;) {
      const preparing = this.#preparing
      await preparing
      const queue = this.#queue
      await Promise.all([queue, ...this.#late])
      if (preparing === this.#preparing && queue === this.#queue && this.#late.size === 0) return
    }
  }

  /** Stops sending and waits for deliveries in progress. */
  async close(): Promise<void> {
    this.#closed = true
    await this.#preparing
    await this.#queue
  }

  #later(ms: number, act: () => void): void {
    const waiting: Promise<void> = this.#clock.sleep(ms).then(() => {
      this.#late.delete(waiting)
      act()
    })
    this.#late.add(waiting)
  }

  #release(webhook: Webhook): void {
    if (this.#held !== webhook) return
    this.#held = undefined
    this.#enqueue(webhook)
  }

  #enqueue(webhook: Webhook, redelivery = false): void {
    this.#queue = this.#queue.then(() => (this.#closed ? undefined : this.#deliver(webhook, redelivery)))
  }

  async #deliver(webhook: Webhook, redelivery: boolean): Promise<void> {
    const deliveredAt = new Date(this.#clock.now()).toISOString()
    const started = performance.now()
    const answer = await post(webhook)
    this.#lastId += 1
    const durationMs = Math.round(performance.now() - started)
    this.#delivered.push({ ...webhook, ...answer, id: this.#lastId, redelivery, deliveredAt, durationMs })
    if (this.#delivered.length > KEPT_DELIVERIES) this.#delivered.shift()
  }
}

async function post({
  url,
  headers,
  body,
}: Webhook): Promise<Pick<Delivery, 'status' | 'responseHeaders' | 'responseBody'>> {
  try {
    const response = await fetch(url, {
      method: 'POST',
      headers: { 'content-type': 'application/json', ...headers },
      body,
      redirect: 'manual',
      signal: AbortSignal.timeout(DELIVERY_TIMEOUT_MS),
    })
    const responseHeaders = Object.fromEntries(response.headers)
    return { status: response.status, responseHeaders, responseBody: await response.text() }
  } catch {
    return { status: 0, responseHeaders: {}, responseBody: '' }
  }
}
