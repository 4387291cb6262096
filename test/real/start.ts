import { spawnSync } from 'node:child_process'
import { join } from 'node:path'

/**
 * The entry point of `npm run test:real`. With `-- --all`, it tries every fault point instead of a sample. Other
 * arguments are passed to Vitest.
 */
const given = process.argv.slice(2)
const all = given.includes('--all')
const { status } = spawnSync(
  process.execPath,
  [
    join(import.meta.dirname, '../../node_modules/vitest/vitest.mjs'),
    'run',
    '--project',
    'real',
    ...given.filter((word) => word !== '--all'),
  ],
  { stdio: 'inherit', env: { ...process.env, ...(all ? { SLIPWAY_SWEEP: 'all' } : {}) } },
)
process.exitCode = status ?? 1
