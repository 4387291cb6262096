import { listAt, textAt, textsAt } from '../../../src/core/base/records.ts'
import type { ClusterSurvey } from '../../../src/core/import/survey.ts'
import { argocdSyncs, fleetSyncs, fluxSyncs, type Sync } from '../../../src/core/import/syncs.ts'
import type { KubeObject } from '../../../src/core/model/component.ts'
import { Problem } from '../../../src/core/base/problem.ts'
import type { EngineName } from '../../../src/core/spec/cluster-spec.ts'
import { createDialer } from '../../clients/dial.ts'
import type { KubeApi } from '../../clients/kube-api.ts'
import { systemClock } from '../../clients/system-clock.ts'
import { enginesIn } from '../../cluster/gitops/detect-engines.ts'

type KubeReader = Pick<KubeApi, 'list' | 'serves'>

/**
 * Reads what an import needs from the cluster of a kubeconfig. It changes nothing and requests no Secret.
 * @returns also the context that was used, its server, and the kubeconfig's CA if that is a proxy's.
 */
export async function surveyCluster(
  kubeconfig: { readonly file: string; readonly context?: string },
  proxy: string | undefined,
): Promise<{
  readonly survey: ClusterSurvey
  readonly context: string
  readonly server: string
  readonly proxyCa: string | undefined
}> {
  const { openKubeconfig } = await import('../../clients/kubeconfig-file/open.ts')
  const options = { dial: createDialer(proxy), clock: systemClock, identify: true } as const
  const { kube, caFingerprint, context, server, proxyCa } = await openKubeconfig(kubeconfig, options)
  try {
    const version = await kube.version()
    const engines = await enginesIn(kube)
    const forbidden: string[] = []
    /** For details that an import can do without. */
    const listIfAllowed = (apiVersion: string, kind: string): Promise<readonly KubeObject[]> =>
      kube.list(apiVersion, kind).catch((error: unknown) => {
        if (!(error instanceof Problem && error.code === 'kube.forbidden')) throw error
        forbidden.push(kind)
        return []
      })
    const [nodes, classes, daemonSets, deployments, ...syncs] = await Promise.all([
      kube.list('v1', 'Node'),
      listIfAllowed('storage.k8s.io/v1', 'StorageClass'),
      listIfAllowed('apps/v1', 'DaemonSet'),
      listIfAllowed('apps/v1', 'Deployment'),
      ...engines.map((engine) => SYNCS[engine](kube)),
    ])
    const survey = {
      version,
      caFingerprint,
      nodes: nodes.map((node) => ({
        name: node.metadata.name,
        version: textAt(node, 'status', 'nodeInfo', 'kubeletVersion'),
        os: textAt(node, 'status', 'nodeInfo', 'osImage'),
      })),
      cni: cniOf(daemonSets, nodes),
      storageClasses: classes.map((object) => ({
        name: object.metadata.name,
        reclaimPolicy: textAt(object, 'reclaimPolicy') || 'Delete',
        isDefault: textAt(object, 'metadata', 'annotations', 'storageclass.kubernetes.io/is-default-class') === 'true',
      })),
      forbidden: forbidden.toSorted(),
      engines,
      syncs: syncs.flat(),
      ...controllerSettings(deployments),
    }
    return { survey, context, server, proxyCa }
  } finally {
    await kube.close()
  }
}

const SYNCS: Readonly<Record<EngineName, (kube: KubeReader) => Promise<readonly Sync[]>>> = {
  flux: async (kube) =>
    fluxSyncs(
      await listServed(kube, 'kustomize.toolkit.fluxcd.io', ['v1', 'v1beta2'], 'Kustomization'),
      await listServed(kube, 'source.toolkit.fluxcd.io', ['v1', 'v1beta2'], 'GitRepository'),
    ),
  argocd: async (kube) => argocdSyncs(await kube.list('argoproj.io/v1alpha1', 'Application')),
  fleet: async (kube) => fleetSyncs(await kube.list('fleet.cattle.io/v1alpha1', 'GitRepo')),
}

/** Lists a kind in the first of these versions that the cluster serves. */
async function listServed(
  kube: KubeReader,
  group: string,
  versions: readonly string[],
  kind: string,
): Promise<readonly KubeObject[]> {
  for (const version of versions)
    if (await kube.serves(`${group}/${version}`, kind)) return kube.list(`${group}/${version}`, kind)
  return []
}

/** By the name of the DaemonSet. Canal comes before the two that it is made of. */
const CNIS: readonly (readonly [title: string, daemonSet: RegExp])[] = [
  ['Cilium', /^cilium$/],
  ['Canal', /^(?:rke2-)?canal$/],
  ['Calico', /^calico-node$/],
  ['Flannel', /^kube-flannel/],
  ['kube-router', /^kube-router$/],
  ['Kube-OVN', /^kube-ovn-cni$/],
  ['Antrea', /^antrea-agent$/],
  ['Weave Net', /^weave-net$/],
  ['kindnet', /^kindnet$/],
]

function cniOf(daemonSets: readonly KubeObject[], nodes: readonly KubeObject[]): string | undefined {
  const found = CNIS.find(([, pattern]) => daemonSets.some(({ metadata }) => pattern.test(metadata.name)))
  // K3s runs Flannel inside its own process.
  const hasFlannel = nodes.some((node) =>
    textAt(node, 'metadata', 'annotations', 'flannel.alpha.coreos.com/backend-type'),
  )
  return found?.[0] ?? (hasFlannel ? 'Flannel' : undefined)
}

function controllerSettings(
  deployments: readonly KubeObject[],
): Pick<ClusterSurvey, 'argocdVersion' | 'defaultDecryptionSecret'> {
  const containersOf = (suffix: string): readonly unknown[] =>
    deployments
      .filter(({ metadata }) => metadata.name.endsWith(suffix))
      .flatMap((deployment) => listAt(deployment, 'spec', 'template', 'spec', 'containers'))
  const firstMatch = (texts: readonly string[], pattern: RegExp): string | undefined =>
    texts.map((text) => pattern.exec(text)?.[1]).find(Boolean)
  const images = containersOf('-repo-server').map((container) => textAt(container, 'image'))
  const flags = containersOf('kustomize-controller').map((container) => textsAt(container, 'args').join(' '))
  return {
    argocdVersion: firstMatch(images, /argo-?cd:(v?\d+\.\d+[\w.-]*)/),
    defaultDecryptionSecret: firstMatch(flags, /--sops-age-secret[= ](\S+)/),
  }
}
