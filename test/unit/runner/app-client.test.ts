import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { afterAll, expect, test } from 'vitest'
import { appClient, enrollAtApp } from '../../../runner/agent/app-client.ts'
import { systemClock } from '../../../runner/clients/system-clock.ts'
import { noFacts } from '../../../src/core/model/facts.ts'
import { signedResponseText } from '../../../src/core/protocol/wire.ts'
import { newSigningKey, signerFrom } from '../../../src/secrets/signing.ts'

const ENROLLMENT = { wire: 1, name: 'closet', signingKey: 'AAAA', gitKey: 'ssh-ed25519 AAAA' } as const
const [ours, stranger] = [await signerFrom(await newSigningKey()), await signerFrom(await newSigningKey())]
const clientOf = async (app: string) =>
  appClient({ app, runner: 'r1', appKey: ours.publicKey }, await newSigningKey(), systemClock)

let sent = 0
const PART = Buffer.alloc(256 * 1024, 0x20)
/** A server at the app's URL that sends an endless response. */
const server = createServer((_request, response) => {
  response.writeHead(200, { 'content-type': 'application/json' })
  const more = (): void => {
    while (!response.destroyed && sent < 512 * 1024 * 1024) {
      sent += PART.length
      if (!response.write(PART)) {
        response.once('drain', more)
        return
      }
    }
    response.end()
  }
  more()
})
await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
afterAll(() => new Promise<void>((resolve) => server.close(() => resolve())))

test('aborts an endless response instead of buffering it', async () => {
  const app = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  await expect(enrollAtApp(app, 'slw_x', ENROLLMENT)).rejects.toMatchObject({ code: 'runner.app-unreachable' })
  expect(sent).toBeLessThan(64 * 1024 * 1024)
})

/** Calls a server that responds with status 200, `{}` and a signature. */
async function ask(signature: (answer: Parameters<typeof signedResponseText>[0]) => Promise<string>): Promise<void> {
  await using answering = createServer((request, response) => {
    const nonce = String(request.headers['slipway-nonce'])
    void signature({ nonce, status: 200, bodySha256: sha256('{}') }).then((signed) =>
      response.writeHead(200, { 'slipway-signature': signed, connection: 'close' }).end('{}'),
    )
  })
  await once(answering.listen(0, '127.0.0.1'), 'listening')
  const client = await clientOf(`http://127.0.0.1:${(answering.address() as AddressInfo).port}`)
  await client.facts('77', noFacts('home'))
}

const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex')

test('accepts a response only if the app signed it for this request', async () => {
  const refused = { code: 'runner.app-signature' }
  await expect(ask((answer) => ours.sign(signedResponseText(answer)))).resolves.toBeUndefined()
  await expect(ask(async () => '')).rejects.toMatchObject(refused)
  await expect(ask((answer) => stranger.sign(signedResponseText(answer)))).rejects.toMatchObject(refused)
  for (const other of [{ nonce: 'of an earlier request' }, { status: 409 }, { bodySha256: sha256('[]') }])
    await expect(ask((answer) => ours.sign(signedResponseText({ ...answer, ...other })))).rejects.toMatchObject(refused)
})

test.each([
  ['store.unavailable', 'now'],
  ['forge.refused', 'later'],
])('when the app reports %s, a step is retried %s', async (code, retry) => {
  const identity = { app: 'http://localhost', runner: 'r1', appKey: ours.publicKey }
  const client = await appClient(identity, await newSigningKey(), systemClock, async () =>
    Response.json({ problem: { code, what: 'failed', retry: 'later' } }, { status: 503 }),
  )
  const request = { job: 'j', fence: 1, cluster: 'home', title: 'home', publicKey: 'ssh-ed25519 AAAA' }
  await expect(client.registerDeployKey(request)).rejects.toMatchObject({ code, retry })
})

test.each(['http://app.invalid', 'http://192.0.2.1:8080', 'http://127.0.0.1.invalid', 'ftp://localhost'])(
  'neither a request nor a token is sent to %s',
  async (app) => {
    await expect(clientOf(app)).rejects.toMatchObject({ code: 'runner.app-http' })
    await expect(enrollAtApp(app, 'slw_x', ENROLLMENT)).rejects.toMatchObject({ code: 'runner.app-http' })
  },
)

test.each(['https://app.invalid', 'http://localhost:8080', 'http://127.0.0.2', 'http://[::1]'])(
  'accepts %s, which uses TLS or is loopback',
  async (app) => {
    await expect(clientOf(app)).resolves.toBeDefined()
  },
)

test('polls without the fields that the app is too old to accept', async () => {
  const bodies: object[] = []
  const identity = { app: 'https://app.test', runner: 'r1', appKey: ours.publicKey }
  const client = await appClient(identity, await newSigningKey(), systemClock, async (_url, { body, headers }) => {
    const request = JSON.parse(body as string) as object
    bodies.push(request)
    if ('config' in request || 'maintenance' in request)
      return Response.json({ problem: { code: 'wire.malformed', what: 'config', retry: 'never' } }, { status: 400 })
    const text = JSON.stringify({ factsWanted: [], paceMs: 1_000 })
    const nonce = new Headers(headers).get('slipway-nonce') ?? ''
    const signature = await ours.sign(signedResponseText({ nonce, status: 200, bodySha256: sha256(text) }))
    return new Response(text, { headers: { 'slipway-signature': signature } })
  })
  await client.poll({ idle: true, config: {} } as Parameters<typeof client.poll>[0])
  expect(bodies).toEqual([{ idle: true, config: {} }, { idle: true }])
  // Such an app would hand out the job of a paused cluster.
  await client.poll({ idle: true, maintenance: ['home'] } as Parameters<typeof client.poll>[0])
  expect(bodies.slice(2)).toEqual([{ idle: true, maintenance: ['home'] }, { idle: false }])
})
