import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { messageOf, Problem } from '../../../src/core/base/problem.ts'
import { runCommand } from '../run-command.ts'
import type { Command } from './limited-command.ts'

/** Rendering takes seconds. */
const HELM_TIMEOUT_MS = 180_000

interface HelmInput {
  readonly release: string
  readonly namespace: string
  /** The chart archive. */
  readonly chart: Buffer
  readonly values: Readonly<Record<string, unknown>>
  /** Such as `1.36.3`. Charts check it, and without it helm assumes the version that it was built for. */
  readonly kubernetesVersion: string | undefined
}

/** Prepares `helm template` for `run`, in a temporary directory, without cluster access and without the chart's tests. */
export function runTemplate<T>(
  { release, namespace, chart, values, kubernetesVersion }: HelmInput,
  flags: readonly string[],
  run: (command: Omit<Command, 'binary'>) => Promise<T>,
): Promise<T> {
  const version = kubernetesVersion === undefined ? [] : [`--kube-version=${kubernetesVersion}`]
  const options = [`--namespace=${namespace}`, '--values=-', '--skip-tests', ...version, ...flags]
  const args = ['template', release, './chart.tgz', ...options]
  return inTempDirectory(async (cwd) => {
    await writeFile(join(cwd, 'chart.tgz'), chart, { mode: 0o600 })
    return run({ args, env: helmEnvironment(cwd), cwd, input: JSON.stringify(values) })
  })
}

/**
 * Renders a chart that a run installs. Hooks are left out, because they run only when helm installs or removes a release.
 * @throws Problem `source.helm-missing`, or `source.helm` with helm's message.
 */
export async function helmTemplate(
  binary: string | undefined,
  input: HelmInput,
  signal?: AbortSignal,
): Promise<string> {
  const missing = (what: string, cause?: unknown): Problem => {
    const remedy = 'Install helm on the runner and set `tools.helm` in runner.yaml to its path.'
    return new Problem({ code: 'source.helm-missing', what, remedy, retry: 'later' }, { cause })
  }
  if (binary === undefined) throw missing(`"${input.release}" is a chart, and the runner has no helm`)
  const result = await runTemplate(input, ['--include-crds', '--no-hooks'], ({ args, ...command }) =>
    runCommand(binary, args, { ...command, timeoutMs: HELM_TIMEOUT_MS, ...(signal && { signal }) }).catch(
      (cause: unknown) => {
        throw signal?.aborted === true ? cause : missing(`starting ${binary}: ${messageOf(cause)}`, cause)
      },
    ),
  )
  if (result.exit === 0) return result.output.toString('utf8')
  throw new Problem({
    code: 'source.helm',
    what: `helm could not render "${input.release}": ${result.message}`,
    remedy: "Check the chart's version and values against helm's message.",
    retry: 'later',
  })
}

export async function inTempDirectory<T>(work: (directory: string) => Promise<T>): Promise<T> {
  const directory = await mkdtemp(join(tmpdir(), 'slipway-helm-'))
  try {
    return await work(directory)
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}

/** A minimal environment, so that the user's helm configuration, plugins and kubeconfig cannot affect the output. */
function helmEnvironment(directory: string): Record<string, string> {
  return {
    PATH: process.env['PATH'] ?? '/usr/bin:/bin',
    HOME: directory,
    HELM_CACHE_HOME: join(directory, 'cache'),
    HELM_CONFIG_HOME: join(directory, 'config'),
    HELM_DATA_HOME: join(directory, 'data'),
    KUBECONFIG: '/dev/null',
    LC_ALL: 'C',
  }
}
