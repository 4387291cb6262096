import { expect, test } from 'vitest'
import { runCommand } from '../../../runner/clients/run-command.ts'

const env = { PATH: process.env['PATH'] ?? '' }
test('kills a command and its children on timeout', async () => {
  // Like git with ssh: a silent child keeps the output pipe open.
  const ended = await runCommand('sh', ['-c', 'sleep 600; true'], { env, timeoutMs: 200 })
  expect(ended).toMatchObject({ exit: -1, message: 'killed by a signal' })
})

test('fails with a system error for a missing command', async () => {
  await expect(runCommand('no-such-program', [], { env, timeoutMs: 1_000 })).rejects.toMatchObject({ code: 'ENOENT' })
})
