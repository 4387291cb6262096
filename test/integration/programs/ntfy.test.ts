import { expect, test } from 'vitest'
import { destinationsFrom } from '../../../src/notify/index.ts'
import { startNtfy } from '../../support/ntfy-server.ts'

test('a real ntfy server stores a notification as plain text', async () => {
  using server = await startNtfy()
  const [title, text, url] = ['home: échec', '**not bold**\n<b>two lines</b>', 'https://git.example/ada/homelab/pull/1']
  const [ntfy] = destinationsFrom({ ntfyUrl: `${server.topicUrl}/` }, Date)
  await ntfy!.send({ id: 'evt_1', type: 'run.failed', timestamp: '2026-11-21T12:00:00.000Z', title, text, url })

  await expect.poll(() => server.messages()).toHaveLength(1)
  const [stored] = await server.messages()
  expect(stored).toMatchObject({ title, message: text, click: url, priority: 4, tags: ['run.failed'] })
  expect(stored).not.toHaveProperty('content_type')
})
