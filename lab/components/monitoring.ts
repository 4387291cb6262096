import { basename, join } from 'node:path'
import type { Artifact } from '../artifacts/artifact.ts'
import { type GoModule, goBuild } from '../artifacts/go-build.ts'
import { programs } from '../artifacts/images.ts'
import type { ImageSet } from './image-set.ts'
import { debianTree } from './trees.ts'

const OPERATOR_VERSION = '0.93.0'

/** All of these programs report their version through one library. */
function prometheusProgram(name: string, version: string, module: GoModule): Artifact {
  const stamp = { 'github.com/prometheus/common/version.Version': version }
  return { name, version, build: (folder) => goBuild(folder, { ...module, stamp }) }
}

const operator = prometheusProgram('prometheus-operator', OPERATOR_VERSION, {
  path: 'github.com/prometheus-operator/prometheus-operator',
  version: `v${OPERATOR_VERSION}`,
  programs: { operator: 'cmd/operator', 'prometheus-config-reloader': 'cmd/prometheus-config-reloader' },
  published: () => `v${OPERATOR_VERSION}`,
})

const prometheus = prometheusProgram('prometheus', '3.14.0', {
  path: 'github.com/prometheus/prometheus',
  version: 'v0.314.0',
  programs: { prometheus: 'cmd/prometheus' },
  // The clouds' SDKs would take longer to compile than everything else.
  tags: ['remove_all_sd', 'enable_kubernetes_sd'],
})

const stateMetrics = prometheusProgram('kube-state-metrics', '2.20.0', {
  path: 'k8s.io/kube-state-metrics/v2',
  version: 'v2.20.0',
  programs: { 'kube-state-metrics': '' },
})

/** base-files links `/bin` and `/lib64` into `/usr`. */
const fromDebian = debianTree(
  'monitoring-programs',
  '13',
  ['prometheus-alertmanager', 'prometheus-node-exporter', 'base-files'],
  '13',
)

/** What kube-prometheus-stack runs, except Grafana. */
export const monitoring: ImageSet = {
  artifacts: [operator, prometheus, stateMetrics, fromDebian],
  images: (folderOf) => {
    const image = (reference: string, path: string) => ({
      reference,
      layers: [programs('bin', path)],
      entrypoint: [`/bin/${basename(path)}`],
      user: '65534:65534',
    })
    const debianImage = (reference: string, program: string) => ({
      reference,
      layers: [{ tree: join(folderOf(fromDebian), 'root'), files: {} }],
      entrypoint: [`/usr/bin/${program}`],
      user: '65534:65534',
    })
    return [
      image('quay.io/prometheus-operator/prometheus-operator:v0.93.1', join(folderOf(operator), 'operator')),
      image(
        'quay.io/prometheus-operator/prometheus-config-reloader:v0.93.1',
        join(folderOf(operator), 'prometheus-config-reloader'),
      ),
      image('quay.io/prometheus/prometheus:v3.14.0-distroless', join(folderOf(prometheus), 'prometheus')),
      image(
        'registry.k8s.io/kube-state-metrics/kube-state-metrics:v2.20.0',
        join(folderOf(stateMetrics), 'kube-state-metrics'),
      ),
      debianImage('quay.io/prometheus/alertmanager:v0.34.0', 'prometheus-alertmanager'),
      debianImage('quay.io/prometheus/node-exporter:v1.12.1-distroless', 'prometheus-node-exporter'),
    ]
  },
}
