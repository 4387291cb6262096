import { describe, expect, test } from 'vitest'
import { keys } from '../../../src/app/state/documents.ts'
import { buildHandler, type HandlerOptions } from '../../../src/http/handler.ts'
import { WEBHOOK_SECRET } from '../app/fake-forge.ts'
import { emptyFacts, enrolled, numbered } from '../app/fake-runner.ts'
import { harness, homeSpec } from '../app/harness.ts'
import { jobOf, merged, SPEC } from '../app/scenario.ts'

const CANARIES = [
  'ghs_canarycanarycanarycanarycanarycanary',
  'AGE-SECRET-KEY-1CANARYCANARYCANARYCANARYCANARYCANARYCANARYCANARYCANARYCANA',
  '-----BEGIN OPENSSH PRIVATE KEY-----\nY2FuYXJ5\n-----END OPENSSH PRIVATE KEY-----',
  'PVEAPIToken=root@pam!slipway=deadbeef-dead-beef-dead-beefdeadbeef',
  'https://user:canarypassword@pve1.test/',
]

describe('webhooks', () => {
  const post = (body: string, signature = WEBHOOK_SECRET) => ({
    method: 'POST',
    headers: { 'x-signature': signature },
    body,
  })
  test('are acknowledged at once and processed afterwards', async () => {
    const h = await harness()
    const handler = buildHandler(h.app)
    h.forge.push('add-home', { [SPEC]: homeSpec() })
    const number = h.forge.open('add-home')
    const body = JSON.stringify({ kind: 'pull-changed', number, repo: h.forge.repo, delivery: 'd1' })
    const answers = [
      await handler.request('/webhooks/github', post(body)),
      await handler.request('/webhooks/github', post(body)),
    ]
    expect(await Promise.all(answers.map(async (answer) => [answer.status, await answer.text()]))).toEqual([
      [202, 'recorded\n'],
      [202, 'duplicate\n'],
    ])
    expect(h.forge.comments.size).toBe(0)
    await h.drain()
    expect(h.forge.comments.size).toBe(1)
  })

  test('are accepted if irrelevant, and rejected if unsigned or from an unconfigured forge', async () => {
    const h = await harness()
    const handler = buildHandler(h.app)
    const status = async (path: string, init: RequestInit) => (await handler.request(path, init)).status
    expect(await status('/webhooks/github', post('{"ignored":"d1"}'))).toBe(202)
    expect(await status('/webhooks/github', post('{}', 'guess'))).toBe(401)
    expect(await status('/webhooks/gitlab', post('{}'))).toBe(401)
    expect(await status('/webhooks/bitbucket', post('{}'))).toBe(404)
    expect(await status('/webhooks/github', { method: 'GET' })).toBe(404)
    expect(await status('/webhooks/github', post('x'.repeat(26_000_001)))).toBe(413)
    const metrics = await (await handler.request('/metrics')).text()
    expect(metrics).toContain('slipway_webhooks_total{outcome="refused"} 2')
    expect(metrics).toContain('slipway_inbox 0')
  })
})

test('the health check reflects the store', async () => {
  const h = await harness()
  expect((await buildHandler(h.app).request('/healthz')).status).toBe(200)
  const broken = { ...h.app, store: { ...h.store, now: () => Promise.reject(new Error('disk full')) } }
  const answer = await buildHandler(broken).request('/healthz')
  expect([answer.status, await answer.json()]).toEqual([503, { ok: false }])
})

test('the health check fails while the store cannot write, and rarely writes', async () => {
  const h = await harness()
  let [now, writes, full] = [Date.parse('2030-01-01T00:00:00Z'), 0, false]
  const store: typeof h.app.store = {
    ...h.app.store,
    now: async () => new Date(now).toISOString(),
    async put(...args) {
      if (full) throw new Error('disk full')
      writes += 1
      return h.app.store.put(...args)
    },
  }
  const handler = buildHandler({ ...h.app, store })
  const probe = async () => (await handler.request('/healthz')).status
  expect(await Promise.all([probe(), probe(), probe()])).toEqual([200, 200, 200])
  expect([await probe(), writes]).toEqual([200, 1])
  ;[now, full] = [now + 30_000, true]
  expect([await probe(), await probe()]).toEqual([503, 503])
  full = false
  expect([await probe(), writes]).toEqual([200, 2])
})

describe('bearer tokens', () => {
  const [adminToken, metricsToken] = ['a'.repeat(32), 'm'.repeat(32)]
  const bearer = (token: string) => ({ authorization: `Bearer ${token}` })

  test('protect the metrics if configured', async () => {
    const handler = buildHandler((await harness()).app, { adminToken, metricsToken })
    const status = async (headers = {}) => (await handler.request('/metrics', { headers })).status
    expect(await Promise.all([{}, bearer(adminToken), bearer(metricsToken)].map(status))).toEqual([401, 401, 200])
  })

  test('are required by the admin API, which is off without one', async () => {
    const { app } = await harness()
    const call = async (options: HandlerOptions, headers: Record<string, string>, name = 'list-runners', body = '') => {
      const response = await buildHandler(app, options).request(`/admin/v1/${name}`, { method: 'POST', headers, body })
      const { problem, result } = (await response.json()) as { problem?: { code: string }; result?: unknown }
      return [response.status, problem?.code ?? result]
    }
    const on = { adminToken, metricsToken }
    expect(await call({}, bearer('undefined'))).toEqual([404, 'admin.disabled'])
    for (const headers of [{}, bearer(metricsToken), bearer(adminToken.slice(1)), { authorization: adminToken }])
      expect(await call(on, headers)).toEqual([401, 'admin.unauthorized'])
    expect(await call(on, bearer(adminToken))).toEqual([200, { runners: [] }])
    expect(await call(on, bearer(adminToken), 'constructor')).toEqual([400, 'admin.request'])
    expect(await call(on, bearer(adminToken), 'revoke-runner', '{"runner":')).toEqual([400, 'admin.request'])
  })
})

describe('the page of a run', () => {
  test('escapes text from machines and users, and is found only by its ID', async () => {
    const h = await harness()
    const runner = await enrolled(h)
    await merged(h)
    const { order, fence } = await runner.take()
    const what = '<img src=x onerror=alert(1)> & "quotes"'
    await runner.events(
      order.id,
      fence,
      numbered([
        { kind: 'started', runner: 'closet', steps: 1 },
        { kind: 'step-progress', step: 'create-vm/cp-1', text: what },
        { kind: 'refused', problem: { code: 'x.y', what, retry: 'never' } },
      ]),
      '<script>alert(1)</script>\n',
    )
    const page = await runner.handler.request(`/runs/${order.id}`)
    const html = await page.text()
    expect(page.headers.get('content-security-policy')).toContain("default-src 'none'")
    expect(page.headers.get('x-content-type-options')).toBe('nosniff')
    expect(html).not.toContain('<script')
    expect(html).not.toContain('<img')
    expect(html).toContain('&lt;script&gt;alert(1)&lt;/script&gt;')
    expect((await runner.handler.request('/runs/none')).status).toBe(404)
    expect((await runner.handler.request(`/runs/${'x'.repeat(30)}`)).status).toBe(404)
    expect((await runner.handler.request('/runs/..%2Fcluster')).status).toBe(404)
  })

  test('shows each step with its status, and commands as code', async () => {
    const h = await harness()
    const runner = await enrolled(h)
    await merged(h)
    const { order, fence } = await runner.take()
    const page = async () => (await runner.handler.request(`/runs/${order.id}`)).text()
    await runner.events(order.id, fence, numbered([{ kind: 'started', runner: 'closet', steps: 2 }]))
    expect(await page()).toContain('<meta http-equiv="refresh"')
    await runner.events(
      order.id,
      fence,
      numbered(
        [
          { kind: 'step-done', step: 'create-vm/cp-1', outcome: 'applied', tookMs: 41_000 },
          { kind: 'finished', outcome: 'succeeded', facts: emptyFacts('home'), notes: ['`slipway status` says more'] },
        ],
        2,
      ),
    )
    await h.drain()
    const html = await page()
    expect(html).toContain('✔ done')
    expect(html).toContain('41 s')
    expect(html).toContain('<code>slipway status</code> says more')
    expect(html).not.toContain('http-equiv')
  })

  test('limits the output, keeps its start and end, and says how much was omitted', async () => {
    const h = await harness()
    const runner = await enrolled(h)
    await merged(h)
    const { order, fence } = await runner.take()
    for (let seq = 1; seq <= 30; seq += 1) {
      const event = { kind: 'step-progress', step: 'create-vm/cp-1', text: String(seq) } as const
      await runner.events(order.id, fence, numbered([event], seq), `part ${seq} ${'x'.repeat(150_000)}\n`)
    }
    const html = await (await runner.handler.request(`/runs/${order.id}`)).text()
    expect(html.length).toBeLessThan(4_200_000)
    const parts = [...html.matchAll(/part (\d+)/g)].map(([, part]) => Number(part))
    expect(parts).toEqual([...Array.from({ length: 20 }, (_, i) => i + 1), 25, 26, 27, 28, 29, 30])
    expect(html).toContain('characters were omitted from the middle')
  })
})

test('secrets that machines print by mistake are not stored, shown or logged', async () => {
  const h = await harness()
  const runner = await enrolled(h)
  await merged(h)
  const { order, fence } = await runner.take()
  const said = CANARIES.join('\n')
  const problem = { code: 'x.y', what: said, where: said, remedy: said, retry: 'later' } as const
  const status = { state: 'failed', message: CANARIES[0]! } as const
  const facts = { ...emptyFacts('home'), gitops: { engine: 'flux' as const, status } }
  await runner.facts(facts)
  await runner.events(
    order.id,
    fence,
    numbered([
      { kind: 'started', runner: 'closet', steps: 1 },
      { kind: 'step-progress', step: 'create-vm/cp-1', text: said.slice(0, 500) },
      { kind: 'step-failed', step: 'create-vm/cp-1', problem, tookMs: 1 },
      { kind: 'finished', outcome: 'stopped', facts, notes: [said] },
    ]),
    said,
  )
  await h.drain()
  expect(await jobOf(h)).toMatchObject({ state: 'stopped' })
  const everything = [
    JSON.stringify(await h.store.list('')),
    [...h.forge.comments.values()].join('\n'),
    JSON.stringify(h.forge.deployments),
    h.logged.join('\n'),
    await (await runner.handler.request(`/runs/${order.id}`)).text(),
  ].join('\n')
  expect(everything).toContain('[private key]')
  for (const canary of ['ghs_canary', 'CANARYCANARY', 'Y2FuYXJ5', 'deadbeef', 'canarypassword']) {
    expect(everything).not.toContain(canary)
  }
  expect(await h.store.get(keys.facts(h.forge.repo, 'home'))).toBeDefined()
})

test('an internal error reveals no details', async () => {
  const h = await harness()
  const runner = await enrolled(h)
  const broken = { ...h.app, store: { ...h.store, list: () => Promise.reject(new Error('SELECT * FROM documents')) } }
  const answer = await buildHandler(broken).request('/metrics')
  expect([answer.status, await answer.text()]).toEqual([500, 'Internal server error.\n'])
  expect(h.logged.join('\n')).toContain('SELECT')
  expect(runner.name).toBe('closet')
})

test('the front page says that the app runs and reveals nothing else', async () => {
  const h = await harness()
  const runner = await enrolled(h)
  await merged(h)
  const front = await runner.handler.request('/')
  const html = await front.text()
  expect(front.status).toBe(200)
  expect(html).toContain('Slipway is running.')
  expect(html).not.toContain('home')
  const [, style = ''] = /href="([^"]+)"/.exec(html) ?? []
  expect((await runner.handler.request(style)).headers.get('content-type')).toContain('text/css')
})
