// On its own clusters Slipway prepares the hosts for a component. On an imported one it can only say what is needed.
import type { Advisory } from '../../../src/core/model/blueprint.ts'
import type { Component } from '../../../src/core/model/component.ts'
import { listNames } from '../../../src/core/base/name-list.ts'
import type { FileProblem } from '../../../src/core/base/problem.ts'
import type { ClusterSpec } from '../../../src/core/spec/cluster-spec.ts'
import type { ComponentSettings } from '../../../src/core/spec/component-settings.ts'
import { type CommonDraft, problemAt } from '../../../src/core/spec/draft.ts'
import type { Path } from '../../../src/core/spec/source-text.ts'
import { POD_SECURITY_LABEL, privilegedNamespaces } from '../namespaces.ts'
import { at, type ComponentDefinition } from '../shared/definition.ts'

type ByComponent = readonly (readonly [keyof ComponentSettings, string])[]

/** Components whose manifests are derived from the machines or the CNI, each with what it needs. */
const UNAVAILABLE: ByComponent = [
  ['gpu-operator', "each machine's GPUs, driver and container runtime"],
  ['gpu-device-plugin', "NVIDIA's driver and container toolkit on the hosts"],
  ['dcgm', "NVIDIA's driver and container toolkit on the hosts"],
  ['gateway', "Cilium's Gateway API support"],
]

/** Components that work once the user has prepared the nodes, each with what it needs. */
const HOST_REQUIREMENTS: ByComponent = [
  ['longhorn', 'open-iscsi and an NFS client on every node, no multipathd on its devices, and a node for each replica'],
  ['cephfs', 'the kernel module `ceph` on every node'],
  ['local-path', 'its `path` to be writable on every node'],
  ['scratch', 'its `path` to be writable on every node'],
  ['metallb', 'to be the only load balancer, and `strictARP` if kube-proxy uses IPVS'],
  ['metrics-server', "kubelet certificates that the cluster's CA signed, or `insecureKubeletTls: true`"],
]

export function checkImported(draft: CommonDraft): readonly FileProblem[] {
  const { imported, components } = draft.spec
  if (imported === undefined) return []
  const refuse = (path: Path, needs: string, remedy: string): FileProblem => {
    const what = `\`${path.join('.')}\` needs ${needs}, which Slipway does not manage on an imported cluster`
    return problemAt(draft, at(...path), ['spec.needs-machines', what, remedy], 'key')
  }
  return [
    ...UNAVAILABLE.filter(([name]) => components[name] !== undefined).map(([name, needs]) =>
      refuse([name], needs, 'Remove it, and install it with `charts` or your own manifests.'),
    ),
    ...(['local-path', 'scratch'] as const)
      .filter((name) => components[name]?.purpose !== undefined)
      .map((name) =>
        refuse([name, 'purpose'], 'an extra disk', 'Remove `purpose`, and mount the disk at `path` yourself.'),
      ),
  ]
}

export function importedAdvisories(
  spec: ClusterSpec,
  definitions: readonly ComponentDefinition[],
  rendered: readonly Component[],
): readonly Advisory[] {
  const { imported, components } = spec
  if (imported === undefined) return []
  const needsAddress = definitions.filter((definition) => {
    const settings = components[definition.name]
    return settings !== undefined && definition.loadBalancerService?.(spec, settings) !== undefined
  })
  return [
    ...HOST_REQUIREMENTS.filter(([name]) => components[name] !== undefined).map(([name, needs]) => ({
      what: `\`${name}\` needs ${needs}`,
      remedy: 'Check that yourself, because Slipway does not manage the hosts of an imported cluster',
    })),
    ...(components.metallb === undefined ? needsAddress : []).map(({ name }) => ({
      what: `\`${name}\` needs a LoadBalancer address`,
      remedy: 'Add `metallb`, unless the cluster has its own load balancer',
    })),
    ...podSecurityAdvisories(privilegedNamespaces(spec, rendered)),
  ]
}

/** Flux and Argo CD never change a namespace that exists. */
function podSecurityAdvisories(namespaces: readonly string[]): readonly Advisory[] {
  if (namespaces.length === 0) return []
  return [
    {
      what: `Pods in ${listNames(namespaces)} need the Pod Security level \`privileged\`, which Slipway sets on the namespaces that it creates`,
      remedy: `If one exists already and its pods are rejected, run \`kubectl label --overwrite namespace NAME ${POD_SECURITY_LABEL}=privileged\`. The label restarts nothing`,
    },
  ]
}
