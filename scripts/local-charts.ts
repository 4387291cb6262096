import { spawnSync } from 'node:child_process'
import { existsSync, globSync, mkdtempSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

export interface LocalChart {
  readonly path: string
  readonly name: string
  readonly version: string
}

/** Unpacked charts, source trees, and archives, which are unpacked into `scratch`. */
export function findCharts(directory: string, scratch: string): readonly LocalChart[] {
  for (const archive of globSync('*.tgz', { cwd: directory })) {
    const { status } = spawnSync('tar', ['-xzf', join(directory, archive), '-C', mkdtempSync(join(scratch, 'chart-'))])
    if (status !== 0) throw new Error(`cannot unpack ${archive}`)
  }
  // A project's source tree, such as Calico's, has its charts in `charts/`. Those of a chart are its dependencies.
  const inSourceTrees = globSync(join(directory, '*/charts/*/Chart.yaml')).filter(
    (file) => !existsSync(join(file, '../../../Chart.yaml')),
  )
  return [
    ...globSync(join(directory, '*/Chart.yaml')),
    ...inSourceTrees,
    ...globSync(join(scratch, '*/*/Chart.yaml')),
  ].map((file) => {
    // Not parsed as YAML: helm accepts files that the specification does not, such as ceph-csi's.
    const text = readFileSync(file, 'utf8')
    const field = (key: string) => new RegExp(`^${key}: *["']?([^\\s"']+)`, 'm').exec(text)?.[1] ?? ''
    // A source tree's charts get their version at release time, so take it from a name such as `calico-v3.32.1`.
    const version = /-(v[\d.]+)\/charts\/[^/]+$/.exec(dirname(file))?.[1] ?? field('version')
    return { path: dirname(file), name: field('name'), version }
  })
}
