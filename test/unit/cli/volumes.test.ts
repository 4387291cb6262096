import { expect, test } from 'vitest'
import type { Call } from '../../../src/cli/call.ts'
import { unlessInterrupted } from '../../../src/cli/commands/volumes/interrupted.ts'

test('Ctrl-C during a volume command exits with 130, and other failures pass through', async () => {
  const stop = new AbortController()
  const documents: unknown[] = []
  const call = {
    terminal: { interrupted: stop.signal },
    printError: () => undefined,
    json: (document: unknown) => documents.push(document),
  } as unknown as Call<unknown>
  const run = () => unlessInterrupted(call, 'Run it again.', () => Promise.reject(new Error('failed')))
  await expect(run()).rejects.toThrow('failed')
  stop.abort()
  expect(await run()).toBe(130)
  expect(documents).toMatchObject([{ problems: [{ code: 'volume.interrupted', remedy: 'Run it again.' }] }])
})
