import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { readRunnerConfig, type RunnerConfig } from '../../../runner/config.ts'
import { Problem } from '../../core/model/problem.ts'
import { gitLine } from '../../forge/local/git.ts'
import type { Globals } from '../command.ts'
import type { Terminal } from '../output/terminal.ts'

/** Where a runner's settings are looked for in a repository. */
export const RUNNER_FILE = 'runner.yaml'

/**
 * The `runner.yaml` that was named, or the one at the root; `undefined` when neither is there.
 * @throws Problem `runner.config-in-git`
 */
export async function findRunnerConfig(
  root: string,
  globals: Globals,
  terminal: Terminal,
): Promise<RunnerConfig | undefined> {
  if (globals.config !== undefined) return readRunnerConfig(resolve(terminal.folder, globals.config))
  const usual = join(root, RUNNER_FILE)
  if (!existsSync(usual)) return undefined
  await needOwnFile(root)
  return readRunnerConfig(usual)
}

/**
 * A branch that is checked out for a look brings its files along. This one says where tokens are sent and which program is
 * started, so it counts only when no branch can have brought it.
 */
async function needOwnFile(root: string): Promise<void> {
  // Some disks take Runner.yaml for the same file.
  if ((await gitLine(root, 'ls-files', '--', `:(icase)${RUNNER_FILE}`)) === undefined) return
  throw new Problem({
    code: 'runner.config-in-git',
    what: `${RUNNER_FILE} is in Git, so whoever wrote this branch could say where your tokens are sent`,
    where: join(root, RUNNER_FILE),
    remedy: `If this branch is somebody else's, go back to yours. If the file is your own, copy it to a place outside the repository and name that with --config; then take it out of Git, which deletes it in every clone.`,
    retry: 'never',
  })
}

/** @throws Problem `runner.no-config`, `runner.config-in-git` */
export async function needRunnerConfig(root: string, globals: Globals, terminal: Terminal): Promise<RunnerConfig> {
  const config = await findRunnerConfig(root, globals, terminal)
  if (config !== undefined) return config
  throw new Problem({
    code: 'runner.no-config',
    what: `there is no ${RUNNER_FILE} in ${root}: it says how this machine reaches your network, and what it may do there`,
    remedy:
      'Copy runner.example.yaml, which `slipway init` writes, to runner.yaml and fill it in; or name one: --config FILE',
    retry: 'never',
  })
}
