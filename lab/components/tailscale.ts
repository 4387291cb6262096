import { createHash } from 'node:crypto'
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { SmallPackage } from '../apt-repository.ts'
import type { Artifact } from '../artifacts/artifact.ts'
import { goBuild, moduleDirectory } from '../artifacts/go-build.ts'
import { runCommandWith } from '../command.ts'

const MODULE = 'tailscale.com'
const VERSION = '1.102.5'
const CONTROL_SOURCE = join(import.meta.dirname, 'tailscale/main.go')
const BUILD_MS = 40 * 60_000
const UNIT = 'tailscaled.service'

export const tailscale: Artifact = {
  name: 'tailscale',
  version: VERSION,
  async build(folder) {
    await goBuild(folder, {
      path: MODULE,
      version: `v${VERSION}`,
      programs: { tailscale: 'cmd/tailscale', tailscaled: 'cmd/tailscaled' },
      stamp: { [`${MODULE}/version.longStamp`]: VERSION, [`${MODULE}/version.shortStamp`]: VERSION },
    })
    copyFileSync(join(await moduleDirectory(MODULE, `v${VERSION}`), 'cmd/tailscaled', UNIT), join(folder, UNIT))
  },
}

/** The binary `control`: Tailscale's test control server. */
export const tailscaleControl: Artifact = {
  name: 'tailscale-control',
  version: VERSION,
  revision: createHash('sha256').update(readFileSync(CONTROL_SOURCE)).digest('hex').slice(0, 8),
  async build(folder) {
    writeFileSync(join(folder, 'go.mod'), `module control\ngo 1.26.6\nrequire ${MODULE} v${VERSION}\n`)
    copyFileSync(CONTROL_SOURCE, join(folder, 'main.go'))
    // The settings of `goBuild`, so that both share compiled packages.
    const environment = { CGO_ENABLED: '0', GOFLAGS: '', GOWORK: 'off', GOGC: 'off', GOMEMLIMIT: '2GiB' }
    const flags = ['-mod=mod', '-trimpath', '-buildvcs=false', '-gcflags=all=-dwarf=false', '-ldflags=-s -w']
    await runCommandWith({ folder, environment, timeoutMs: BUILD_MS }, 'nice', 'go', 'build', ...flags)
  },
}

/** The package `tailscale` in upstream's layout. It uploads no logs and asks no router for a port mapping. */
export function tailscalePackage(folder: string): SmallPackage {
  return {
    name: 'tailscale',
    version: VERSION,
    depends: ['iptables'],
    description: 'The Tailscale client and daemon',
    programs: { 'usr/bin/tailscale': join(folder, 'tailscale'), 'usr/sbin/tailscaled': join(folder, 'tailscaled') },
    files: {
      [`usr/lib/systemd/system/${UNIT}`]: readFileSync(join(folder, UNIT), 'utf8'),
      'etc/default/tailscaled': 'PORT=41641\nFLAGS=\nTS_NO_LOGS_NO_SUPPORT=true\nTS_DISABLE_PORTMAPPER=true\n',
    },
    conffiles: ['/etc/default/tailscaled'],
    postinst: `systemctl daemon-reload\nsystemctl enable --now ${UNIT}`,
  }
}
