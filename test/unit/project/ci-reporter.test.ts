import { spawnSync } from 'node:child_process'
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'

const VITEST = join(import.meta.dirname, '../../../node_modules/vitest/vitest.mjs')
const REPORTER = join(import.meta.dirname, '../../support/ci-reporter.ts')
const PREREQUISITES = join(import.meta.dirname, '../../real/prerequisites.ts')

const PASSING = "test('passes', () => {})"
const EXPLAINED = `import { missingPrograms, skipNowWithout, skipWithout } from '${PREREQUISITES}'
  describe('suite', skipWithout(missingPrograms('sh', 'no-such-program')), () => {
    beforeAll(() => { throw new Error('must not run') })
    describe('inner', () => test('nested', () => {}))
  })
  describe.each([1])('each', skipWithout('needs helm'), () => test('inside', () => {}))
  test.for([1])('for', skipWithout('needs helm'), () => {})
  test('started', (context) => skipNowWithout(context, 'needs\\netcd'))
  test('lacks nothing', skipWithout(undefined), (context) => skipNowWithout(context, undefined))`

test.each([
  [
    'allows skips that name a missing prerequisite',
    EXPLAINED,
    0,
    '1 0 4 needs no-such-program on PATH; needs helm; needs etcd',
  ],
  ['fails the run on any other skip', `${PASSING}; test.skip('needs sops', () => {})`, 1, '1 1 0'],
  ['counts a file that cannot be loaded', "throw new Error('broken')", 1, '0 1 0'],
])('the CI reporter %s', (_title, source, status, counts) => {
  using root = mkdtempDisposableSync(join(tmpdir(), 'slipway-reporter-'))
  writeFileSync(join(root.path, 'sample.test.js'), source)
  const env = { PATH: process.env['PATH'], CI_COUNTS: join(root.path, 'counts') }
  const run = spawnSync(process.execPath, [VITEST, 'run', '--globals', `--reporter=${REPORTER}`], {
    cwd: root.path,
    env,
  })
  expect([run.status, readFileSync(env.CI_COUNTS, 'utf8')]).toEqual([status, `${counts}\n`])
})
