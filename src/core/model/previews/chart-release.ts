// What it takes to render a Helm release. `src/review/releases.ts` lists the releases of a commit, and
// `runner/clients/charts/render.ts` renders them.
import { type Fields, textAt } from '../../base/records.ts'

/** A chart that is downloaded. A `version` is a version or a range; empty means the latest. */
export type RemoteChart =
  | { readonly from: 'repository'; readonly url: string; readonly chart: string; readonly version: string }
  | {
      readonly from: 'oci'
      /** `oci://registry/path/chart` */
      readonly url: string
      /** The first of `digest`, `tag` and `version` that is set selects the chart. */
      readonly digest?: string | undefined
      readonly tag?: string | undefined
      readonly version: string
      /** The registry speaks HTTP without TLS. */
      readonly insecure?: boolean | undefined
    }
  | { readonly from: 'archive'; readonly url: string }
  | {
      /** Another repository. */
      readonly from: 'git'
      readonly url: string
      /** A branch, a tag, a full reference, a commit or a range of tags. Empty for the default branch. */
      readonly ref: string
      readonly path: string
    }

/** A chart as Helm names it. A repository without a scheme is an OCI registry, as in Argo CD. */
export function repositoryChart(repository: string, chart: string, version: string): RemoteChart {
  const url = repository.replace(/\/$/, '')
  if (url.includes('://') && !url.startsWith('oci://')) return { from: 'repository', url, chart, version }
  const reference = [url.replace('oci://', ''), chart].filter((part) => part !== '').join('/')
  const digest = /(?:^|@)(sha256:\w+)$/.exec(version)?.[1]
  return { from: 'oci', url: `oci://${reference}`, version, digest }
}

/** An entry of `dependencies` in `Chart.yaml`, unless it is a directory or names a repository by an alias. */
export function remoteDependency(entry: unknown): RemoteChart | undefined {
  const repository = textAt(entry, 'repository')
  return /^(?:https?|oci):\/\//.test(repository)
    ? repositoryChart(repository, textAt(entry, 'name'), textAt(entry, 'version'))
    : undefined
}

/** The host of a URL, with its port unless that is 80 or 443. Empty for an invalid URL. */
export function chartHost(url: string): string {
  const address = url.replace(/^oci:/, 'https:')
  return URL.canParse(address) ? new URL(address).host.replace(/:(?:80|443)$/, '') : ''
}

export type ChartLocation =
  | RemoteChart
  | {
      readonly from: 'path'
      /** The chart's directory in this repository. */
      readonly path: string
      /** Changes with its files, and with those of the charts that it includes by `file://`. */
      readonly revision: string
      /** The dependencies that it downloads. */
      readonly dependencies: readonly RemoteChart[]
    }
  /** The source is not in Git, is a bucket, or is named by an unknown variable. `revision` changes with the reference. */
  | { readonly from: 'unknown'; readonly revision: string }

/** Something that the engine does to a release, and a preview does not. */
export type SkippedFeature =
  | 'postRenderers'
  | 'kustomize'
  | 'targetCustomizations'
  | 'fileParameters'
  | 'transformers'
  | 'application'
  | 'helmCharts'
  | 'valuesInline'

export interface ChartRelease {
  /** Identifies the release across commits: the object or file that declares it, and its position there. */
  readonly id: string
  /** Helm's release name. */
  readonly name: string
  /** The namespace of rendered objects that have none. */
  readonly namespace: string
  /** Where it is declared. */
  readonly file: string
  readonly line: number
  /** The ID of the HelmRelease, Application, GitRepo or HelmOp. Empty for a chart in the spec. */
  readonly ownerId: string
  /** False if Helm only renders it, so that `helm.sh/resource-policy` does not prevent pruning. */
  readonly installedByHelm: boolean
  /** The name of the chart. */
  readonly chart: string
  /** Its URL may hold credentials, so it is never published. */
  readonly source: ChartLocation
  /** The object that names the chart's version, if that is another one. */
  readonly versionAt?: { readonly file: string; readonly line: number } | undefined
  /** Files of values in the downloaded chart, which `values` overrides. */
  readonly valuesFiles: readonly string[]
  /** The chart's own `values.yaml` is not used, as with Flux's `valuesFiles`. */
  readonly replacesDefaults: boolean
  /** Merged. A `null` removes a default of the chart, and an encrypted value is replaced by a placeholder. */
  readonly values: Fields
  /** The names of encrypted or unknown sources of values, and of unsubstituted variables. Empty if `values` is complete. */
  readonly unknownValues: readonly string[]
  /** The texts among `values` that come from an unencrypted Secret, to mask wherever the chart puts them. */
  readonly secrets?: readonly string[] | undefined
  /** Must be reported beside the result. */
  readonly skipped: readonly SkippedFeature[]
  /** The engine installs the chart's `crds/` directory. */
  readonly includesCrds: boolean
  /** It does so only at the first installation. */
  readonly skipsCrdUpgrades?: boolean | undefined
  readonly skipsHooks?: boolean | undefined
  /** What the chart is told in place of the cluster's own version and APIs. */
  readonly kubeVersion?: string | undefined
  readonly apiVersions?: readonly string[] | undefined
}

/** A release that differs between two commits. One side is absent if it is added or removed. */
export interface ReleaseChange {
  readonly before: ChartRelease | undefined
  readonly after: ChartRelease | undefined
}

/** Why a release was not rendered. It is a code, because a message from Helm or a server can quote values. */
export const RENDER_FAILURES = [
  /** The runner has no helm, or cannot limit its memory. */
  'helm-missing',
  'prlimit-missing',
  /** See {@link ChartLocation}. Also a protocol that previews do not use, such as SSH. */
  'source-unknown',
  /** The host is not allowed, or a redirect leads to a private address or drops TLS. */
  'host-denied',
  'unreachable',
  /** The server asks for credentials, and previews have none. */
  'unauthorized',
  /** The source has no such chart, version or file of values. */
  'not-found',
  /** The download is not a chart, or does not match its digest. */
  'invalid-chart',
  /** A download or the output exceeds its limit. */
  'too-large',
  'timeout',
  'memory',
  /** Helm rejects the chart, the release name or the values. */
  'template',
  /** The output is not a list of Kubernetes objects. */
  'invalid-output',
] as const
export type RenderFailureCode = (typeof RENDER_FAILURES)[number]

export interface RenderFailure {
  readonly failure: RenderFailureCode
  /** Safe to publish: a file of the chart with its line, or the host that the release names. At most 200 characters. */
  readonly location?: string | undefined
}
