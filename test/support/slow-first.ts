import { relative } from 'node:path'
import { BaseSequencer, type TestSpecification } from 'vitest/node'

/** Path prefixes of the files that build simulated clusters or install packages, roughly the slowest first. */
export const SLOW_FILES = [
  'test/integration/package.test.ts',
  'test/integration/upgrade.test.ts',
  'test/integration/programs/dumps.test.ts',
  'test/integration/runner/distributions/kubeadm/rejoin.test.ts',
  'test/integration/root/ssh-server.test.ts',
  'test/integration/sweeps/runner-crash.test.ts',
  'test/integration/examples.test.ts',
  'test/integration/sweeps/',
  'test/integration/recover-release.test.ts',
  'test/integration/gitea/',
  'test/integration/worker/',
  'test/integration/e2e/',
  'test/integration/cli/',
  'test/integration/postgres/',
  'test/integration/root/',
  'test/integration/programs/',
  'test/integration/runner/',
  // These start git thousands of times, which costs less before simulated clusters have grown the workers' heaps.
  'test/unit/cli/',
  'test/e2e/',
  'test/contract/',
  'test/unit/runner/',
]

/**
 * Starts the slow files first, so that a run does not end with one busy worker. Without timings of an earlier run,
 * Vitest orders files by size, and the slowest file is among the smallest.
 */
export class SlowFirstSequencer extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number => {
      const path = relative(this.ctx.config.root, moduleId)
      const index = SLOW_FILES.findIndex((prefix) => path.startsWith(prefix))
      return index === -1 ? SLOW_FILES.length : index
    }
    // A worker is reused only within a project, so projects stay together.
    return (await super.sort(files)).toSorted(
      (a, b) => a.project.name.localeCompare(b.project.name) || rank(a) - rank(b),
    )
  }
}
