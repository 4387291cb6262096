import { type Facts, type ImportedFacts, noFacts } from '../../../src/core/model/facts.ts'

export const CA = `sha256:${'ab'.repeat(32)}`
export const OTHER_CA = `sha256:${'cd'.repeat(32)}`
export const OWN_FLUX =
  'gitops: { engine: flux, existing: { namespace: flux-system, name: flux-system, paths: [./clusters/home/] } }'

/** The cluster file of an imported `home`, with one section of `spec` per argument. */
export function importedFile(...sections: readonly string[]): string {
  return [
    'apiVersion: slipway.dev/v1alpha1',
    'kind: Cluster',
    'metadata: { name: home }',
    'spec:',
    `  imported: { connection: home, caFingerprint: ${CA} }`,
    ...sections.map((section) => `  ${section}`),
    '',
  ].join('\n')
}

/** What a runner reports of a cluster with one node and no engine. */
export function importedFacts(imported: ImportedFacts = {}, version = '1.36.1'): Facts {
  const node = {
    ready: true,
    role: 'control-plane',
    kubeletVersion: `v${version}`,
    address: '10.0.4.10',
    labels: {},
    taints: [],
    unschedulable: false,
    managedLabels: [],
    managedTaints: [],
  } as const
  return {
    ...noFacts('home'),
    runner: 'closet',
    kubernetes: { version, nodes: { talos: node }, components: {} },
    imported: { caFingerprint: CA, engines: [], ...imported },
  }
}
