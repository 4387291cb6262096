import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect } from 'vitest'
import { type E2eEnvironment, REPOSITORY } from '../../e2e/environment.ts'
import { type ConsoleOptions, slipway, temporaryRepository } from '../../unit/cli/console.ts'

/** Builds a cluster from a pull request, and checks its file out on the runner's machine. */
export async function runningCluster(site: E2eEnvironment, file: string, text: string) {
  const runner = site.startRunner()
  expect(await site.run(await site.mergedPullRequest({ [file]: text }))).toContain('`: done')
  await runner.stop()
  const repository = temporaryRepository(await site.forge.sshUrl(REPOSITORY))
  const { folder } = repository
  mkdirSync(dirname(join(folder, file)), { recursive: true })
  writeFileSync(join(folder, file), text)
  writeFileSync(join(folder, 'known_hosts'), site.forge.knownHosts)
  const globals = ['--config', join(site.folder, 'runner.yaml'), '--known-hosts', 'known_hosts']
  return {
    ...repository,
    globals,
    run: (...argv: readonly string[]) => slipway(folder, [...argv, ...globals]),
    runWith: (options: ConsoleOptions, ...argv: readonly string[]) => slipway(folder, [...globals, ...argv], options),
  }
}
