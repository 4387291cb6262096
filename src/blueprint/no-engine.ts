import type { GitopsEngine } from '../core/model/gitops-engine.ts'

/** `gitops: none`: nothing is installed, rendered or watched. */
export const noEngine: GitopsEngine<'none'> = {
  name: 'none',
  install: () => [],
  point: () => [],
  credentials: () => [],
  render: () => new Map(),
  removalEffect: () => 'keeps',
  watched: () => [],
  watchedComponents: () => [],
  keepsFailure: () => false,
  requestFetch: () => [],
  requestComponentFetches: () => [],
  readFetch: () => ({ state: 'failed', message: 'the cluster has no GitOps engine' }),
  units: {
    root: { kind: '', namespace: '', name: '' },
    kinds: {},
    related: () => [],
    status: () => ({ applied: [], isCurrent: false }),
    workloads: () => [],
  },
  decryptors: [],
}
