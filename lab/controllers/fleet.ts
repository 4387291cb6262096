import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runCommand } from '../command.ts'
import { createImageDirectory } from './image-directory.ts'
import { moduleDirectory } from './module-files.ts'
import type { LocalImage } from './process-node.ts'

/** The newest version on the Go module proxy. */
export const FLEET_VERSION = '0.15.0'
const MODULE = 'github.com/rancher/fleet'

/**
 * A chart repository with Fleet's two charts, from its Go module.
 * @param version - The chart version to publish them under.
 * @returns File contents by path.
 */
export async function fleetCharts(version: string): Promise<ReadonlyMap<string, string | Buffer>> {
  const from = join(await moduleDirectory(MODULE, `v${FLEET_VERSION}`), 'charts')
  const folder = mkdtempSync(join(tmpdir(), 'lab-fleet-'))
  try {
    const files = new Map<string, string | Buffer>()
    const entries: string[] = []
    for (const name of ['fleet-crd', 'fleet']) {
      cpSync(join(from, name), join(folder, name), { recursive: true })
      await runCommand('chmod', '-R', 'u+w', folder)
      const chart = join(folder, name, 'Chart.yaml')
      const text = readFileSync(chart, 'utf8').replace(/^(version|appVersion): .*$/gm, `$1: ${version}`)
      writeFileSync(chart, text)
      const archive = `${name}-${version}.tgz`
      await runCommand('tar', '-czf', join(folder, archive), '-C', folder, name)
      files.set(`/${archive}`, readFileSync(join(folder, archive)))
      entries.push(`  ${name}:\n  - { apiVersion: v2, name: ${name}, version: ${version}, urls: [${archive}] }\n`)
    }
    return files.set('/index.yaml', `apiVersion: v1\nentries:\n${entries.join('')}`)
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

/** The path of the script that wraps Fleet's jobs. */
export async function fleetLogScript(): Promise<string> {
  return join(await moduleDirectory(MODULE, `v${FLEET_VERSION}`), 'package/log.sh')
}

/**
 * @param folder - Receives the binaries, laid out as in the images.
 * @param programs - Directory with `fleet`, `fleetcontroller` and `fleetagent`.
 */
export async function fleetImages(folder: string, programs: string): Promise<Record<string, LocalImage>> {
  const log = await fleetLogScript()
  const built = (name: string): Record<string, string> => ({ [name]: join(programs, name) })
  return {
    fleet: {
      programs: createImageDirectory(join(folder, 'fleet'), {
        ...built('fleet'),
        ...built('fleetcontroller'),
        'log.sh': log,
      }),
    },
    'fleet-agent': {
      programs: createImageDirectory(join(folder, 'fleet-agent'), { ...built('fleetagent'), 'log.sh': log }),
    },
  }
}
