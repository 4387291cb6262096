import type { EngineName } from '../../../src/core/spec/cluster-spec.ts'
import type { KubeApi } from '../../clients/kube-api.ts'
import { readRecord } from './record.ts'

/** The record's entry for the engine that Slipway started to install. It is written before the first of its objects. */
export const ENGINE_CREATED = 'engine.created'

/** Kinds that give an engine away, in whichever namespace and by whichever tool it was installed. */
const KINDS: Readonly<Record<EngineName, readonly (readonly [apiVersion: string, kind: string])[]>> = {
  flux: [
    ['kustomize.toolkit.fluxcd.io/v1', 'Kustomization'],
    ['source.toolkit.fluxcd.io/v1', 'GitRepository'],
    // Flux before 2.0.
    ['source.toolkit.fluxcd.io/v1beta2', 'GitRepository'],
    // The Flux Operator, which installs Flux when it gets a FluxInstance.
    ['fluxcd.controlplane.io/v1', 'FluxInstance'],
  ],
  argocd: [['argoproj.io/v1alpha1', 'Application']],
  fleet: [['fleet.cattle.io/v1alpha1', 'GitRepo']],
}

export interface DetectedEngine {
  readonly name: EngineName
  readonly createdBySlipway: boolean
}

/** The GitOps engines whose CRDs a cluster has. Reads only API discovery, which needs no RBAC rule. */
export async function enginesIn(kube: KubeApi): Promise<readonly EngineName[]> {
  const found: EngineName[] = []
  for (const name of ['flux', 'argocd', 'fleet'] as const) {
    const served = await Promise.all(KINDS[name].map(([apiVersion, kind]) => kube.serves(apiVersion, kind)))
    if (served.includes(true)) found.push(name)
  }
  return found
}

/** The engines of an imported cluster, and whether Slipway installed them there. */
export async function detectEngines(kube: KubeApi): Promise<readonly DetectedEngine[]> {
  const created = (await readRecord(kube)).get(ENGINE_CREATED)
  return (await enginesIn(kube)).map((name) => ({ name, createdBySlipway: name === created }))
}
