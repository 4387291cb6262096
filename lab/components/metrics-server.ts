import { join } from 'node:path'
import type { Artifact } from '../artifacts/artifact.ts'
import { goBuild } from '../artifacts/go-build.ts'
import { controllerImage } from '../artifacts/images.ts'
import type { ImageSet } from './image-set.ts'

/** The `appVersion` of the chart that the component pins. */
const VERSION = '0.8.1'

const server: Artifact = {
  name: 'metrics-server',
  version: VERSION,
  build: (folder) =>
    goBuild(folder, {
      path: 'sigs.k8s.io/metrics-server',
      version: `v${VERSION}`,
      programs: { 'metrics-server': 'cmd/metrics-server' },
      stamp: { 'k8s.io/client-go/pkg/version.gitVersion': `v${VERSION}` },
    }),
}

export const metricsServer: ImageSet = {
  artifacts: [server],
  images: (folderOf) => [
    controllerImage(
      `registry.k8s.io/metrics-server/metrics-server:v${VERSION}`,
      join(folderOf(server), 'metrics-server'),
    ),
  ],
}
