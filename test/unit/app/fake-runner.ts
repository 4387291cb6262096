import { createHash, randomBytes } from 'node:crypto'
import type { Hono } from 'hono'
import { createToken } from '../../../src/app/runner-api/enroll-runner.ts'
import { digest } from '../../../src/core/base/canonical.ts'
import { type Facts, noFacts } from '../../../src/core/model/facts.ts'
import type { JobRequest } from '../../../src/core/model/job.ts'
import { PLANNER } from '../../../src/core/model/plan.ts'
import type { ProblemFields } from '../../../src/core/base/problem.ts'
import type { RunEvent, RunEventBody } from '../../../src/core/model/run-event.ts'
import {
  signedResponseText,
  type EventsResponse,
  type PollResponse,
  signedText,
} from '../../../src/core/protocol/wire.ts'
import { buildHandler } from '../../../src/http/handler.ts'
import { jobText, newSigningKey, type Signer, signerFrom, verifySignature } from '../../../src/secrets/signing.ts'
import type { Harness } from './harness.ts'
import type { ReportedConfig } from '../../../src/core/model/runner-policy.ts'

export const GIT_KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIDmNnzyqDGrWQSGRz6JYCJFOKIGHsXeoaEXBnNGiCJmw'

const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex')

export interface Answer<T> {
  readonly status: number
  readonly body: T & { problem?: ProblemFields }
}

/** A runner that only speaks the wire protocol: it signs requests and verifies responses. */
export interface FakeRunner {
  readonly name: string
  readonly handler: Hono
  readonly signer: Signer
  ask<T>(path: string, body: unknown, tamper?: Readonly<Record<string, string>>): Promise<Answer<T>>
  poll(options?: {
    readonly idle?: boolean
    readonly facts?: Readonly<Record<string, string>>
    readonly planners?: readonly number[]
    readonly clusters?: readonly string[]
    readonly config?: ReportedConfig
    readonly watches?: true
    readonly maintenance?: readonly string[]
  }): Promise<Answer<PollResponse>>
  /** Polls and returns the job, after verifying its signature. */
  take(): Promise<{ order: JobRequest; fence: number }>
  events(job: string, fence: number, events: readonly RunEvent[], log?: string): Promise<Answer<EventsResponse>>
  facts(facts: Facts): Promise<Answer<object>>
}

export async function enrolled(h: Harness, name = 'closet'): Promise<FakeRunner> {
  const { token } = await createToken(h.app, [h.forge.repo])
  return enrolledAt(buildHandler(h.app), { name, token, repository: h.forge.repo.id, now: () => h.app.store.now() })
}

/** Enrolls with any app that `handler` reaches. `now` is that app's clock. */
export async function enrolledAt(
  handler: Hono,
  { name, token, repository, now }: { name: string; token: string; repository: string; now: () => Promise<string> },
): Promise<FakeRunner> {
  const signer = await signerFrom(await newSigningKey())
  const enrollment = await handler.request('/runner/v1/enroll', {
    method: 'POST',
    headers: { authorization: `Bearer ${token}` },
    body: JSON.stringify({ wire: 1, name, signingKey: signer.publicKey, gitKey: GIT_KEY }),
  })
  if (enrollment.status !== 200) throw new Error(await enrollment.text())
  const { appKey } = (await enrollment.json()) as { appKey: string }
  let newest: Record<string, string> = {}

  const runner: FakeRunner = {
    name,
    handler,
    signer,
    async ask<T>(path: string, body: unknown, tamper: Readonly<Record<string, string>> = {}): Promise<Answer<T>> {
      const text = JSON.stringify(body)
      const time = await now()
      const nonce = randomBytes(18).toString('base64url')
      const request = { method: 'POST', path, time, nonce, bodySha256: sha256(text) }
      const headers = {
        'slipway-runner': name,
        'slipway-time': time,
        'slipway-nonce': nonce,
        'slipway-signature': await signer.sign(signedText(request)),
        ...tamper,
      }
      const response = await handler.request(path, { method: 'POST', headers, body: text })
      const answer = await response.text()
      const signed = signedResponseText({
        nonce: headers['slipway-nonce'],
        status: response.status,
        bodySha256: sha256(answer),
      })
      if (!(await verifySignature(appKey, signed, response.headers.get('slipway-signature') ?? ''))) {
        throw new Error(`an answer that is not signed: ${answer}`)
      }
      return { status: response.status, body: JSON.parse(answer) as Answer<T>['body'] }
    },
    poll: (options = {}) =>
      runner.ask('/runner/v1/poll', {
        wire: 1,
        version: '0.1.0',
        planners: options.planners ?? [PLANNER],
        idle: options.idle ?? true,
        facts: options.facts ?? newest,
        clusters: options.clusters,
        config: options.config,
        watches: options.watches,
        maintenance: options.maintenance,
      }),
    async take() {
      const { body } = await runner.poll()
      if (!body.job) throw new Error(`no job: ${JSON.stringify(body)}`)
      const { order, fence, signature } = body.job
      if (!(await verifySignature(appKey, jobText(fence, order), signature)))
        throw new Error('a job that is not signed')
      return { order: JSON.parse(order) as JobRequest, fence }
    },
    events: (job, fence, events, log) =>
      runner.ask(`/runner/v1/jobs/${job}/events`, { fence, events, ...(log === undefined ? {} : { log }) }),
    facts(facts) {
      newest = { ...newest, [`${repository}/${facts.cluster}`]: digest(facts) }
      return runner.ask('/runner/v1/facts', { repository, facts })
    },
  }
  return runner
}

/** Adds sequence numbers and timestamps to events, as the runner does. */
export function numbered(bodies: readonly RunEventBody[], first = 1): readonly RunEvent[] {
  return bodies.map((body, i) => ({ ...body, seq: first + i, at: '2026-11-21T12:00:00.000Z' }))
}

export function emptyFacts(cluster: string, runner = 'closet', takenAt = '2026-11-21T12:00:00.000Z'): Facts {
  return { ...noFacts(cluster), runner, takenAt }
}

/** An interrupted first build of `home`, with VMs that have since left the spec, so that the plan destroys them. */
export function factsWithStrays(strays: Facts['strays']): Facts {
  const disks = [{ volume: 'local-zfs:vm-401-disk-0', sizeGiB: 40 }]
  const vm = { connection: 'lab', node: 'pve1', vmid: 401, name: 'cp-1', cores: 4, memoryMiB: 8192, disks }
  return {
    ...emptyFacts('home'),
    machines: { 'cp-1': { vm: { ...vm, owner: 'this-cluster', running: false } } },
    strays,
  }
}
