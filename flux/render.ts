import { bundle, type Bundle } from '../src/core/model/bundle.ts'
import { GENERATED, kustomizeDirectory, createsOnlyNamespaces, RUNNER_OWNED } from '../src/core/bundle-folder.ts'
import type { ChartSource, Component, KubeObject } from '../src/core/model/component.ts'
import { gitopsDirectory } from '../src/core/layout.ts'
import { manifest, yamlDocument } from '../src/core/manifest.ts'
import type { ClusterSpec } from '../src/core/spec/cluster-spec.ts'
import { folderKustomization, gitRepository, helmRelease, helmRepository, rootKustomization } from './objects.ts'

/**
 * The bundle as Flux reads it: `kustomization.yaml` lists what Flux applies, `runner/` shows what the runner installed,
 * `objects/` holds what each component consists of. Every component is a Kustomization, charts too: only its own kind can
 * wait for one.
 */
export function renderFlux(spec: ClusterSpec, components: readonly Component[]): Bundle {
  const root = gitopsDirectory(spec)
  const engineNames = new Set(
    components
      .filter((component) => component.owner === 'engine' && !createsOnlyNamespaces(component))
      .map((component) => component.name),
  )
  const files: Record<string, string> = {
    [`${root}/flux-system/gotk-sync.yaml`]: manifest([gitRepository(spec), rootKustomization(spec)], GENERATED),
  }
  const applied = ['flux-system/gotk-sync.yaml']
  for (const component of components) {
    if (component.owner === 'runner') {
      Object.assign(files, kustomizeDirectory(component, `${root}/runner/${component.name}`))
      if (component.source.from === 'chart')
        files[`${root}/runner/${component.name}/release.yaml`] = manifest(
          release(component, component.source),
          RUNNER_OWNED,
        )
      continue
    }
    const folder = `${root}/objects/${component.name}`
    Object.assign(files, kustomizeDirectory(component, folder))
    if (createsOnlyNamespaces(component)) {
      // Applied before all Kustomizations, without the half minute after which one looks again at what it depends on.
      applied.push(`objects/${component.name}`)
      continue
    }
    if (component.source.from === 'chart') {
      files[`${folder}/release.yaml`] = manifest(release(component, component.source))
      files[`${folder}/kustomization.yaml`] = kustomization(['release.yaml'])
    }
    const path = component.source.from === 'path' ? component.source.path : folder
    files[`${root}/components/${component.name}.yaml`] = manifest(
      [folderKustomization(spec, component, path, engineNames)],
      GENERATED,
    )
    applied.push(`components/${component.name}.yaml`)
  }
  files[`${root}/kustomization.yaml`] = kustomization(applied)
  return bundle(files)
}

function kustomization(resources: readonly string[]): string {
  return yamlDocument({ apiVersion: 'kustomize.config.k8s.io/v1beta1', kind: 'Kustomization', resources })
}

function release(component: Component, source: ChartSource): readonly KubeObject[] {
  return [helmRepository(component, source), helmRelease(component, source)]
}
