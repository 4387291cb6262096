import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { ARGOCD_VERSION, argocdImages, argocdManifests } from '../../lab/controllers/argocd.ts'
import { FLEET_VERSION, fleetCharts, fleetImages } from '../../lab/controllers/fleet.ts'
import { FLUX_CONTROLLERS, fluxImages, fluxManifests } from '../../lab/controllers/flux.ts'
import { etcd } from '../../lab/artifacts/etcd.ts'
import { gitopsProgram, type GitopsProgram } from '../../lab/artifacts/gitops.ts'
import { kubernetes } from '../../lab/artifacts/kubernetes.ts'
import { ensureArtifacts, type Artifact } from '../../lab/artifacts/artifact.ts'
import type { EngineName } from '../../src/core/spec/cluster-spec.ts'
import type { EngineEnvironmentOptions } from './engine-environment.ts'
import { ARTIFACT_CACHE, describeMissing, missingForCi } from './artifact-cache.ts'

const NEEDED: Readonly<Record<EngineName, readonly GitopsProgram[]>> = {
  flux: ['source-controller', 'kustomize-controller', 'helm-controller', 'notification-controller'],
  argocd: ['argocd', 'kustomize', 'helm'],
  fleet: ['fleet', 'helm'],
}

/**
 * The binaries of an engine and the API server, built if missing, or the names of those that are unavailable.
 * @param folder - Where to lay out the binaries as in the engine's images.
 */
export async function engineArtifacts(
  engine: EngineName,
  folder: string,
): Promise<{ readonly missing: string } | Omit<EngineEnvironmentOptions, 'gitops' | 'contents'>> {
  if (engine === 'argocd' && !existsSync('/usr/bin/redis-server')) return { missing: 'needs the package redis-server' }
  const api = { kubernetes: kubernetes('1.36.3'), etcd: etcd('3.6.8') }
  const programs = NEEDED[engine].map((name) => gitopsProgram(name))
  const needed = [api.kubernetes, api.etcd, ...programs]
  const beyond = missingForCi(...needed)
  if (beyond !== undefined) return { missing: beyond }
  const states = await ensureArtifacts(ARTIFACT_CACHE, needed, (line) => console.log(line))
  const refused = describeMissing(states)
  if (refused !== undefined) return { missing: refused }
  const folderOf = ({ name, version }: Artifact): string =>
    states.find(({ artifact }) => artifact.name === name && artifact.version === version)!.folder
  const program = (name: GitopsProgram): string => join(folderOf(gitopsProgram(name)), name)
  const common = { kubernetes: folderOf(api.kubernetes), etcd: folderOf(api.etcd) }
  switch (engine) {
    case 'flux':
      return {
        ...common,
        versions: `Flux 2.9.4 (${Object.entries(FLUX_CONTROLLERS).flat().join(' ')})`,
        files: new Map([
          [
            '/fluxcd/flux2/releases/download/v2.9.4/install.yaml',
            await fluxManifests('2.9.4', join(common.kubernetes, 'kubectl')),
          ],
        ]),
        mirrors: { manifests: 'https://github.com' },
        images: fluxImages((name) => folderOf(gitopsProgram(name))),
      }
    case 'argocd': {
      const tools = { argocd: program('argocd'), helm: program('helm'), kustomize: program('kustomize') }
      return {
        ...common,
        versions: `Argo CD ${ARGOCD_VERSION} in place of 3.4.4`,
        helm: tools.helm,
        files: new Map([['/argoproj/argo-cd/v3.4.4/manifests/install.yaml', await argocdManifests()]]),
        mirrors: { manifests: 'https://raw.githubusercontent.com' },
        images: await argocdImages(folder, tools),
      }
    }
    case 'fleet':
      return {
        ...common,
        versions: `Fleet ${FLEET_VERSION} in place of 0.15.6`,
        helm: program('helm'),
        files: await fleetCharts('0.15.6'),
        mirrors: { charts: 'https://rancher.github.io/fleet-helm-charts' },
        images: await fleetImages(folder, folderOf(gitopsProgram('fleet'))),
      }
    default:
      return engine satisfies never
  }
}
