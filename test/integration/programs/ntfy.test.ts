import { spawn } from 'node:child_process'
import { expect, onTestFinished, test, vi } from 'vitest'
import { destinationsFrom } from '../../../src/notify/index.ts'
import { freePort } from '../../support/free-port.ts'
import { program } from './program.ts'

test('a real ntfy server stores a notification as plain text', async () => {
  const address = `127.0.0.1:${await freePort()}`
  const server = spawn(program('ntfy'), ['serve', '--listen-http', address], { stdio: 'ignore' })
  onTestFinished(() => void server.kill())
  await vi.waitFor(() => fetch(`http://${address}/v1/health`), { timeout: 60_000, interval: 200 })

  const [title, text, url] = ['home: échec', '**not bold**\n<b>two lines</b>', 'https://git.example/ada/homelab/pull/1']
  const [ntfy] = destinationsFrom({ ntfyUrl: `http://${address}/homelab/` }, Date)
  await ntfy!.send({ id: 'evt_1', type: 'run.failed', timestamp: '2026-11-21T12:00:00.000Z', title, text, url })

  const stored = await vi.waitFor(async () => (await fetch(`http://${address}/homelab/json?poll=1`)).json(), 30_000)
  expect(stored).toMatchObject({ title, message: text, click: url, priority: 4, tags: ['run.failed'] })
  expect(stored).not.toHaveProperty('content_type')
})
