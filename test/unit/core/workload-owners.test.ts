import { expect, test } from 'vitest'
import { workloadOwners } from '../../../src/core/health/workload-owners.ts'

const own = [
  { name: 'cilium', namespace: 'kube-system', owner: 'runner' },
  { name: 'node-local-dns', namespace: 'kube-system', owner: 'runner' },
  { name: 'nfs', namespace: 'kube-system', owner: 'engine' },
  { name: 'monitoring', namespace: 'metrics', owner: 'engine' },
  { name: 'dcgm', namespace: 'metrics', owner: 'engine' },
] as const
const users = ['apps', 'notes', 'photos'].map((name) => ({ name, namespace: 'default', owner: 'engine' as const }))
const platform = { namespaces: new Set(['kube-system', 'metrics']), units: new Set(own.map(({ name }) => name)) }

const flux = (name: string) => ({ labels: { 'kustomize.toolkit.fluxcd.io/name': name } })
const argocd = (name: string) => ({ annotations: { 'argocd.argoproj.io/tracking-id': `${name}:apps/Deployment:a/b` } })
const fleet = (name: string) => ({ annotations: { 'meta.helm.sh/release-name': name } })

test.each([
  ['Flux applied', 'kube-system', ['nfs'], flux('nfs')],
  ['Argo CD applied', 'kube-system', ['nfs'], argocd('nfs')],
  ['Fleet applied', 'kube-system', ['nfs'], fleet('nfs')],
  ['the runner applied from a chart', 'kube-system', ['cilium'], { labels: { 'app.kubernetes.io/part-of': 'cilium' } }],
  ['the runner applied', 'kube-system', ['node-local-dns'], { name: 'node-local-dns' }],
  ['kubeadm created', 'kube-system', ['kubernetes'], { name: 'coredns' }],
  ["only shares the name of an engine's component", 'kube-system', ['kubernetes'], { name: 'nfs' }],
  ["another namespace's component applied", 'kube-system', ['kubernetes'], flux('monitoring')],
  ['an operator created', 'metrics', ['monitoring', 'dcgm'], {}],
  ['an operator created', 'default', ['notes', 'photos'], {}],
  ["a user's chart holds", 'default', ['notes'], flux('notes')],
  ['is in the apps directory', 'default', [], flux('apps')],
  ['is in the apps directory', 'metrics', [], flux('apps')],
])('a workload that %s, in %s, counts for %j', (_, namespace, owners, metadata) => {
  const workload = { apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name: 'web', namespace, ...metadata } }
  expect(workloadOwners(workload, [...own, ...users], platform)).toEqual(owners)
})
