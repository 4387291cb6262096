import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { programWith } from '../command.ts'
import type { Supply } from './artifact.ts'

const SOURCE = join(import.meta.dirname, 'flannel-cni/main.go')

/** A stand-in for Flannel's CNI plugin, under the version that Flannel 0.28 goes with. */
export const flannelCni: Supply = {
  name: 'flannel-cni-plugin',
  version: '1.9.1-flannel2',
  revision: createHash('sha256').update(readFileSync(SOURCE)).digest('hex').slice(0, 8),
  build: async (folder) => {
    await programWith(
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
