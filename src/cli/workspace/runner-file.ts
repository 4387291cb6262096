import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import type { RunnerConfig } from '../../../runner/index.ts'
import { isNearMiss, misnamedFile, pickFile } from '../../core/spec/layout.ts'
import { Problem } from '../../core/base/problem.ts'
import type { ClusterSpec } from '../../core/spec/cluster-spec.ts'
import { gitLine } from '../../forge/local/git.ts'
import type { Globals } from '../call.ts'
import type { Terminal } from '../terminal/terminal.ts'
import { resolvePath } from '../resolve-path.ts'

/** The default location of the runner configuration in a repository. */
const RUNNER_FILE = 'runner.yaml'

/**
 * Reads the file passed with `--config`, or else `runner.yaml` or `runner.yml` at the root. Returns `undefined` if there is neither.
 * @throws Problem `runner.config-in-git`, `runner.file-name`, `file.duplicate`
 */
export async function findRunnerConfig(
  root: string,
  globals: Globals,
  terminal: Terminal,
): Promise<RunnerConfig | undefined> {
  if (globals.config !== undefined)
    return loadConfig(resolvePath(globals.config, terminal.cwd, terminal.environment['HOME']))
  const names = readdirSync(root)
  const { file, problem } = pickFile(RUNNER_FILE, new Map(names.map((name) => [name, ''])))
  if (problem !== undefined) throw new Problem(problem)
  if (!names.includes(file)) {
    const misnamed = names.find((name) => /^\.?runn/i.test(name) && isNearMiss(name, RUNNER_FILE))
    if (misnamed === undefined) return undefined
    throw new Problem(misnamedFile('runner.file-name', misnamed, RUNNER_FILE))
  }
  await assertUntracked(root, file)
  return loadConfig(join(root, file))
}

/** Imports the runner only now, so that commands start quickly where there is no `runner.yaml`. */
async function loadConfig(file: string): Promise<RunnerConfig> {
  const { readRunnerConfig } = await import('../../../runner/index.ts')
  return readRunnerConfig(file)
}

/**
 * `runner.yaml` decides where tokens are sent and which binaries run. It is trusted only if untracked, because
 * otherwise checking out a branch for review could replace it.
 */
async function assertUntracked(root: string, file: string): Promise<void> {
  // Case-insensitive file systems treat Runner.yaml as the same file.
  if ((await gitLine(root, 'ls-files', '--', `:(icase)${file}`)) === undefined) return
  throw new Problem({
    code: 'runner.config-in-git',
    what: `${file} is tracked by Git, so the author of this branch could control where your tokens are sent`,
    where: join(root, file),
    remedy:
      'If this is not your branch, switch back to yours. If the file is yours, copy it outside the repository and pass it with --config. Then remove it from Git, which deletes it in every clone.',
    retry: 'never',
  })
}

/**
 * @param alternative - How to get the same result from an existing runner.
 * @throws Problem `runner.no-config`, `runner.config-in-git`
 */
export async function requireRunnerConfig(
  root: string,
  globals: Globals,
  terminal: Terminal,
  alternative = 'If a runner serves this repository, run this command on its machine.',
): Promise<RunnerConfig> {
  const config = await findRunnerConfig(root, globals, terminal)
  if (config !== undefined) return config
  throw new Problem({
    code: 'runner.no-config',
    what: `no ${RUNNER_FILE} found in ${root}; it defines how this machine reaches your network and what it may do there`,
    remedy: `${alternative} Only if this machine is to be the runner, pass --config FILE, or copy runner.example.yaml, which \`slipway init\` writes, to runner.yaml and fill it in. For a cluster that Slipway did not build, \`slipway import cluster\` writes the file.`,
    retry: 'never',
  })
}

/** Warnings about what `runner.yaml` leaves open for these specs, one line each. */
export async function runnerWarningText(
  config: RunnerConfig | undefined,
  specs: readonly ClusterSpec[],
): Promise<string> {
  if (config === undefined) return ''
  const { mirrorWarnings } = await import('../../../runner/index.ts')
  return [...new Set(specs.flatMap((spec) => mirrorWarnings(spec, config)))].map((text) => `! ${text}.\n`).join('')
}
