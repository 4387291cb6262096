import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { lockIfFree } from '../../../lab/lock.ts'
import { interruptedRun, readRuns, type Run } from '../../real/run-record.ts'

const START = join(import.meta.dirname, '../../real/start.ts')
const PREREQUISITES = join(import.meta.dirname, '../../real/prerequisites.ts')

/** A Git checkout with these lab files. Each logs that it was loaded, with the breadth of its run. */
function checkoutWith(files: Readonly<Record<string, string>>) {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'slipway-lab-run-')))
  onTestFinished(() => rmSync(root, { recursive: true, force: true }))
  const cwd = join(root, 'checkout')
  mkdirSync(join(cwd, 'test/real'), { recursive: true })
  writeFileSync(join(cwd, '.gitignore'), 'node_modules\n')
  writeFileSync(join(cwd, 'vitest.config.mjs'), "export default { test: { name: 'real', globals: true } }")
  for (const [name, source] of Object.entries(files))
    writeFileSync(
      join(cwd, `test/real/${name}.test.ts`),
      `import * as fs from 'node:fs'
      fs.appendFileSync('../loaded', '${name}:' + (process.env.SLIPWAY_SWEEP ?? 'sample') + ' ')
      ${source}`,
    )
  const env = { PATH: process.env['PATH'], LAB_KEPT: root, CI_COUNTS: join(root, 'counts') }
  const commit = execFileSync(
    'sh',
    ['-c', 'git init -q && git add . && git -c user.name=a -c user.email=a@b commit -qm a && git rev-parse HEAD'],
    { cwd, env, encoding: 'utf8' },
  ).trim()
  const start = (...args: readonly string[]) => spawn(process.execPath, [START, ...args], { cwd, env })
  return {
    root,
    commit,
    start,
    read: (name: string): string => readFileSync(join(root, name), 'utf8').trim(),
    runs: () => readRuns(join(root, 'runs')),
    async run(...args: readonly string[]) {
      const child = start(...args)
      const [out, error] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'exit')])
      return { status: child.exitCode, output: out + error }
    },
  }
}

async function isFree(path: string): Promise<boolean> {
  await using held = await lockIfFree(path)
  return held !== undefined
}

test('a killed run leaves no process, and continues at the file where it stopped', async () => {
  const lab = checkoutWith({
    'story-a': "test('passes', () => {}); test('fails', () => expect(1).toBe(2))",
    'story-b': `import { spawn } from 'node:child_process'
      test('hangs the first time', { timeout: 0 }, async () => {
        if (fs.existsSync('../hanging')) return
        spawn('flock', ['../held', 'sh', '-c', 'touch ../hanging; sleep 600'], { stdio: 'ignore' })
        await new Promise(() => {})
      })`,
    'story-c': `import { skipWithout } from '${PREREQUISITES}'
      test('lacks a chart', skipWithout('needs cilium'), () => {})`,
    unselected: "test('passes', () => {})",
  })
  const first = lab.start('--all', 'story')
  onTestFinished(() => void first.kill('SIGKILL'))
  await expect.poll(() => existsSync(join(lab.root, 'hanging'))).toBe(true)
  expect(await lab.run('--continue')).toEqual({ status: 2, output: expect.stringContaining('still in progress') })

  first.kill('SIGKILL')
  await expect.poll(() => isFree(join(lab.root, 'held'))).toBe(true)
  await expect.poll(() => isFree(join(lab.root, `runs/${lab.runs()[0]!.id}.lock`))).toBe(true)
  const record = await lab.run('--record')
  expect(record.output).toMatch(
    new RegExp(`story-a.test.ts +FAILED +1 passed, 1 failed, 0 skipped +\\d+ s +${lab.commit.slice(0, 8)} `),
  )
  expect(record.output).toContain('2 of 3 files left, starting with test/real/story-b.test.ts')

  writeFileSync(join(lab.root, 'checkout/edited'), '')
  expect((await lab.run('--continue')).status).toBe(1)
  expect(lab.read('loaded')).toBe('story-a:all story-b:all story-b:all story-c:all')
  expect(lab.read('counts')).toBe('2 1 1')
  expect(Object.values(lab.runs()[0]!.results)).toMatchObject([
    { commit: lab.commit, modified: false, failed: 1 },
    { commit: lab.commit, modified: true, passed: 1 },
    { skipped: 1, missing: 'needs cilium' },
  ])
})

test("passes Vitest's options to each selected file, and counts a file whose Vitest dies as failed", async () => {
  const lab = checkoutWith({
    one: "test('two', () => {}); test('other', () => expect(1).toBe(2))",
    two: "test('two', () => { process.kill(process.ppid, 'SIGKILL') })",
  })
  expect((await lab.run('-t', 'two', 'one.test')).status).toBe(0)
  expect((await lab.run('two.test')).status).toBe(1)
  expect(lab.read('loaded')).toBe('one:sample two:sample')
  expect(lab.read('counts')).toBe('1 0 1\n0 1 0')
  expect(await lab.run('--continue')).toEqual({ status: 2, output: expect.stringContaining('no interrupted run') })
  expect(await lab.run('three')).toEqual({ status: 2, output: expect.stringContaining('select no file') })
})

test('starts no run with a misspelt file, an unknown option or a damaged record', async () => {
  const lab = checkoutWith({ one: "test('passes', () => {})" })
  const refusal = (pattern: RegExp) => ({ status: 2, output: expect.stringMatching(pattern) })
  expect(await lab.run('./test/real/one.test.ts:3', 'ONE', 'tow')).toEqual(refusal(/no file in test\/real: tow$/m))
  expect(await lab.run('one', '--contine')).toEqual(refusal(/Vitest failed with these arguments/))
  mkdirSync(join(lab.root, 'runs'))
  writeFileSync(join(lab.root, 'runs/damaged.json'), '{}')
  expect(await lab.run('one')).toEqual(refusal(/damaged\.json\. Delete it/))
  expect(readdirSync(join(lab.root, 'runs'))).toEqual(['damaged.json'])
})

test('an interrupted run survives the retry of one file, but not a new run of all its files', () => {
  const result = { passed: 1, failed: 0, skipped: 0, missing: '', commit: '', modified: false, seconds: 1, endedAt: '' }
  const run = (files: readonly string[], ended: readonly string[]): Run => ({
    id: files.join(),
    files,
    options: [],
    lines: [],
    variables: {},
    results: Object.fromEntries(ended.map((file) => [file, result])),
  })
  const interrupted = run(['a', 'b'], ['a'])
  expect(interruptedRun([interrupted, run(['b'], ['b'])])).toBe(interrupted)
  expect(interruptedRun([interrupted, run(['a', 'b'], ['a', 'b'])])).toBeUndefined()
})
