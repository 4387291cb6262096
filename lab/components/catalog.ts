import type { Artifact } from '../artifacts/artifact.ts'
import { metricsServer } from './metrics-server.ts'
import { certManager } from './cert-manager.ts'
import { curl } from './curl.ts'
import { engineBase } from './engines.ts'
import { jupyterhub } from './jupyterhub.ts'
import { metallb } from './metallb.ts'
import { monitoring } from './monitoring.ts'
import { devicePlugin } from './nvidia.ts'
import { pebble } from './pebble.ts'
import { postgresql } from './postgresql.ts'
import { tailscale, tailscaleControl } from './tailscale.ts'
import { traefik } from './traefik.ts'
import { valkey } from './valkey.ts'
import { velero } from './velero.ts'
import { rclone } from './rclone.ts'
import { seaweedfs } from './seaweedfs.ts'

/** The artifacts of the components. Only the tests that need them build them. */
export const COMPONENT_ARTIFACTS: readonly Artifact[] = [
  ...metricsServer.artifacts,
  ...certManager.artifacts,
  ...metallb.artifacts,
  pebble,
  ...traefik.artifacts,
  ...postgresql.artifacts,
  tailscale,
  tailscaleControl,
  ...valkey.artifacts,
  ...rclone.artifacts,
  seaweedfs,
  ...velero.artifacts,
  ...monitoring.artifacts,
  ...devicePlugin.artifacts,
  ...jupyterhub.artifacts,
  ...curl.artifacts,
  engineBase,
]

/** How the components' builds and images differ from upstream's. */
export const COMPONENT_DIFFERENCES: readonly string[] = [
  'cert-manager has a main package of ours, without leader election, metrics, or the Vault and Venafi issuers.',
  'MetalLB is 0.16.2 under the tag v0.16.1, without FRR.',
  'Traefik is 3.7.1 from conda-forge under the tag v3.7.13.',
  'The PostgreSQL image has 18.4 from conda-forge on Debian 12, without Barman or additional extensions.',
  "Tailscale's test control server has a main package of ours, and tailscaled uploads no logs and maps no ports.",
  'Valkey is 8.1.1 from Debian 13 under the tag 8.1.10-alpine, with glibc instead of musl.',
  'The rclone image has the build of conda-forge and the busybox of Debian, and no CA certificates.',
  'Velero is 1.18.3 under the tag v1.18.4, with a newer k8s.io/cli-runtime, and without restic.',
  'The Prometheus operator is 0.93.0, Prometheus has no web UI and discovers only Kubernetes, and Alertmanager and node-exporter are those of Debian 13.',
  'The NVIDIA device plugin is 0.20.2 under the tag v0.20.0. The container toolkit has no legacy mode and no CDI refresh units.',
  "JupyterHub's proxy is 5.2.0 under the tag 5.3.0, the hub has no further authenticators, and curl is conda-forge's.",
  "The images of Argo CD and Fleet are based on Debian 12. Argo CD's Redis is Debian's, and its Dex image has no Dex.",
]
