import { type Fields, isRecord } from '../../../src/core/base/records.ts'
import { mergeValues } from '../../../src/core/gitops/values.ts'
import type { ChartRelease } from '../../../src/core/model/previews/chart-release.ts'
import { type Chart, packChart } from './archive.ts'
import { runTemplate } from './helm.ts'
import { type Limits, runLimited } from './limited-command.ts'
import { yamlIn } from './load.ts'
import { RenderError } from './render-error.ts'

/** kube-prometheus-stack with its CRDs has 5 MB. */
const MAX_OUTPUT_BYTES = 16 * 1024 * 1024

/** The `apiVersions` of a release, which become arguments. A large cluster serves a few hundred. */
const MAX_DECLARED = 1_000

export interface TemplateOptions extends Limits {
  /** The path of the binary. */
  readonly helm: string | undefined
  /** Such as `1.36.3`. Without it helm assumes the version that it was built for. */
  readonly kubernetesVersion?: string | undefined
  /** What the cluster serves, as `group/version`. */
  readonly apiVersions?: readonly string[] | undefined
  /** Called if helm refuses the chart or its values. This is separate from the result, which is published. */
  readonly onRejected?: ((rejection: Rejection) => void) | undefined
}

export interface Rejection {
  /** Helm's own. It can quote values, so it is only for the terminal of the user who owns them. */
  readonly message: string
  /** The template fails in any cluster. */
  readonly isCertain: boolean
}

/** Each thread and each malloc arena takes address space. */
const GO_RUNTIME = { GOMAXPROCS: '2', MALLOC_ARENA_MAX: '1' }
/** Killed by the kernel, or ended by Go's runtime for lack of heap or stack. Helm's own errors have the status 1. */
const OUT_OF_MEMORY_EXITS = [-1, 2]

/**
 * Runs `helm template` on untrusted input. Schema validation is off, because helm follows a schema's `$ref` to any URL
 * or file. Without a cluster and without `--enable-dns`, `lookup` and `getHostByName` return nothing.
 */
export async function template(options: TemplateOptions, chart: Chart, release: ChartRelease): Promise<string> {
  const { helm, apiVersions: served = [] } = options
  const { kubeVersion: kubernetesVersion = options.kubernetesVersion } = release
  if (helm === undefined) throw new RenderError('helm-missing')
  if (!/^[a-z0-9][a-z0-9.-]{0,52}$/.test(release.name) || !/^[!-~]{1,253}$/.test(release.namespace))
    throw new RenderError('template')
  const declared = [release.kubeVersion ?? [], release.apiVersions ?? []].flat()
  if (declared.length > MAX_DECLARED || !declared.every((one) => /^[\w./+-]{1,320}$/.test(one)))
    throw new RenderError('template')
  const apiVersions = release.apiVersions ?? [...served, ...servedKinds(chart, served)]
  const flags = [
    '--skip-schema-validation',
    ...(release.includesCrds ? ['--include-crds'] : []),
    ...(release.skipsHooks === true ? ['--no-hooks'] : []),
    ...apiVersions.map((version) => `--api-versions=${version}`),
  ]
  const { files, values } = withValuesFiles(chart, release)
  const { name, namespace } = release
  const input = { release: name, namespace, chart: await packChart(files), values, kubernetesVersion }
  const result = await runTemplate(input, flags, (command) =>
    runLimited({ ...command, binary: helm, env: { ...command.env, ...GO_RUNTIME } }, options),
  )
  if (result === undefined) throw new RenderError('helm-missing')
  if (result.output.length > MAX_OUTPUT_BYTES) throw new RenderError('too-large')
  if (result.exit === 0) return result.output.toString()
  if (OUT_OF_MEMORY_EXITS.includes(result.exit)) throw new RenderError('memory')
  const location = failedFile(result.message, chart)
  const isCertain = location !== undefined && !dependsOnCluster(chart, location.replace(/:\d+$/, ''))
  options.onRejected?.({ message: result.message, isCertain })
  throw new RenderError('template', location)
}

const ASKS_CLUSTER = /\blookup\s|\.Capabilities\b|\.Release\.Is(?:Install|Upgrade)\b/

/** True if a template asks about the cluster, or includes a helper that does so and can fail. */
function dependsOnCluster(chart: Chart, file: string): boolean {
  const text = chart.get(file)?.toString() ?? ''
  const helpers = [...chart]
    .filter(([path]) => /(?:^|\/)_[^/]*$|\.tpl$/.test(path))
    .flatMap(([, content]) =>
      content
        .toString()
        .split(/\bdefine\s+(?=")/)
        .slice(1),
    )
    .filter((helper) => ASKS_CLUSTER.test(helper) && /\b(?:fail|required)\b/.test(helper))
  return ASKS_CLUSTER.test(text) || helpers.some((helper) => text.includes(helper.slice(0, helper.indexOf('"', 1) + 1)))
}

/** Every supported version of Kubernetes serves these. */
const ALWAYS_SERVED = ['v1', 'apps/v1', 'autoscaling/v2', 'batch/v1', 'networking.k8s.io/v1', 'policy/v1']
const MAX_KINDS = 200

/**
 * The kinds that a chart asks `.Capabilities` for, if their group version is served. Without a cluster helm knows no
 * kinds, and a chart would fall back to an API that was removed long ago.
 */
function servedKinds(chart: Chart, apiVersions: readonly string[]): readonly string[] {
  const served = new Set([...ALWAYS_SERVED, ...apiVersions])
  const kinds = [...chart.values()]
    .filter((content) => content.includes('APIVersions'))
    .flatMap((content) => [...content.toString('latin1').matchAll(/"(([\w./-]{1,253})\/[A-Z]\w{0,62})"/g)])
    .flatMap(([, kind = '', version = '']) => (served.has(version) ? kind : []))
  return [...new Set(kinds)].slice(0, MAX_KINDS)
}

function withValuesFiles(chart: Chart, release: ChartRelease): { readonly files: Chart; readonly values: Fields } {
  const layers = release.valuesFiles.map((file) => {
    const path = file.replace(/^\.\//, '')
    if (!chart.has(path)) throw new RenderError('not-found', path)
    return yamlIn(chart, path)
  })
  const fromFiles = layers.filter(isRecord).reduce(mergeValues, {})
  if (!release.replacesDefaults) return { files: chart, values: mergeValues(fromFiles, release.values) }
  return { files: new Map(chart).set('values.yaml', Buffer.from(JSON.stringify(fromFiles))), values: release.values }
}

/** Helm's message can quote values, so only the name of a file that the chart has is taken from it, and a line. */
function failedFile(message: string, chart: Chart): string | undefined {
  const [, name, line] = /(templates\/[\w./-]{1,150})(?::(\d{1,5})\b)?/.exec(message) ?? []
  if (name === undefined) return undefined
  const isInSubchart = /\/charts\/[^/\s]+\/$/.test(message.slice(0, message.indexOf(name)))
  const files = [...chart.keys()].filter((path) => (isInSubchart ? path.endsWith(`/${name}`) : path === name))
  if (files.length !== 1) return undefined
  return line === undefined ? files[0] : `${files[0]}:${line}`
}

/** Sprig's functions whose result differs between calls. `now` is also a word, so it must end an expression. */
const UNSTABLE_FUNCTION =
  /\b(?:rand(?:Alpha|Ascii|Bytes|Int|Numeric)|gen(?:CA|PrivateKey|SelfSignedCert|SignedCert)|uuidv4|htpasswd|bcrypt|encryptAES|shuffle|ago\s+[$.(]|now\s*(?:[|)]|-?\}\}|\.[A-Z]))/

/** False if two renders are certain to have no random or time-dependent field. Values count, because of `tpl`. */
export function mayBeUnstable(chart: Chart, { values }: ChartRelease): boolean {
  const templates = [...chart].filter(([path, content]) => !path.endsWith('.md') && content.includes('{{'))
  return (
    UNSTABLE_FUNCTION.test(JSON.stringify(values)) ||
    templates.some(([, content]) => UNSTABLE_FUNCTION.test(content.toString('latin1')))
  )
}
