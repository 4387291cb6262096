import type { Machine } from '../../lab/machine.ts'
import type { Site } from '../../lab/site.ts'
import type { BuiltSpec } from '../../src/core/spec/cluster-spec.ts'
import { parseClusterSpec } from '../../src/blueprint/spec.ts'
import { builtSpec } from '../../src/core/spec/built-spec.ts'

/** The spec of a cluster on existing hosts. The first host is the control plane. */
export function benchSpec(name: string, hosts: readonly Machine[], site: Site): string {
  const machines = hosts.map(
    ({ name: machine, address, user, hostKey }, at) =>
      `    - { name: ${machine}, role: ${at === 0 ? 'control-plane' : 'worker'}, host: ${address}, user: ${user}, hostKey: ${hostKey} }\n`,
  )
  return `apiVersion: slipway.dev/v1alpha1
kind: Cluster
metadata: { name: ${name} }
spec:
  kubernetes: { distribution: kubeadm, version: 1.36.3 }
  network: { pods: 10.244.0.0/16, services: 10.96.0.0/16, cni: { kind: flannel, version: 0.28.9 } }
  mirrors:
    packages: { 'https://pkgs.k8s.io': '${site.files}/pkgs.k8s.io', 'https://download.docker.com': '${site.files}/download.docker.com' }
    containerImages: { registry.k8s.io: '${site.registry}', docker.io: '${site.registry}', ghcr.io: '${site.registry}' }
  machines:
${machines.join('')}  gitops: { engine: flux }
`
}

/** @throws Error listing every problem in the spec. */
export function readBenchSpec(name: string, text: string): BuiltSpec {
  const { spec, problems } = parseClusterSpec(text, `clusters/${name}/cluster.yaml`, {
    repository: { sshUrl: 'ssh://git@git.example/jane/homelab.git', branch: 'main', knownHosts: [] },
  })
  if (spec === undefined) throw new Error(problems.map(({ what, line }) => `${line}: ${what}`).join('\n'))
  return builtSpec(spec)
}
