import { execFile, execFileSync, spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { bundle, ROOT } from '../scripts/bundle.ts'
import { chartArchive, chartServer } from '../test/support/chart-server.ts'
import { APPS, deploymentFile, manifestRepository } from './manifest-repository.ts'
import { goal, median } from './measure.ts'

const OBJECTS = 300
const ROUNDS = 5
const GOAL_RATIO = 1.2
const VERSIONS = ['1.0.0', '1.1.0']

type Files = Readonly<Record<string, string>>

/** Compares the installed `slipway diff` with building both commits by kustomize and rendering both charts by helm. */
export async function benchDiff(): Promise<void> {
  console.log(`slipway diff of an image and a chart among ${OBJECTS} objects, CPU time`)
  const missing = ['kustomize', 'helm'].filter((program) => spawnSync(program, ['version']).status !== 0)
  if (missing.length > 0) return console.log(`  skipped: ${missing.join(' and ')} must be on the PATH`)
  using cleanup = new DisposableStack()
  const root = cleanup.use(mkdtempDisposableSync(join(tmpdir(), 'slipway-bench-diff-'))).path
  const server = await chartServer()
  cleanup.defer(() => server.close())
  const archives = await Promise.all(VERSIONS.map(async (version) => [version, await chart(version)] as const))
  server.publish(Object.fromEntries(archives))
  for (const [version, archive] of archives) writeFileSync(join(root, `web-${version}.tgz`), archive)
  for (const name of ['bin', 'package.json']) cpSync(join(ROOT, name), join(root, name), { recursive: true })
  await bundle(join(root, 'dist'))
  checkOut(root, server.url)

  const slipway = async (): Promise<number> => {
    const { ms, output } = await cpuTime(root, `"${process.execPath}" bin/slipway.js -C head diff || test $? = 2`)
    if (!['app-0/app-0', 'Rendered default/web 1.0.0 → 1.1.0'].every((text) => output.includes(text)))
      throw new Error(`slipway diff does not show both changes:\n${output}`)
    return ms
  }
  const calls = [
    ...['base', 'head'].map((side) => `kustomize build ${side}/${APPS}`),
    ...VERSIONS.map((version) => `helm template web web-${version}.tgz`),
  ]
  const tools = async (): Promise<number> => (await cpuTime(root, calls.join(' && '))).ms
  // This fills Node's compile cache, as any earlier use of the command does.
  await slipway()
  const rounds: Record<'slipway' | 'tools', number>[] = []
  for (let round = 0; round < ROUNDS; round += 1) rounds.push({ slipway: await slipway(), tools: await tools() })
  const ms = (name: 'slipway' | 'tools'): string => `${median(rounds.map((one) => one[name])).toFixed(0)} ms`
  const ratio = median(rounds.map((one) => one.slipway / one.tools))
  console.log(
    `  slipway ${ms('slipway')}, kustomize and helm ${ms('tools')}, ${ratio.toFixed(2)} × ${goal(`at most ${GOAL_RATIO}`, ratio <= GOAL_RATIO)}`,
  )
}

/** The CPU time of a shell command with all of its children. */
async function cpuTime(cwd: string, command: string): Promise<{ readonly ms: number; readonly output: string }> {
  const { stdout, stderr } = await promisify(execFile)('bash', ['-c', `TIMEFORMAT="%3U %3S"; time { ${command}; }`], {
    cwd,
    env: { HOME: cwd, PATH: process.env['PATH'] },
  })
  const [user = Number.NaN, system = Number.NaN] = (stderr.trim().split('\n').at(-1) ?? '').split(' ').map(Number)
  return { ms: (user + system) * 1_000, output: stdout }
}

/** Writes the commit to `base`, and a working copy with the change to `head`. */
function checkOut(root: string, url: string): void {
  const write = (side: string, files: Files): void => {
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(root, side, path)), { recursive: true })
      writeFileSync(join(root, side, path), text)
    }
  }
  const files = manifestRepository(OBJECTS)
  const [old = '', next = ''] = VERSIONS
  files[`${APPS}/kustomization.yaml`] += '  - web.yaml\n'
  for (const side of ['base', 'head']) write(side, { ...files, ...release(url, old) })
  const commands = [
    'init --quiet --initial-branch=main',
    'remote add origin git@github.com:ada/homelab.git',
    'add .',
    '-c user.name=Ada -c user.email=ada@example.com commit --quiet -m base',
    'repack -adq',
  ]
  for (const command of commands)
    execFileSync('git', command.split(' '), { cwd: join(root, 'head'), env: { PATH: process.env['PATH'] } })
  write('head', { ...deploymentFile(0, 'next'), ...release(url, next) })
}

const release = (url: string, version: string): Files => ({
  [`${APPS}/web.yaml`]: `apiVersion: source.toolkit.fluxcd.io/v1
kind: HelmRepository
metadata: { name: charts, namespace: default }
spec: { url: "${url}" }
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: { name: web, namespace: default }
spec:
  chart:
    spec: { chart: web, version: ${version}, sourceRef: { kind: HelmRepository, name: charts } }
`,
})

/** A small chart. A larger one would add the same time to both sides, and flatter the ratio. */
function chart(version: string): Promise<Buffer> {
  const [deployment = ''] = Object.values(deploymentFile(0, '{{ .Chart.Version }}'))
  return chartArchive({
    'Chart.yaml': `apiVersion: v2\nname: web\nversion: ${version}\n`,
    'templates/deployment.yaml': deployment.replaceAll('app-0', '{{ .Release.Name }}'),
  })
}
