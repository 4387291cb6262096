import { appendFileSync, existsSync, mkdirSync, mkdtempSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, test } from 'vitest'
import { fileJournal, type JournalEntry } from '../../../../runner/executor/journal.ts'

const folder = mkdtempSync(join(tmpdir(), 'slipway-journal-'))
afterEach(() => rmSync(folder, { recursive: true, force: true }))

const entry = (number: number, job = 'j-1'): JournalEntry => ({
  at: '2026-11-21T12:00:00.000Z',
  job,
  step: `start-vm/w-${number}`,
  kind: 'intent',
})

test('skips a truncated line and filters by job', async () => {
  const path = join(folder, 'journal.jsonl')
  const journal = fileJournal(path)
  expect(await journal.entries('j-1')).toEqual([])
  await journal.record(entry(1))
  await journal.record(entry(2, 'j-2'))
  appendFileSync(path, '{"at":"2026-11-21T12:0')
  expect(await journal.entries('j-1')).toEqual([entry(1)])
  await journal.record(entry(3))
  expect(await journal.entries('j-1')).toEqual([entry(1), entry(3)])
})

test('keeps the newest entries in two files of bounded size', async () => {
  const path = join(folder, 'state', 'journal.jsonl')
  const journal = fileJournal(path, 1_000)
  for (let number = 1; number <= 100; number += 1) await journal.record(entry(number))
  const kept = await journal.entries('j-1')
  expect(kept.at(-1)).toEqual(entry(100))
  expect(kept.length).toBeGreaterThan(5)
  expect(kept.length).toBeLessThan(30)
  const files = [path, `${path}.1`].filter((file) => existsSync(file))
  for (const file of files) expect(statSync(file).size).toBeLessThan(1_200)
})

test('writes concurrent entries once each, in order', async () => {
  const path = join(folder, 'together', 'journal.jsonl')
  const journal = fileJournal(path)
  const numbers = Array.from({ length: 50 }, (_, at) => at + 1)
  await Promise.all(numbers.map((number) => journal.record(entry(number))))
  expect(await journal.entries('j-1')).toEqual(numbers.map((number) => entry(number)))
})

test('reports a write failure to every waiting caller, and recovers', async () => {
  const path = join(folder, 'refused', 'journal.jsonl')
  const journal = fileJournal(path)
  mkdirSync(path)
  const outcomes = await Promise.allSettled([journal.record(entry(1)), journal.record(entry(2))])
  expect(outcomes.map(({ status }) => status)).toEqual(['rejected', 'rejected'])
  rmSync(path, { recursive: true })
  await journal.record(entry(3))
  expect(await journal.entries('j-1')).toEqual([entry(3)])
})
