import { COMPONENT_ARTIFACTS, COMPONENT_DIFFERENCES } from '../components/catalog.ts'
import { cniPlugins } from './cni-plugins.ts'
import { criTools } from './cri-tools.ts'
import { debianPrograms } from './debian-programs.ts'
import { flannel } from './flannel.ts'
import { flannelCni } from './flannel-cni.ts'
import { GITOPS_PROGRAMS, gitopsProgram } from './gitops.ts'
import { localPath } from './local-path.ts'
import { registryProgram } from './registry.ts'
import { release } from './release.ts'
import type { Artifact } from './artifact.ts'

/** Artifacts that a node needs with any release. */
export const NODE_ARTIFACTS: readonly Artifact[] = [
  debianPrograms,
  cniPlugins,
  criTools,
  flannel,
  flannelCni,
  registryProgram,
]

/**
 * The default set: one Kubernetes release, the node artifacts and Flux. It builds in about 20 minutes on a busy host.
 */
export const DEFAULT_ARTIFACTS: readonly Artifact[] = [
  ...Object.values(release('1.36.3')),
  ...NODE_ARTIFACTS,
  ...(['source-controller', 'kustomize-controller', 'helm-controller', 'notification-controller'] as const).map(
    gitopsProgram,
  ),
]

export const ALL_ARTIFACTS: readonly Artifact[] = [
  ...DEFAULT_ARTIFACTS,
  ...Object.values(release('1.35.4')),
  ...GITOPS_PROGRAMS.map(gitopsProgram),
  localPath,
  ...COMPONENT_ARTIFACTS,
]

/** How these builds differ from upstream's. Printed by `status` and by tests. */
export const UPSTREAM_DIFFERENCES = [
  "Flannel's CNI plugin is a small replacement, because the Go module proxy does not serve the real one",
  'Flannel is built with older libraries for one unused cloud backend',
  'Argo CD is built with a gitops-engine that is a month newer, the only published version',
  "containerd.io contains Debian's runc 1.1.5; images use Debian's iptables, nft and busybox 1.35; all but controllers run as root",
  ...COMPONENT_DIFFERENCES,
] as const
