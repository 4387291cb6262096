import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { artifactDirectory } from '../../lab/artifacts/artifact.ts'
import { gitopsProgram } from '../../lab/artifacts/gitops.ts'
import { kubernetes, type KubernetesVersion } from '../../lab/artifacts/kubernetes.ts'
import type { ImageSet } from '../../lab/components/image-set.ts'
import { FLUX_CONTROLLERS, fluxManifests } from '../../lab/controllers/flux.ts'
import type { LabNetwork } from '../../lab/network.ts'
import type { ControllerImage } from '../../lab/site-content.ts'
import { openSite, type Site } from '../../lab/site.ts'
import { ARTIFACT_CACHE } from './artifact-cache.ts'

const FLUX = '2.9.4'
/** The path of Flux's manifests among the site's files. */
export const FLUX_INSTALL = `github.com/fluxcd/flux2/releases/download/v${FLUX}/install.yaml`

export interface FluxSiteOptions {
  /** The newest release first. */
  readonly kubernetes: readonly KubernetesVersion[]
  /** Additional controllers in the local registry. */
  readonly controllers?: readonly ControllerImage[]
  /** The images of components in the local registry. */
  readonly images?: readonly ImageSet[]
}

/**
 * Opens the lab's mirrors with Flux's manifests and its four controllers.
 * @param files - A directory that the site serves too, with one subdirectory per upstream host.
 */
export async function openFluxSite(network: LabNetwork, files: string, options: FluxSiteOptions): Promise<Site> {
  const [newest = '1.36.3'] = options.kubernetes
  const flux = (Object.keys(FLUX_CONTROLLERS) as (keyof typeof FLUX_CONTROLLERS)[]).map((name) => ({
    reference: `ghcr.io/fluxcd/${name}:${FLUX_CONTROLLERS[name]}`,
    artifact: gitopsProgram(name),
  }))
  await using parts = new AsyncDisposableStack()
  const site = parts.use(
    await openSite({
      network,
      cacheDir: ARTIFACT_CACHE,
      kubernetes: options.kubernetes,
      extraFiles: files,
      controllers: [...flux, ...(options.controllers ?? [])],
      images: options.images ?? [],
      report: (line) => console.log(line),
    }),
  )
  const install = join(files, FLUX_INSTALL)
  mkdirSync(dirname(install), { recursive: true })
  const kubectl = join(artifactDirectory(ARTIFACT_CACHE, kubernetes(newest)), 'kubectl')
  writeFileSync(install, await fluxManifests(FLUX, kubectl))
  parts.move()
  return site
}

/** The `mirrors` section of a spec whose machines can reach only this site. */
export function mirrorsOf({ files, registry }: Site): string {
  return `  mirrors:
    packages: { 'https://pkgs.k8s.io': '${files}/pkgs.k8s.io', 'https://download.docker.com': '${files}/download.docker.com' }
    manifests: { 'https://github.com': '${files}/github.com' }
    containerImages: { registry.k8s.io: '${registry}', docker.io: '${registry}', ghcr.io: '${registry}' }
`
}
