import { appendFileSync } from 'node:fs'
import type { Reporter, TestCase, TestModule } from 'vitest/node'

/**
 * Vitest reporter for `.ci/run`. It appends "PASSED FAILED SKIPPED" to the file named by CI_COUNTS.
 * A skipped test counts as failed unless its title or skip note names one of the missing prerequisites in CI_MISSING (one per line).
 */
export default class CiReporter implements Reporter {
  onTestRunEnd(modules: readonly TestModule[], unhandledErrors: readonly unknown[]): void {
    const missing = (process.env['CI_MISSING'] ?? '').split('\n').filter((line) => line !== '')
    const counts = { passed: 0, failed: unhandledErrors.length, skipped: 0 }
    for (const module of modules) {
      // Import errors and failed hooks belong to a file or a suite, not to a test.
      counts.failed += [module, ...module.children.allSuites()].filter((suite) => suite.errors().length > 0).length
      for (const test of module.children.allTests()) counts[outcomeOf(test, missing)] += 1
    }
    if (counts.failed > 0) process.exitCode = 1
    appendFileSync(process.env['CI_COUNTS']!, `${counts.passed} ${counts.failed} ${counts.skipped}\n`)
  }
}

function outcomeOf(test: TestCase, missing: readonly string[]): 'passed' | 'failed' | 'skipped' {
  const result = test.result()
  if (result.state === 'passed' || result.state === 'failed') return result.state
  const note = result.state === 'skipped' && result.note !== undefined ? ` (${result.note})` : ''
  const title = `${test.fullName}${note}`
  const isAnnounced = missing.some((prerequisite) => title.includes(prerequisite))
  console.log(`${isAnnounced ? 'Skipped' : 'Unexpected skip'}: ${test.module.relativeModuleId} > ${title}`)
  return isAnnounced ? 'skipped' : 'failed'
}
