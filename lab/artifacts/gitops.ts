import { goBuild, type GoModule } from './go-build.ts'
import type { Artifact } from './artifact.ts'

/**
 * The controllers of the three GitOps engines, and related tools. Each version is the newest that the Go module proxy
 * serves with all its dependencies.
 */
const MODULES = {
  'source-controller': {
    path: 'github.com/fluxcd/source-controller',
    version: 'v1.9.3',
    programs: { 'source-controller': '' },
  },
  'kustomize-controller': {
    path: 'github.com/fluxcd/kustomize-controller',
    version: 'v1.9.4',
    programs: { 'kustomize-controller': '' },
  },
  'helm-controller': {
    path: 'github.com/fluxcd/helm-controller',
    version: 'v1.6.4',
    programs: { 'helm-controller': '' },
  },
  'notification-controller': {
    path: 'github.com/fluxcd/notification-controller',
    version: 'v1.9.3',
    programs: { 'notification-controller': '' },
  },
  argocd: {
    path: 'github.com/argoproj/argo-cd/v3',
    version: 'v3.5.1',
    programs: { argocd: 'cmd' },
    stamp: { 'github.com/argoproj/argo-cd/v3/common.version': '3.5.1' },
    // Upstream uses an in-tree copy; this is the closest published version.
    published: (module) => (module.endsWith('/gitops-engine') ? 'v0.0.0-20260914071520-c9c369efcc5b' : undefined),
  },
  fleet: {
    path: 'github.com/rancher/fleet',
    version: 'v0.15.0',
    programs: { fleet: 'cmd/fleetcli', fleetcontroller: 'cmd/fleetcontroller', fleetagent: 'cmd/fleetagent' },
    stamp: { 'github.com/rancher/fleet/pkg/version.Version': 'v0.15.0' },
    published: (module) => (module.endsWith('/pkg/apis') ? 'v0.15.0' : undefined),
  },
  sops: {
    path: 'github.com/getsops/sops/v3',
    version: 'v3.13.3',
    programs: { sops: 'cmd/sops' },
    stamp: { 'github.com/getsops/sops/v3/version.Version': '3.13.3' },
  },
  age: {
    path: 'filippo.io/age',
    version: 'v1.3.2',
    programs: { age: 'cmd/age', 'age-keygen': 'cmd/age-keygen' },
    stamp: { 'main.Version': 'v1.3.2' },
  },
  helm: {
    path: 'helm.sh/helm/v3',
    version: 'v3.22.0',
    programs: { helm: 'cmd/helm' },
    stamp: { 'helm.sh/helm/v3/internal/version.version': 'v3.22.0' },
  },
  kustomize: {
    path: 'sigs.k8s.io/kustomize/kustomize/v5',
    version: 'v5.8.1',
    programs: { kustomize: '' },
    stamp: { 'sigs.k8s.io/kustomize/api/provenance.version': 'v5.8.1' },
  },
  kubeconform: {
    path: 'github.com/yannh/kubeconform',
    version: 'v0.8.0',
    programs: { kubeconform: 'cmd/kubeconform' },
    stamp: { 'main.version': 'v0.8.0' },
  },
} satisfies Readonly<Record<string, GoModule>>

export type GitopsProgram = keyof typeof MODULES
export const GITOPS_PROGRAMS = Object.keys(MODULES) as readonly GitopsProgram[]

/** @returns An artifact whose directory contains the binaries. */
export function gitopsProgram(name: GitopsProgram): Artifact {
  const module: GoModule = MODULES[name]
  return { name, version: module.version.slice(1), build: (folder) => goBuild(folder, module) }
}
