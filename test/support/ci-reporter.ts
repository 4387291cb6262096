import { appendFileSync } from 'node:fs'
import type { Reporter, TestCase, TestModule, TestSpecification, Vitest } from 'vitest/node'

declare module 'vitest' {
  interface TaskMeta {
    /** The missing prerequisite for which the test is skipped. See `test/real/prerequisites.ts`. */
    missing?: string
  }
}

/**
 * Vitest reporter for `.ci/run`. It appends "PASSED FAILED SKIPPED [MISSING PREREQUISITES]" to the file named by CI_COUNTS.
 * A skipped test counts as failed unless it names a missing prerequisite, or the user selected tests by title or line.
 */
export default class CiReporter implements Reporter {
  #isNarrowed = false

  onInit({ config }: Vitest): void {
    this.#isNarrowed = config.testNamePattern !== undefined
  }

  onTestRunStart(specifications: readonly TestSpecification[]): void {
    this.#isNarrowed ||= specifications.some(({ testLines = [] }) => testLines.length > 0)
  }

  onTestRunEnd(modules: readonly TestModule[], unhandledErrors: readonly unknown[]): void {
    const counts = { passed: 0, failed: unhandledErrors.length, skipped: 0 }
    const missing = new Set<string>()
    for (const module of modules) {
      // Import errors and failed hooks belong to a file or a suite, not to a test.
      counts.failed += [module, ...module.children.allSuites()].filter((suite) => suite.errors().length > 0).length
      for (const test of module.children.allTests()) {
        const outcome = this.#outcomeOf(test)
        counts[outcome] += 1
        const reason = test.meta().missing
        if (outcome === 'skipped' && reason !== undefined) missing.add(reason.replaceAll(/\s+/g, ' '))
      }
    }
    if (counts.failed > 0) process.exitCode = 1
    const line = [counts.passed, counts.failed, counts.skipped, [...missing].join('; ')].join(' ').trimEnd()
    appendFileSync(process.env['CI_COUNTS']!, `${line}\n`)
  }

  #outcomeOf(test: TestCase): 'passed' | 'failed' | 'skipped' {
    const { state } = test.result()
    if (state === 'passed' || state === 'failed') return state
    const title = `${test.module.relativeModuleId} > ${test.fullName}`
    const { missing } = test.meta()
    if (missing !== undefined) console.log(`Skipped: ${title} (${missing})`)
    else if (!this.#isNarrowed) {
      console.log(`Unexpected skip: ${title}`)
      return 'failed'
    }
    return 'skipped'
  }
}
