import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { runCommandWith } from '../command.ts'
import type { Artifact } from './artifact.ts'

const SOURCE = join(import.meta.dirname, 'flannel-cni/main.go')

/** A replacement for Flannel's CNI plugin, with the version that Flannel 0.28 uses. */
export const flannelCni: Artifact = {
  name: 'flannel-cni-plugin',
  version: '1.9.1-flannel2',
  revision: createHash('sha256').update(readFileSync(SOURCE)).digest('hex').slice(0, 8),
  build: async (folder) => {
    await runCommandWith(
      { environment: { CGO_ENABLED: '0', GO111MODULE: 'off' } },
      'go',
      'build',
      '-trimpath',
      '-ldflags=-s -w',
      '-o',
      join(folder, 'flannel'),
      SOURCE,
    )
  },
}
