import { createHash } from 'node:crypto'
import { copyFileSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Artifact } from '../artifacts/artifact.ts'
import { moduleDirectory } from '../artifacts/go-build.ts'
import { programs } from '../artifacts/images.ts'
import { runCommandWith } from '../command.ts'
import type { ImageSet } from './image-set.ts'

const MODULE = 'github.com/cert-manager/cert-manager'
const VERSION = '1.21.1'
const SOURCE = join(import.meta.dirname, 'cert-manager/main.go')
const BUILD_MS = 40 * 60_000

const binary: Artifact = {
  name: 'cert-manager',
  version: VERSION,
  revision: createHash('sha256').update(readFileSync(SOURCE)).digest('hex').slice(0, 8),
  async build(folder) {
    // Go lets a module import the internal packages of another if its path is below the other's.
    writeFileSync(join(folder, 'go.mod'), `module ${MODULE}/lab\ngo 1.26.0\nrequire ${MODULE} v${VERSION}\n`)
    copyFileSync(SOURCE, join(folder, 'main.go'))
    // The settings of `goBuild`, so that both share compiled packages.
    const environment = { CGO_ENABLED: '0', GOFLAGS: '', GOWORK: 'off', GOGC: 'off', GOMEMLIMIT: '2GiB' }
    const flags = ['-mod=mod', '-trimpath', '-buildvcs=false', '-gcflags=all=-dwarf=false', '-ldflags=-s -w']
    await runCommandWith(
      { folder, environment, timeoutMs: BUILD_MS },
      'nice',
      'go',
      'build',
      ...flags,
      '-o',
      'cert-manager',
    )
  },
}

const imageOf = (name: string): string => `quay.io/jetstack/cert-manager-${name}:v${VERSION}`

/** cert-manager's five images, which share one binary. */
export const certManager: ImageSet = {
  artifacts: [binary],
  images: (folderOf) =>
    ['controller', 'webhook', 'cainjector', 'acmesolver', 'startupapicheck'].map((name) => ({
      reference: imageOf(name),
      layers: [programs('', join(folderOf(binary), 'cert-manager')), { files: { [name]: { link: 'cert-manager' } } }],
      entrypoint: [`/${name}`],
      user: '65532:65532',
    })),
}

/** Upstream's CRDs and the controller alone, which issues certificates without the chart or the webhook. */
export async function certManagerController(): Promise<string> {
  const crds = join(await moduleDirectory(MODULE, `v${VERSION}`), 'deploy/crds')
  const definitions = readdirSync(crds).filter((name) => name.endsWith('.yaml'))
  const controller = `apiVersion: v1
kind: ServiceAccount
metadata: { name: cert-manager, namespace: kube-system }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: cert-manager }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin }
subjects: [{ kind: ServiceAccount, name: cert-manager, namespace: kube-system }]
---
apiVersion: v1
kind: Pod
metadata: { name: cert-manager, namespace: kube-system }
spec:
  serviceAccountName: cert-manager
  containers: [{ name: controller, image: '${imageOf('controller')}' }]
`
  return [...definitions.map((name) => readFileSync(join(crds, name), 'utf8')), controller].join('\n---\n')
}
