import { expect, test } from 'vitest'
import { runCommand } from '../../../runner/clients/run-command.ts'

const env = { PATH: process.env['PATH'] ?? '' }
test('a program that takes too long ends with everything that it has started', async () => {
  // As git does with ssh: what it has started keeps its output open, and says nothing more.
  const ended = await runCommand('sh', ['-c', 'sleep 600; true'], { env, timeoutMs: 200 })
  expect(ended).toMatchObject({ exit: -1, words: 'ended with a signal' })
})

test('one that is not there is an error of the system', async () => {
  await expect(runCommand('no-such-program', [], { env, timeoutMs: 1_000 })).rejects.toMatchObject({ code: 'ENOENT' })
})
