import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Problem } from '../../src/core/model/problem.ts'
import { runCommand } from './run-command.ts'

/** Rendering takes seconds, a download from a registry perhaps a minute. */
const HELM_TIMEOUT_MS = 180_000

interface HelmCall {
  readonly release: string
  readonly signal?: AbortSignal
}

export interface HelmInput extends HelmCall {
  readonly namespace: string
  /** Archive of the chart. */
  readonly chart: Buffer
  readonly values: Readonly<Record<string, unknown>>
  /** `1.36.3`: charts ask for it, and without a cluster helm would answer with a version of its own. */
  readonly kubernetesVersion: string
}

/**
 * A chart's objects as YAML, without hooks: those run at an install or a removal by helm, and nothing here does either.
 * helm sees a folder of its own and no cluster.
 * @throws Problem `source.helm-missing`, `source.helm` with helm's words.
 */
export function helmTemplate(program: string | undefined, input: HelmInput): Promise<string> {
  const { release, namespace, kubernetesVersion, values } = input
  return inFolder(async (folder) => {
    const chart = join(folder, 'chart.tgz')
    await writeFile(chart, input.chart, { mode: 0o600 })
    const options = ['--namespace', namespace, '--include-crds', '--no-hooks', '--skip-tests']
    const version = ['--kube-version', kubernetesVersion]
    const args = ['template', release, chart, ...options, ...version, '--values', '-']
    return run(program, args, folder, { ...input, text: JSON.stringify(values) })
  })
}

/**
 * The archive of a chart in a registry, whose protocol helm speaks.
 * @param reference - `oci://registry.example/charts/cilium`
 * @throws as {@link helmTemplate}
 */
export function helmPull(
  program: string | undefined,
  input: HelmCall & { readonly reference: string; readonly version: string },
): Promise<Buffer> {
  return inFolder(async (folder) => {
    await run(program, ['pull', input.reference, '--version', input.version, '--destination', folder], folder, input)
    const archive = (await readdir(folder)).find((name) => name.endsWith('.tgz'))
    return readFile(join(folder, archive ?? 'chart.tgz'))
  })
}

async function inFolder<T>(work: (folder: string) => Promise<T>): Promise<T> {
  const folder = await mkdtemp(join(tmpdir(), 'slipway-helm-'))
  try {
    return await work(folder)
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}

/** Only these variables: no configuration, plugin or kubeconfig of the runner's user changes what comes out. */
function environment(folder: string): Record<string, string> {
  return {
    PATH: process.env['PATH'] ?? '/usr/bin:/bin',
    HOME: folder,
    HELM_CACHE_HOME: join(folder, 'cache'),
    HELM_CONFIG_HOME: join(folder, 'config'),
    HELM_DATA_HOME: join(folder, 'data'),
    KUBECONFIG: '/dev/null',
    LC_ALL: 'C',
  }
}

async function run(
  program: string | undefined,
  args: readonly string[],
  folder: string,
  { release, signal, text = '' }: HelmCall & { readonly text?: string },
): Promise<string> {
  const remedy = 'Install helm on the runner and name its path as `tools.helm` in runner.yaml.'
  if (program === undefined)
    throw new Problem({
      code: 'source.helm-missing',
      what: `"${release}" is a chart, and the runner has no helm`,
      remedy,
      retry: 'later',
    })
  const ended = await runCommand(program, args, {
    env: environment(folder),
    cwd: folder,
    input: text,
    timeoutMs: HELM_TIMEOUT_MS,
    ...(signal === undefined ? {} : { signal }),
  }).catch((cause: unknown) => {
    if (signal?.aborted === true) throw cause
    const what = `starting ${program}: ${cause instanceof Error ? cause.message : String(cause)}`
    throw new Problem({ code: 'source.helm-missing', what, remedy, retry: 'later' }, { cause })
  })
  if (ended.exit === 0) return ended.output.toString('utf8')
  throw new Problem({
    code: 'source.helm',
    what: `helm could not render "${release}": ${ended.words}`,
    remedy: 'See which value or version it does not take.',
    retry: 'later',
  })
}
