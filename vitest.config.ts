import { join } from 'node:path'
import { defineConfig } from 'vitest/config'

/**
 * Files run side by side already, and nobody minds a pause: garbage is collected seldom, in one go, and by no threads that take time
 * from others. Code that one file has used is kept for the next.
 */
const THROUGHPUT = [
  '--single-threaded-gc',
  '--min-semi-space-size=32',
  '--max-semi-space-size=32',
  '--initial-old-space-size=500',
  '--no-minor-gc-task',
  '--no-incremental-marking',
  '--no-flush-bytecode',
  '--use-largepages=silent',
]

/**
 * Node loads these files as it loads the product's: types are taken out, nothing is joined or rewritten. What it made of a
 * file is kept for the processes after that one.
 */
const AS_NODE_DOES = { viteModuleRunner: false, nodeLoader: false }
process.env['NODE_COMPILE_CACHE'] ??= join(import.meta.dirname, 'node_modules', '.cache', 'compiled')
/** Tests start thousands of programs, each from a copy of the page tables of a process of a gigabyte: large pages make few of them. */
process.env['GLIBC_TUNABLES'] ??= 'glibc.malloc.hugetlb=1'

/** For machines that are slow and do ten things at once; no test takes a tenth of it on a quiet one. */
const UNIT_MS = 400_000

/**
 * `unit`: everything that needs only what `npm ci` installs. `parts`: builds or starts other programs (OpenSSH
 * server, Go tools). `real`: real machines, see `lab/`.
 */
export default defineConfig({
  test: {
    // Most tests wait for simulated machines rather than compute, so one more than two processors have is right; with
    // two more they take 13 % more of the processors and no less of the clock.
    maxWorkers: 3,
    projects: [
      {
        test: {
          name: 'unit',
          experimental: AS_NODE_DOES,
          include: ['test/**/*.test.ts'],
          exclude: ['test/parts/**', 'test/real/**'],
          // One process runs many files: to load the product anew for each takes a third of all that they compute.
          isolate: false,
          globalSetup: ['test/temporary-folder.ts'],
          execArgv: THROUGHPUT,
          testTimeout: UNIT_MS,
          hookTimeout: UNIT_MS,
        },
      },
      {
        test: {
          name: 'parts',
          experimental: AS_NODE_DOES,
          include: ['test/parts/**/*.test.ts'],
          testTimeout: 600_000,
          hookTimeout: 900_000,
          fileParallelism: false,
        },
      },
      {
        test: {
          name: 'real',
          experimental: AS_NODE_DOES,
          include: ['test/real/**/*.test.ts'],
          maxConcurrency: 4,
          testTimeout: 1_800_000,
          hookTimeout: 1_800_000,
          fileParallelism: false,
        },
      },
    ],
  },
})
