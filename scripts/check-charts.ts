import { spawnSync } from 'node:child_process'
import { globSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { type Document, parseAllDocuments } from 'yaml'
import { blueprint } from '../src/blueprint/blueprint.ts'
import { parseClusterSpec } from '../src/blueprint/spec.ts'
import { textAt } from '../src/core/base/records.ts'
import type { ChartSource, Component } from '../src/core/model/component.ts'
import type { ClusterSpec } from '../src/core/spec/cluster-spec.ts'
import { builtSpec } from '../src/core/spec/built-spec.ts'
import { UNINSTALL_EFFECTS } from '../templates/components/framework/uninstall.ts'
import { findCharts, type LocalChart } from './local-charts.ts'

// Renders real Helm charts with Slipway's values. CONTRIBUTING.md describes it.
// Usage: node scripts/check-charts.ts DIRECTORY [CLUSTER_FILE...]

/** etcd's default request limit. Fleet stores a whole chart in one Bundle object. */
const MAX_OBJECT_BYTES = 1.5 * 1024 * 1024
const MAX_OUTPUT_BYTES = 256 * 1024 * 1024
const REPOSITORY = { sshUrl: 'ssh://git@git.example.org/me/home.git', branch: 'main', knownHosts: [] }

/** Fleet gzips each file of a large bundle and encodes it in base64. */
function fleetBundleBytes({ path }: LocalChart): number {
  return readdirSync(path, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => gzipSync(readFileSync(join(parentPath, name))).toString('base64').length)
    .reduce((sum, bytes) => sum + bytes, 0)
}

/** The delete hooks, claims and CRDs that an uninstall would run or delete, and that `UNINSTALL_EFFECTS` lacks. */
function unsaidOnRemoval({ name, owner, stateful }: Component, documents: readonly Document[]): readonly string[] {
  if (stateful || owner !== 'engine') return []
  const { kinds, hooks } = UNINSTALL_EFFECTS[name] ?? {}
  return documents.flatMap((document) => {
    const object: unknown = document.toJS()
    const annotation = (key: string): string => textAt(object, 'metadata', 'annotations', key)
    const kind = textAt(object, 'kind')
    // Helm never deletes what a chart has in `crds/`.
    const isTemplate = /^# Source: .*\/templates\//m.test(document.toString())
    const isDeleted = isTemplate && annotation('helm.sh/resource-policy') !== 'keep'
    const isUnsaid =
      (hooks === undefined && /-delete\b/.test(annotation('helm.sh/hook'))) ||
      (isDeleted && kind === 'PersistentVolumeClaim') ||
      (isDeleted && kinds === undefined && kind === 'CustomResourceDefinition')
    return isUnsaid ? `${kind} ${textAt(object, 'metadata', 'name')}` : []
  })
}

function check(spec: ClusterSpec, component: Component, source: ChartSource, chart: LocalChart) {
  const cluster = [
    '--namespace',
    component.namespace,
    '--kube-version',
    builtSpec(spec).kubernetes.version,
    '--include-crds',
  ]
  const { status, stdout, stderr, error } = spawnSync(
    'helm',
    ['template', component.name, chart.path, ...cluster, '--values', '-'],
    { input: JSON.stringify(source.values), encoding: 'utf8', maxBuffer: MAX_OUTPUT_BYTES },
  )
  if (error !== undefined) throw new Error(`cannot run helm: ${error.message}`)
  if (status !== 0) return { ok: false, detail: stderr.trim() }
  const documents = parseAllDocuments(stdout).filter((document) => document.has('kind'))
  const unsaid = unsaidOnRemoval(component, documents)
  if (unsaid.length > 0) return { ok: false, detail: `the plan of its removal does not mention ${unsaid.join(', ')}` }
  const objects = `${documents.length} objects`
  if (spec.gitops.engine !== 'fleet' || component.owner !== 'engine') return { ok: true, detail: objects }
  const share = fleetBundleBytes(chart) / MAX_OBJECT_BYTES
  return { ok: share < 1, detail: `${objects}, Fleet bundle at ${Math.round(share * 100)}% of etcd's limit` }
}

function checkCluster(file: string, charts: readonly LocalChart[]): readonly boolean[] {
  const path = file.split('/').slice(-3).join('/')
  const { spec, problems } = parseClusterSpec(readFileSync(file, 'utf8'), path, { repository: REPOSITORY })
  console.log(file)
  if (spec === undefined) {
    console.log(`  FAIL    invalid: ${problems[0]?.what}`)
    return [false]
  }
  const { components, engine } = blueprint(spec)
  return [...new Map([...engine.install, ...components].map((one) => [one.name, one])).values()].flatMap(
    (component) => {
      const { source } = component
      if (source.from !== 'chart') return []
      const label = `${source.chart} ${source.version}`
      const isExact = ({ version }: LocalChart): boolean =>
        version.replace(/^v/, '') === source.version.replace(/^v/, '')
      const candidates = charts.filter(({ name }) => name === source.chart)
      const chart = candidates.find(isExact) ?? candidates.at(-1)
      if (chart === undefined) {
        console.log(`  missing ${label}`)
        return []
      }
      const { ok, detail } = check(spec, component, source, chart)
      console.log(
        `  ${ok ? 'ok     ' : 'FAIL   '} ${label}${isExact(chart) ? '' : ` (used ${chart.version})`}: ${detail}`,
      )
      return [ok]
    },
  )
}

const [directory, ...files] = process.argv.slice(2)
if (directory === undefined) {
  console.error('Usage: node scripts/check-charts.ts DIRECTORY [CLUSTER_FILE...]')
  process.exit(2)
}
const scratch = mkdtempSync(join(tmpdir(), 'slipway-charts-'))
try {
  const charts = findCharts(directory, scratch)
  const examples = globSync(join(import.meta.dirname, '../examples/*/clusters/*/cluster.yaml')).toSorted()
  const results = (files.length > 0 ? files : examples).flatMap((file) => checkCluster(file, charts))
  const failed = results.filter((ok) => !ok).length
  console.log(`${results.length - failed} passed, ${failed} failed`)
  process.exitCode = failed > 0 || results.length === 0 ? 1 : 0
} finally {
  rmSync(scratch, { recursive: true, force: true })
}
