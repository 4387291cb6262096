import { join } from 'node:path'
import { defineConfig } from 'vitest/config'
import { SlowFirstSequencer } from './test/support/slow-first.ts'
import { ALL, WIDE_FILES } from './test/support/wide-run.ts'

// Workers and the commands that tests start share Node's compile cache.
process.env['NODE_COMPILE_CACHE'] ??= join(import.meta.dirname, 'node_modules', '.cache', 'compiled')

/** Timeouts only end a hung test. They are long enough that a slow or busy machine never reaches them. */
const SIMULATED_TIMEOUT_MS = 600_000
const POLL_TIMEOUT_MS = 60_000
const LAB_TIMEOUT_MS = 1_800_000

/** Load tests with Node's own type stripping, as the product is loaded, instead of through Vite. */
const experimental = { viteModuleRunner: false, nodeLoader: false }

const simulated = {
  experimental,
  // Workers are reused across files, because loading the product for each file costs a third of the CPU time.
  isolate: false,
  globalSetup: ['test/support/temporary-directory.ts'],
  setupFiles: ['test/support/property-seed.ts'],
  testTimeout: SIMULATED_TIMEOUT_MS,
  hookTimeout: SIMULATED_TIMEOUT_MS,
  expect: { poll: { timeout: POLL_TIMEOUT_MS } },
}

/** One project per test tier, and one for the README's picture; see CONTRIBUTING.md. */
export default defineConfig({
  test: {
    // Tests often wait for simulated machines, so three workers keep two CPUs busy.
    maxWorkers: 3,
    sequence: { sequencer: SlowFirstSequencer },
    projects: [
      {
        test: {
          ...simulated,
          name: 'unit',
          include: ['test/**/*.test.ts'],
          exclude: ['test/integration/**', 'test/real/**'],
        },
      },
      {
        test: {
          ...simulated,
          name: 'integration',
          include: ['test/integration/**/*.test.ts'],
          exclude: ALL ? [] : WIDE_FILES,
        },
      },
      { test: { ...simulated, name: 'picture', include: ['test/integration/gitea/readme-picture.ts'] } },
      {
        test: {
          name: 'real',
          experimental,
          include: ['test/real/**/*.test.ts'],
          maxConcurrency: 4,
          testTimeout: LAB_TIMEOUT_MS,
          hookTimeout: LAB_TIMEOUT_MS,
          // One file at a time, as in test/real/start.ts.
          maxWorkers: 1,
          sequence: { groupOrder: 1 },
        },
      },
    ],
  },
})
