import { createHash } from 'node:crypto'
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Artifact } from '../artifacts/artifact.ts'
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

/** cert-manager's five images, which share one binary. */
export const certManager: ImageSet = {
  artifacts: [binary],
  images: (folderOf) =>
    ['controller', 'webhook', 'cainjector', 'acmesolver', 'startupapicheck'].map((name) => ({
      reference: `quay.io/jetstack/cert-manager-${name}:v${VERSION}`,
      layers: [programs('', join(folderOf(binary), 'cert-manager')), { files: { [name]: { link: 'cert-manager' } } }],
      entrypoint: [`/${name}`],
      user: '65532:65532',
    })),
}
