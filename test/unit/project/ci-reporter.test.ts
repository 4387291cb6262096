import { spawnSync } from 'node:child_process'
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'

const VITEST = join(import.meta.dirname, '../../../node_modules/vitest/vitest.mjs')
const REPORTER = join(import.meta.dirname, '../../support/ci-reporter.ts')

const PASSING = "test('passes', () => {})"
const ANNOUNCED = "test.skip('needs helm', () => {}); test('with a note', ({ skip }) => skip('needs etcd'))"

test.each([
  ['allows skips for announced prerequisites', `${PASSING}; ${ANNOUNCED}`, 0, '1 0 2'],
  ['fails the run on any other skip', `${PASSING}; test.skip('needs sops', () => {})`, 1, '1 1 0'],
  ['counts a file that cannot be loaded', "throw new Error('broken')", 1, '0 1 0'],
])('the CI reporter %s', (_title, source, status, counts) => {
  using root = mkdtempDisposableSync(join(tmpdir(), 'slipway-reporter-'))
  writeFileSync(join(root.path, 'sample.test.js'), source)
  const env = { PATH: process.env['PATH'], CI_COUNTS: join(root.path, 'counts'), CI_MISSING: 'helm\netcd\n' }
  const run = spawnSync(process.execPath, [VITEST, 'run', '--globals', `--reporter=${REPORTER}`], {
    cwd: root.path,
    env,
  })
  expect([run.status, readFileSync(env.CI_COUNTS, 'utf8')]).toEqual([status, `${counts}\n`])
})
