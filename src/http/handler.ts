import { type Context, Hono } from 'hono'
import { hostedForge } from '../core/model/forges.ts'
import type { App } from '../app/app.ts'
import { countClusters } from '../app/state/cluster-counts.ts'
import { listAll } from '../app/state/update-document.ts'
import { rejectingForges } from '../app/events/forge-access.ts'
import { receiveWebhook } from '../app/events/receive-webhook.ts'
import { storeProbe } from '../app/state/store-health.ts'
import { Problem } from '../core/base/problem.ts'
import type { ForgeName } from '../ports/forge.ts'
import { adminApi } from './admin-api.ts'
import { hasBearerToken } from './bearer-token.ts'
import { type Counters, counters } from './counters.ts'
import { dashboardRoutes } from './dashboard/routes.ts'
import type { DashboardOptions } from './dashboard/sign-in.ts'
import { isIpAddress } from './ip-address.ts'
import { bodyBudget, rawBody } from './raw-body.ts'
import { runnerApi } from './runner-api.ts'

/** GitHub caps payloads at 25 MB, and GitLab's limits are lower. */
const WEBHOOK_BYTES = 26_000_000

/** The memory for all bodies that are not yet authenticated: one of the largest size, and many ordinary ones. */
const WEBHOOK_BUDGET_BYTES = 34_000_000
const RUNNER_BUDGET_BYTES = 32_000_000
const SIGN_IN_BUDGET_BYTES = 1_000_000

/** Forges give up on a delivery after at most 10 seconds. A runner may have a slow uplink. */
const WEBHOOK_TIMEOUT_MS = 15_000
const RUNNER_TIMEOUT_MS = 120_000

const STATUS: Readonly<Record<string, 408 | 413 | 503>> = {
  'http.body-timeout': 408,
  'http.too-large': 413,
  'http.busy': 503,
}

const SECURITY_HEADERS: Readonly<Record<string, string>> = {
  'content-security-policy':
    "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'",
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'no-referrer',
}

export interface HandlerOptions {
  /** Bearer token of the admin API, which is off without one. */
  readonly adminToken?: string
  /** Bearer token for `/metrics`, which is public without one. */
  readonly metricsToken?: string
  /** How users sign in to the dashboard, which is off without this. */
  readonly dashboard?: DashboardOptions | undefined
}

/** All of the app's routes as one runtime-neutral `fetch` handler. */
export function buildHandler(app: App, options: HandlerOptions = {}): Hono {
  const probeStore = storeProbe(app.store)
  const counter = counters()
  const handler = baseHandler(app, { ...SECURITY_HEADERS, 'strict-transport-security': 'max-age=31536000' })

  handler.use('/webhooks/*', bodyBudget(WEBHOOK_BUDGET_BYTES, WEBHOOK_TIMEOUT_MS))
  handler.post('/webhooks/:forge', async (c) => {
    const forge = hostedForge(c.req.param('forge'))
    return forge === undefined ? c.notFound() : webhook(app, counter, forge, c)
  })
  handler.use('/runner/v1/*', async (c, next) => {
    await next()
    counter.count('slipway_runner_requests_total', String(c.res.status))
  })
  handler.use('/runner/v1/*', bodyBudget(RUNNER_BUDGET_BYTES, RUNNER_TIMEOUT_MS))
  handler.route('/runner/v1', runnerApi(app))
  handler.route('/admin/v1', adminApi(app, options.adminToken))
  handler.use('/sign-in', bodyBudget(SIGN_IN_BUDGET_BYTES, WEBHOOK_TIMEOUT_MS))
  handler.route('/', dashboardRoutes(app, options.dashboard))
  handler.get('/healthz', async (c) => {
    try {
      const time = await probeStore()
      const problems = (await rejectingForges(app)).map((rejection) => ({ code: 'forge.unauthorized', ...rejection }))
      // Only a monitor asks for `strict`. A restart would not fix the credentials, and runners still need the app.
      const ok = problems.length === 0 || c.req.query('strict') === undefined
      return c.json({ ok, time, ...(problems.length > 0 && { problems }) }, ok ? 200 : 503, {
        'cache-control': 'no-store',
      })
    } catch (error) {
      app.log.error('health check failed: cannot read or write the store', { error })
      return c.json({ ok: false }, 503)
    }
  })
  handler.get('/metrics', async (c) => {
    if (options.metricsToken !== undefined && !hasBearerToken(c.req.raw, options.metricsToken))
      return c.text('A bearer token is required.\n', 401, { 'www-authenticate': 'Bearer' })
    return c.text(await metrics(app, counter))
  })
  return handler
}

/**
 * The dashboard alone, for a listener on the LAN. Every page needs a session, also that of a run. It sends no HSTS
 * header, which would force HTTPS on the machine's other ports too.
 */
export function buildDashboardHandler(app: App, options: DashboardOptions): Hono {
  const ownName = new URL(app.settings.publicUrl).hostname
  const handler = baseHandler(app, SECURITY_HEADERS)
  // A web page can point its own name at this address (DNS rebinding), but it cannot send an IP address as the host.
  handler.use('*', async (c, next) => {
    const { hostname } = new URL(c.req.url)
    if (hostname === ownName || isIpAddress(hostname)) return next()
    return c.text('Unknown host name. Use the IP address, or set SLIPWAY_PUBLIC_URL to this URL.\n', 421)
  })
  handler.use('/sign-in', bodyBudget(SIGN_IN_BUDGET_BYTES, WEBHOOK_TIMEOUT_MS))
  return handler.route('/', dashboardRoutes(app, { ...options, privateRuns: true }))
}

/** A handler without routes, which sets these headers on every response and turns errors into responses. */
function baseHandler(app: App, headers: Readonly<Record<string, string>>): Hono {
  const handler = new Hono()
  handler.use('*', async (c, next) => {
    await next()
    for (const [name, value] of Object.entries(headers)) c.res.headers.set(name, value)
  })
  handler.notFound((c) => c.text('Not found.\n', 404))
  handler.onError((error, c) => {
    if (error instanceof Problem && error.code in STATUS) return c.text(`${error.what}\n`, STATUS[error.code])
    app.log.error('request failed', { path: c.req.path, error })
    return c.text('Internal server error.\n', 500)
  })
  return handler
}

async function webhook(app: App, counter: Counters, forge: ForgeName, c: Context): Promise<Response> {
  const body = await rawBody(c, WEBHOOK_BYTES)
  const received = await receiveWebhook(app, forge, { headers: Object.fromEntries(c.req.raw.headers), body })
  counter.count('slipway_webhooks_total', received.outcome)
  if (received.outcome === 'refused') {
    app.log.warn('webhook rejected', { forge, why: received.why })
    return new Response('refused\n', { status: 401 })
  }
  // Forges disable webhooks that return errors, so ignored events are accepted too.
  return new Response(`${received.outcome}\n`, { status: 202 })
}

async function metrics(app: App, counter: Counters): Promise<string> {
  const states = await countClusters(app)
  const waiting = await listAll(app.store, 'inbox/')
  return [
    ...counter.lines(),
    '# HELP slipway_clusters Clusters, by the state of their newest job.',
    '# TYPE slipway_clusters gauge',
    ...[...states].map(([state, count]) => `slipway_clusters{state="${state}"} ${count}`),
    '# HELP slipway_inbox Webhooks waiting to be processed.',
    '# TYPE slipway_inbox gauge',
    `slipway_inbox ${waiting.length}`,
    '',
  ].join('\n')
}
