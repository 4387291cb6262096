import { createHash } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { pack } from './archive.ts'
import type { Files } from './archive.ts'

const CONTENT = new URL('content/', import.meta.url)

const CALICO_CRD = 'charts/crd.projectcalico.org.v1/templates/installations.yaml'

/** `patches('2.9', 2)` is 2.9.0, 2.9.1 and 2.9.2. */
const patches = (minor: string, last: number): readonly string[] =>
  Array.from({ length: last + 1 }, (_, patch) => `${minor}.${patch}`)

/** The upstream releases that the mirror serves. Every version has the same stub content. */
const VERSIONS = {
  flux: patches('2.9', 9),
  argocd: patches('3.4', 10),
  gatewayApi: ['1.3.0', '1.4.1', '1.5.1', '1.6.1'],
  cilium: ['1.18.6', '1.19.3', '1.19.7', ...patches('1.20', 5)],
  calico: ['v3.32.1'],
  calicoWithCrds: ['v3.30.6', 'v3.31.5'],
  fleet: ['0.15.6', '0.15.7', '0.15.8', '0.16.1'],
  rancher: ['2.15.2', '2.15.3'],
  sopsOperator: ['0.28.0'],
  k3s: ['1.34', '1.35', '1.36', '1.37'].flatMap((minor) => patches(minor, 12)).map((version) => `${version}+k3s1`),
} as const

/**
 * Everything that the mirror serves, by path. Upstream's `https://HOST/PATH` is at `/HOST/PATH`, so a mirror rule
 * replaces `https://` with the mirror's URL. The manifests also have short paths.
 */
export function content(): ReadonlyMap<string, Uint8Array> {
  const files = new Map<string, Uint8Array>()
  const add = (paths: readonly string[], bytes: Uint8Array) => {
    for (const path of paths) files.set(path, bytes)
  }
  for (const version of VERSIONS.flux) {
    const path = `flux2/releases/download/v${version}/install.yaml`
    add([`/${path}`, `/github.com/fluxcd/${path}`], manifest('flux.yaml', version))
  }
  for (const version of VERSIONS.argocd) {
    const path = `v${version}/manifests/install.yaml`
    const upstream = `/raw.githubusercontent.com/argoproj/argo-cd/${path}`
    add([`/argo-cd/${path}`, upstream], manifest('argo-cd.yaml', version))
  }
  for (const version of VERSIONS.gatewayApi) {
    const path = `gateway-api/releases/download/v${version}/standard-install.yaml`
    add([`/${path}`, `/github.com/kubernetes-sigs/${path}`], manifest('gateway-api.yaml', version))
  }
  for (const version of VERSIONS.k3s) addK3s(files, version)
  addRepository(files, '/helm.cilium.io', { cilium: VERSIONS.cilium })
  addRepository(files, '/docs.tigera.io/calico/charts', {
    'crd.projectcalico.org.v1': VERSIONS.calico,
    'tigera-operator': [...VERSIONS.calicoWithCrds, ...VERSIONS.calico],
  })
  addRepository(files, '/rancher.github.io/fleet-helm-charts', { 'fleet-crd': VERSIONS.fleet, fleet: VERSIONS.fleet })
  addRepository(files, '/releases.rancher.com/server-charts/stable', { rancher: VERSIONS.rancher })
  addRepository(files, '/isindir.github.io/sops-secrets-operator', { 'sops-secrets-operator': VERSIONS.sopsOperator })
  return files
}

/** Adds a K3s release for one architecture. The binary is a one-line stub that calls the simulated `k3s`. */
function addK3s(files: Map<string, Uint8Array>, version: string): void {
  const base = `/github.com/k3s-io/k3s/releases/download/v${version}`
  const assets = {
    k3s: `/usr/bin/run-program k3s @v${version} "$0" "$@"\n`,
    'k3s-airgap-images-amd64.tar.zst': `images of ${version}\n`,
  }
  const sums = Object.entries(assets).map(
    ([name, text]) => `${createHash('sha256').update(text).digest('hex')}  ${name}\n`,
  )
  for (const [name, text] of Object.entries(assets)) files.set(`${base}/${name}`, Buffer.from(text))
  files.set(`${base}/sha256sum-amd64.txt`, Buffer.from(sums.join('')))
}

/** Reads a manifest and substitutes `VERSION`. */
function manifest(file: string, version: string): Uint8Array {
  return Buffer.from(readFileSync(new URL(file, CONTENT), 'utf8').replaceAll('VERSION', `v${version}`))
}

/** Chart archives by name, shared by all mirrors in the process. */
const packed = new Map<string, Uint8Array>()

/** A chart repository: `index.yaml` and an archive for every chart and version. */
function addRepository(
  files: Map<string, Uint8Array>,
  base: string,
  charts: Readonly<Record<string, readonly string[]>>,
): void {
  const index = ['apiVersion: v1', 'entries:']
  for (const [name, versions] of Object.entries(charts)) {
    index.push(`  ${name}:`)
    for (const version of versions.toReversed()) {
      const file = `${name}-${version}.tgz`
      const archive = packed.get(file) ?? packChart(name, version)
      packed.set(file, archive)
      files.set(`${base}/${file}`, archive)
      const digest = createHash('sha256').update(archive).digest('hex')
      index.push(
        `    - apiVersion: v2`,
        `      name: ${name}`,
        `      version: ${version}`,
        `      appVersion: "${version}"`,
        `      digest: ${digest}`,
        `      urls: [${file}]`,
      )
    }
  }
  files.set(`${base}/index.yaml`, Buffer.from(`${index.join('\n')}\n`))
}

/** Packs a chart from `content/charts` with the given version. */
function packChart(name: string, version: string): Uint8Array {
  const folder = new URL(`charts/${name}/`, CONTENT)
  const files = new Map<string, Uint8Array>()
  for (const entry of readdirSync(folder, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue
    const path = `${entry.parentPath}/${entry.name}`.slice(folder.pathname.length).replace(/^\//, '')
    const bytes = readFileSync(new URL(path, folder))
    files.set(
      `${name}/${path}`,
      path === 'Chart.yaml' ? Buffer.from(bytes.toString().replaceAll('VERSION', version)) : bytes,
    )
  }
  // Calico moved its CRDs out of the operator's chart in 3.32.
  if (name === 'tigera-operator' && VERSIONS.calicoWithCrds.some((old) => old === version))
    files.set(`${name}/crds/installations.yaml`, readFileSync(new URL(CALICO_CRD, CONTENT)))
  return pack(files satisfies Files)
}
