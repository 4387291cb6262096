// Lists the Helm releases of a commit, for the runner to render those that a change affects.
//
//   const [before, after] = await resolveChange(base, head, parser)
//   const changes = changedReleases(
//     [...releasesOf(before), ...releasesOfSpec(baseSpec, file)],
//     [...releasesOf(after), ...releasesOfSpec(headSpec, file)],
//   )
//   for (const change of changes) await renderChange(context, change, files) // runner/clients/charts/render.ts
import { componentsOf } from '../../templates/components/index.ts'
import { joinPath } from '../core/base/paths.ts'
import { type Fields, isSet, textAt, textsAt, valueAt } from '../core/base/records.ts'
import { groupKind, isSameJson } from '../core/gitops/documents.ts'
import { leavesOf } from '../core/gitops/hidden-values.ts'
import { fleetReleaseName, fluxReleaseName } from '../core/gitops/release-names.ts'
import {
  chartHost,
  type ChartLocation,
  type ChartRelease,
  type ReleaseChange,
  repositoryChart,
} from '../core/model/previews/chart-release.ts'
import type { ClusterSpec } from '../core/spec/cluster-spec.ts'
import { capabilitiesIn, chartIdentity } from './resolver/charts/chart-sources.ts'
import {
  argoLocation,
  fleetBundle,
  fleetLocation,
  fluxChartOf,
  fluxLocation,
  unknownLocation,
} from './resolver/charts/locations.ts'
import { valuesForHelm } from './resolver/charts/set-values.ts'
import { applicationSources } from './resolver/kinds.ts'
import type { ChartUse, DirectoryRelease, ManifestObject, ResolvedManifests } from './resolver/model.ts'
import { mapStrings } from './resolver/variables.ts'

type Objects = ReadonlyMap<string, ManifestObject>

/** The releases that HelmReleases, Applications, kustomizations, Fleet bundles, HelmOps and K3s HelmCharts declare. */
export function releasesOf(resolved: ResolvedManifests): readonly ChartRelease[] {
  const objects = new Map(resolved.objects.map((object) => [object.id, object]))
  const remote = resolved.objects.flatMap((owner) =>
    remoteReleases(owner, objects).map((release) => complete(release, owner.id, owner, { owner, objects })),
  )
  const inDirectories = resolved.unresolved.flatMap(({ installs, owner, file, line }) => {
    if (installs === undefined) return []
    const parent = objects.get(owner?.id ?? '')
    const isKustomized = installs.kustomize !== undefined
    const id = [owner?.id ?? '', owner?.release ?? '', isKustomized ? file : ''].join(' ').trim()
    const hasOwnFile = isKustomized || owner?.release !== undefined
    const isAssumed = owner?.assumedRoot !== undefined
    const declared = isAssumed ? { ...installs, skipped: [...installs.skipped, 'application' as const] } : installs
    return complete(declared, id, hasOwnFile ? { file, line } : (parent ?? { file, line }), { owner: parent, objects })
  })
  // An Application may have several charts, in any order.
  const all = [...remote, ...inDirectories]
  const sharing = new Map<string, number>()
  for (const { id } of all) sharing.set(id, (sharing.get(id) ?? 0) + 1)
  const seen = new Map<string, number>()
  return all.map((release) => {
    if (sharing.get(release.id) === 1) return release
    const id = `${release.id} ${release.name} ${release.chart}`
    seen.set(id, (seen.get(id) ?? 0) + 1)
    return { ...release, id: `${id} ${seen.get(id)}` }
  })
}

/** The entries of `charts`, and the components that are charts. */
export function releasesOfSpec(spec: ClusterSpec, file: string): readonly ChartRelease[] {
  return componentsOf(spec).flatMap(({ name, namespace, source, owner }) =>
    source.from === 'chart'
      ? {
          id: `spec ${name}`,
          name,
          namespace,
          file,
          line: 1,
          ownerId: '',
          installedByHelm: owner === 'engine' && spec.gitops.engine !== 'argocd',
          chart: source.chart,
          source: repositoryChart(source.repository, source.chart, source.version),
          valuesFiles: [],
          replacesDefaults: false,
          values: source.values,
          unknownValues: [],
          skipped: [],
          includesCrds: true,
        }
      : [],
  )
}

/** The releases that are added, removed, or may render differently. */
export function changedReleases(
  before: readonly ChartRelease[],
  after: readonly ChartRelease[],
): readonly ReleaseChange[] {
  const [old, now] = [before, after].map((side) => new Map(side.map((release) => [release.id, release])))
  const gone = before.filter(({ id }) => now?.has(id) !== true)
  const changes: ReleaseChange[] = []
  for (const release of after) {
    // A release keeps its name when its Application gains a second chart, or when another object takes it over.
    const moved = gone.findIndex((one) => isSameJson(identityOf(one), identityOf(release)))
    const previous = old?.get(release.id) ?? (moved < 0 ? undefined : gone.splice(moved, 1)[0])
    if (previous === undefined || !isSameJson(inputOf(previous), inputOf(release)))
      changes.push({ before: previous, after: release })
  }
  return [...changes, ...gone.map((release) => ({ before: release, after: undefined }))]
}

const identityOf = ({ name, namespace, chart }: ChartRelease): readonly string[] => [name, namespace, chart]
const inputOf = (release: ChartRelease): ChartRelease => ({
  ...release,
  id: '',
  ownerId: '',
  file: '',
  line: 0,
  versionAt: undefined,
})

/** The hosts that releases get their charts from, as `host` or `host:port`. */
export function chartHosts(releases: readonly ChartRelease[]): readonly string[] {
  const charts = releases.flatMap(({ source }) =>
    source.from === 'path' ? source.dependencies : source.from === 'unknown' ? [] : [source],
  )
  return [...new Set(charts.map(({ url }) => chartHost(url)))].filter((host) => host !== '').sort()
}

/** The releases of an object whose charts are not in this repository. */
function remoteReleases({ body, namespace, charts = [] }: ManifestObject, objects: Objects): readonly Declared[] {
  const spec = body['spec']
  const remote = charts.filter(({ directory }) => directory === undefined)
  if (remote.length === 0) return []
  if (groupKind(body) === 'Application.argoproj.io') return argoReleases(spec, remote)
  return remote.map((use): Declared => {
    switch (groupKind(body)) {
      case 'HelmRelease.helm.toolkit.fluxcd.io': {
        const chart = fluxChartOf(spec, namespace, objects)
        const source = fluxLocation(chart)
        // In a Git repository these paths start at its root.
        const prefix = source.from === 'git' && source.path !== '' ? `${source.path}/` : ''
        const files = textsAt(chart.template, 'valuesFiles')
        const valuesFiles = files.map((file) => (joinPath('', file) ?? file).replace(prefix, ''))
        return { use: withoutUnread(use, files), source, skipped: [], valuesFiles }
      }
      case 'HelmOp.fleet.cattle.io':
        return { use, source: fleetLocation(valueAt(spec, 'helm')), skipped: fleetBundle('', spec).skipped }
      default:
        return { use, source: fleetLocation(spec), skipped: [] }
    }
  })
}

function argoReleases(spec: unknown, uses: readonly ChartUse[]): readonly Declared[] {
  const remaining = [...applicationSources(spec)]
  return uses.flatMap((use) => {
    const at = remaining.findIndex((one) => {
      const identity = chartIdentity(textAt(one, 'repoURL'), textAt(one, 'chart') || textAt(one, 'path'))
      return identity.chart === use.chart && identity.origin === use.origin
    })
    const [entry] = at < 0 ? [] : remaining.splice(at, 1)
    const source = argoLocation(entry)
    const valuesFiles = textsAt(entry, 'helm', 'valueFiles').filter((file) => !/^[$/]|:\/\//.test(file))
    return source === undefined ? [] : { use: withoutUnread(use, valuesFiles), source, skipped: [], valuesFiles, entry }
  })
}

/** The resolver cannot read the files in a downloaded chart, and the runner can. */
function withoutUnread(use: ChartUse, files: readonly string[]): ChartUse {
  return { ...use, unread: use.unread.filter(({ name }) => !files.includes(name)) }
}

interface Declared extends DirectoryRelease {
  readonly valuesFiles?: readonly string[]
  /** The source in an Application. */
  readonly entry?: unknown
}

interface Owned {
  readonly owner: ManifestObject | undefined
  readonly objects: Objects
}

const VARIABLE = /\$\{ ?[\w.]{1,100}/g
/** Stands for an encrypted value, whose ciphertext changes whenever its file is encrypted again. */
const ENCRYPTED = 'encrypted'

function complete(
  declared: Declared,
  id: string,
  { file, line }: Pick<ChartRelease, 'file' | 'line'>,
  context: Owned,
): ChartRelease {
  const { use, valuesFiles = [], skipped } = declared
  const merged = valuesForHelm(use.values)
  const json = JSON.stringify(merged)
  const isEncrypted = json.includes('"ENC[')
  const unread = use.unread.map(({ name }) => name)
  // Argo CD substitutes nothing in values, so `${…}` is meant literally there.
  const variables = use.installedByHelm ? (json.match(VARIABLE) ?? []).map((start) => `${start}}`) : []
  const settings = engineSettings(declared, context)
  return {
    id,
    name: use.releaseName,
    namespace: use.namespace || 'default',
    file,
    line,
    ownerId: context.owner?.id ?? '',
    installedByHelm: use.installedByHelm,
    chart: use.chart,
    source: withoutVariables(declared.source),
    valuesFiles,
    replacesDefaults: false,
    values: isEncrypted ? withoutCiphertext(merged) : merged,
    unknownValues: [...new Set([...(isEncrypted && unread.length === 0 ? [file] : unread), ...variables])],
    secrets: secretsOf(use),
    includesCrds: true,
    ...settings,
    skipped: [...(settings.skipped ?? skipped), ...approximations(context)],
  }
}

/** What is not known of the object that declares a release, or of a HelmRelease's source. */
function approximations({ owner, objects }: Owned): ChartRelease['skipped'] {
  if (owner === undefined) return []
  const { source } = fluxChartOf(owner.body['spec'], owner.namespace, objects)
  return [...new Set([owner, source].flatMap((one) => one?.approximation ?? []))]
}

function engineSettings(declared: Declared, { owner, objects }: Owned): Partial<ChartRelease> {
  const { use, source, unnamedBundle, kustomize } = declared
  const destination = textAt(owner?.body, 'spec', 'destination', 'namespace')
  if (kustomize !== undefined) return { ...kustomize, namespace: use.namespace || destination || 'default' }
  if (owner === undefined) return {}
  const spec = owner.body['spec']
  switch (groupKind(owner.body)) {
    case 'HelmRelease.helm.toolkit.fluxcd.io': {
      const { template, source: origin } = fluxChartOf(spec, owner.namespace, objects)
      const isInSource = origin !== undefined && template === undefined
      return {
        name: fluxReleaseName(use.releaseName),
        versionAt: isInSource ? { file: origin.file, line: origin.line } : undefined,
        replacesDefaults: textsAt(template, 'valuesFiles').length > 0,
        skipped: isSet(valueAt(spec, 'postRenderers')) ? ['postRenderers'] : [],
        includesCrds: textAt(spec, 'install', 'crds') !== 'Skip' && valueAt(spec, 'install', 'skipCRDs') !== true,
        skipsCrdUpgrades: !textAt(spec, 'upgrade', 'crds').startsWith('Create'),
      }
    }
    case 'Application.argoproj.io': {
      const isOwn = (one: unknown): boolean =>
        source.from === 'path' && joinPath('', textAt(one, 'path')) === source.path
      const helm = valueAt(declared.entry ?? applicationSources(spec).find(isOwn), 'helm')
      return {
        skipped: isSet(valueAt(helm, 'fileParameters')) ? ['fileParameters'] : [],
        includesCrds: valueAt(helm, 'skipCrds') !== true,
        ...capabilitiesIn(helm),
      }
    }
    case 'GitRepo.fleet.cattle.io':
      return unnamedBundle === undefined ? {} : { name: fleetReleaseName(`${owner.name}/${unnamedBundle}`) }
    default:
      return {}
  }
}

const withoutVariables = (source: ChartLocation): ChartLocation =>
  source.from !== 'path' && JSON.stringify(source).includes('${') ? unknownLocation(source) : source

function withoutCiphertext({ sops: _metadata, ...values }: Fields): Fields {
  return mapStrings(values, (text) => (text.startsWith('ENC[') ? ENCRYPTED : text)) as Fields
}

/** A number below 100 is a count or a switch, and hiding every field that equals it would hide too much. */
function secretsOf({ secrets }: ChartUse): readonly string[] {
  return leavesOf(secrets)
    .map(({ text }) => text)
    .filter((text) => !/^\d{0,2}$|^ENC\[/.test(text))
}
