import { isRecord, listAt, textAt, textsAt, valueAt } from '../../../core/base/records.ts'
import {
  argoValues,
  chartIdentity,
  chartMetadata,
  concatLayers,
  fleetValues,
  inlineValues,
  referencedValueFile,
  unreadValues,
  type ValueLayers,
  valuesInFile,
  valuesInText,
  withoutFaults,
} from './chart-sources.ts'
import { valueAtKey } from './set-values.ts'
import { fluxChartOf } from './locations.ts'
import type { ConfigData, ConfigReference } from '../config-data.ts'
import { groupKind } from '../../../core/gitops/documents.ts'
import { applicationSources } from '../kinds.ts'
import type { ChartUse, ManifestObject } from '../model.ts'
import type { SyncContext } from '../nested-syncs.ts'
import { isSameRepository, joinPath } from '../../../core/base/paths.ts'

export interface ReleaseContext extends SyncContext {
  readonly objects: ReadonlyMap<string, ManifestObject>
  readonly config: ConfigData
}

/** The charts that an object installs, with what other objects and files contribute to them. */
export function chartsOf(object: ManifestObject, context: ReleaseContext): readonly ChartUse[] {
  const { body, name, namespace } = object
  const spec = body['spec']
  switch (groupKind(body)) {
    case 'HelmRelease.helm.toolkit.fluxcd.io':
      return [helmRelease(object, context)]
    case 'Application.argoproj.io':
      return application(object, context)
    case 'HelmChart.helm.cattle.io':
      return [k3sChart(object, context)]
    case 'HelmOp.fleet.cattle.io':
      return [
        {
          ...chartIdentity(textAt(spec, 'helm', 'repo'), textAt(spec, 'helm', 'chart')),
          releaseName: textAt(spec, 'helm', 'releaseName') || name,
          namespace: textAt(spec, 'namespace') || textAt(spec, 'defaultNamespace') || namespace,
          installedByHelm: true,
          ...fleetValues(context.reader, '', valueAt(spec, 'helm')),
        },
      ]
    default:
      return []
  }
}

/**
 * helm-controller uninstalls a release when the name in its chart's `Chart.yaml` changes, whatever the source is.
 * @see fluxcd/helm-controller, internal/action/verify.go (ReleaseTargetChanged)
 */
function helmRelease({ body, name, namespace }: ManifestObject, context: ReleaseContext): ChartUse {
  const spec = body['spec']
  const target = textAt(spec, 'targetNamespace')
  const { values: files, ...chart } = fluxChart(spec, namespace, context)
  const referenced = listAt(spec, 'valuesFrom').map((entry) => {
    const reference = { kind: textAt(entry, 'kind'), namespace, name: textAt(entry, 'name') }
    return valuesInObject(reference, textAt(entry, 'valuesKey') || 'values.yaml', textAt(entry, 'targetPath'), context)
  })
  // A value with a `targetPath` overrides even the inline values.
  const hasTarget = (index: number): boolean => textAt(listAt(spec, 'valuesFrom')[index], 'targetPath') !== ''
  return {
    ...chart,
    releaseName: textAt(spec, 'releaseName') || (target === '' ? name : `${target}-${name}`),
    namespace: target || namespace,
    installedByHelm: true,
    ...concatLayers([
      ...files,
      ...referenced.filter((_, index) => !hasTarget(index)),
      inlineValues(valueAt(spec, 'values')),
      ...referenced.filter((_, index) => hasTarget(index)),
    ]),
  }
}

function fluxChart(
  spec: unknown,
  namespace: string,
  context: ReleaseContext,
): Pick<ChartUse, 'chart' | 'origin' | 'directory'> & { readonly values: readonly ValueLayers[] } {
  const { template, sourceRef, source } = fluxChartOf(spec, namespace, context.objects)
  if (template === undefined)
    return { ...chartIdentity('', textAt(source?.body, 'spec', 'url') || textAt(sourceRef, 'name')), values: [] }
  const [path, files] = [textAt(template, 'chart'), textsAt(template, 'valuesFiles')]
  const isOwn = textAt(sourceRef, 'kind') === 'GitRepository' && context.fluxSources.has(textAt(sourceRef, 'name'))
  const directory = isOwn ? joinPath('', path) : undefined
  if (directory === undefined)
    return {
      ...chartIdentity(textAt(source?.body, 'spec', 'url'), path),
      values: files.map((file) => unreadValues(file)),
    }
  const chart = textAt(chartMetadata(context.reader, directory), 'name') || chartIdentity('', path).chart
  return { chart, origin: '', directory, values: files.map((file) => valuesInFile(context.reader, '', file)) }
}

function valuesInObject(
  reference: ConfigReference,
  key: string,
  targetPath: string,
  { config, reader }: ReleaseContext,
): ValueLayers {
  const name = `${reference.kind} ${reference.namespace}/${reference.name}`
  const text = config.entries(reference).get(key)?.()
  if (text === undefined || text.startsWith('ENC[')) return unreadValues(name, [targetPath, config.content(reference)])
  // Flux keeps a quoted value a string.
  const [, , quoted] = /^(["'])(.*)\1$/s.exec(text.trim()) ?? []
  const layers =
    targetPath === ''
      ? valuesInText(reader, name, text, (line) => config.placeOf(reference, key, line))
      : valueAtKey(targetPath, quoted ?? text.trim(), quoted !== undefined)
  const known = reference.kind === 'Secret' ? { ...layers, secrets: layers.values } : layers
  return config.isApproximate(reference)
    ? concatLayers([{ ...known, ...withoutFaults(known) }, unreadValues(`${name}, as kustomize changes it`)])
    : known
}

/** Sources in this repository are left out, because their directories are followed. */
function application({ body, name }: ManifestObject, context: ReleaseContext): readonly ChartUse[] {
  const spec = body['spec']
  return applicationSources(spec).flatMap((source) => {
    const [url, chart, path] = [textAt(source, 'repoURL'), textAt(source, 'chart'), textAt(source, 'path')]
    const isOnlyReference = chart + path === '' && textAt(source, 'ref') !== ''
    if (isOnlyReference || (chart === '' && isSameRepository(url, context.repositoryUrl))) return []
    const readFile = (entry: string): ValueLayers => {
      const file = referencedValueFile(spec, entry, context.repositoryUrl)
      return file !== entry
        ? valuesInFile(context.reader, '', file)
        : unreadValues(entry.replace(/.*\/\/.*/s, 'a URL'), entry)
    }
    return {
      ...chartIdentity(url, chart || path),
      releaseName: textAt(source, 'helm', 'releaseName') || name,
      namespace: textAt(spec, 'destination', 'namespace'),
      installedByHelm: false,
      ...argoValues(context.reader, source, readFile),
    }
  })
}

/** A HelmChartConfig of the same name overrides the values, and `set` overrides both. */
function k3sChart({ body, name, namespace }: ManifestObject, context: ReleaseContext): ChartUse {
  const spec = body['spec']
  const config = context.objects.get(`HelmChartConfig.helm.cattle.io/${namespace}/${name}`)?.body['spec']
  const layers = [spec, config].flatMap((one) => [
    valuesInText(context.reader, 'valuesContent', textAt(one, 'valuesContent')),
    inlineValues(valueAt(one, 'values')),
    ...listAt(one, 'valuesSecrets').flatMap((secret) =>
      textsAt(secret, 'keys').map((key) =>
        valuesInObject({ kind: 'Secret', namespace, name: textAt(secret, 'name') }, key, '', context),
      ),
    ),
  ])
  const set = Object.entries([valueAt(spec, 'set')].find(isRecord) ?? {})
  return {
    ...chartIdentity(textAt(spec, 'repo'), textAt(spec, 'chart')),
    releaseName: name,
    namespace: textAt(spec, 'targetNamespace') || namespace,
    installedByHelm: true,
    ...concatLayers([...layers, ...set.map(([key, value]) => valueAtKey(key, value))]),
  }
}
