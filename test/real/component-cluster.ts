import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect } from 'vitest'
import { artifactDirectory } from '../../lab/artifacts/artifact.ts'
import { kubernetes } from '../../lab/artifacts/kubernetes.ts'
import { runCommand, runCommandWith } from '../../lab/command.ts'
import type { DebianVersion } from '../../lab/debian-release.ts'
import type { Guest } from '../../lab/guest.ts'
import { missingForArtifacts, missingForLab } from '../../lab/requirements.ts'
import type { Site } from '../../lab/site.ts'
import type { SimPullRequest } from '../../sim/forge.ts'
import type { Finding } from '../../src/core/health/finding.ts'
import { ARTIFACT_CACHE, missingForCi } from './artifact-cache.ts'
import { openBareHosts } from './bare-hosts.ts'
import { missingCharts, writeChartRepository } from './chart-repository.ts'
import { type Checkout, openCheckout } from './checkout.ts'
import { FILE, REPOSITORY, realEnvironment, type RealEnvironment, type RealOptions } from './environment.ts'
import { archivedImages, missingSoftware } from './supplied-software.ts'
import { missingPrograms } from './prerequisites.ts'

const KUBERNETES = '1.36.3'
const KUBECTL = join(artifactDirectory(ARTIFACT_CACHE, kubernetes(KUBERNETES)), 'kubectl')
const WAIT_SECONDS = 180
const POLL_MS = 2_000
const COMMAND_MS = 120_000

export interface ComponentOptions extends Omit<RealOptions, 'kubernetes'> {
  /** The upstream repository of each chart, by the chart's name. The site mirrors them. */
  readonly charts: Readonly<Record<string, string>>
  /** The image in each supplied OCI archive, by file name. */
  readonly archives?: Readonly<Record<string, string>>
  /** Other supplied files that the story uses. */
  readonly software?: readonly string[]
  /** Existing machines to use instead of VMs. The first is the control plane, `cp-1`. */
  readonly hosts?: readonly string[]
  readonly debian?: DebianVersion
}

/** The real environment, with the images and charts of some components. */
export interface ComponentCluster extends AsyncDisposable {
  readonly site: RealEnvironment
  /** A clone on the runner's machine, for the CLI. */
  readonly checkout: Checkout
  /** One of the `hosts` of the options, or else a VM. */
  machine(name: string): Guest
  /** A spec with one control plane, this many workers and these additional sections. */
  spec(workers: number, more: string): string
  /** Opens a pull request, waits for its plan and merges it. */
  merge(files: Readonly<Record<string, string | null>>): Promise<SimPullRequest>
  /** Merges a spec and other files, waits for the run and updates the checkout. Returns the run's comment. */
  apply(spec: string, files?: Readonly<Record<string, string | null>>): Promise<string>
  /** Runs kubectl as the cluster's admin, from outside the cluster. */
  kubectl(...argv: readonly string[]): Promise<string>
  /** Repeats a check until it no longer throws. */
  until<T>(what: string, check: () => Promise<T> | T, seconds?: number): Promise<T>
  /**
   * Prints the state of the cluster. With `LAB_HOLD=SECONDS` it then keeps the cluster for that long, for debugging.
   * Call it when a test has failed.
   */
  explainFailure(): Promise<void>
}

/** Describes in one line what a story with these components lacks. */
export function missingForComponents(options: ComponentOptions): string | undefined {
  const { images = [], controllers = [], charts, archives = {}, software = [] } = options
  const artifacts = [...images.flatMap((set) => set.artifacts), ...controllers.map(({ artifact }) => artifact)]
  const missing = [
    missingForCi(...artifacts),
    missingCharts(Object.keys(charts)),
    missingSoftware(...software, ...Object.keys(archives)),
    missingPrograms('helm'),
  ].filter((line) => line !== undefined)
  return missingForLab() ?? missingForArtifacts() ?? (missing.join('; ') || undefined)
}

/** Adds the site's charts and its images of quay.io to the `mirrors` section in a spec's text. */
export function withComponentMirrors(text: string, site: Site, charts: ComponentOptions['charts']): string {
  const mirrors = Object.fromEntries(Object.values(charts).map((url) => [url, `${site.files}/charts`]))
  return text
    .replace('  mirrors:\n', `  mirrors:\n    charts: ${JSON.stringify(mirrors)}\n`)
    .replace('containerImages: { ', `containerImages: { quay.io: '${site.registry}', `)
}

export async function openComponentCluster(options: ComponentOptions): Promise<ComponentCluster> {
  await using parts = new AsyncDisposableStack()
  const images = [...(options.images ?? []), archivedImages(options.archives ?? {})]
  const tools = { helm: (await runCommand('sh', '-c', 'command -v helm')).trim() }
  const site = parts.use(await realEnvironment({ ...options, images, tools, kubernetes: [KUBERNETES] }))
  await writeChartRepository(join(site.folder, 'files/charts'), Object.keys(options.charts))
  const checkout = parts.use(await openCheckout(site))
  const hosts = options.hosts && parts.use(await openBareHosts(site, options.hosts, { debian: options.debian }))
  const machine = (name: string): Guest => hosts?.host(name) ?? site.machine(name)
  const baseSpec = (workers: number, more = ''): string =>
    hosts === undefined ? site.spec(workers, { more }) : hosts.spec(workers) + more
  const kubeconfig = join(site.folder, 'admin.conf')

  const kubectl = async (...argv: readonly string[]): Promise<string> => {
    if (!existsSync(kubeconfig))
      writeFileSync(kubeconfig, await site.on(baseSpec(0), 'cp-1', 'cat /etc/kubernetes/admin.conf'), { mode: 0o600 })
    const environment = { KUBECONFIG: kubeconfig, KUBECACHEDIR: join(site.folder, 'kube-cache') }
    try {
      return (await runCommandWith({ environment, timeoutMs: COMMAND_MS }, KUBECTL, ...argv)).trim()
    } catch (error) {
      // A rebuilt cluster has a new CA.
      if (String(error).includes('unknown authority')) rmSync(kubeconfig, { force: true })
      throw error
    }
  }
  const merge: ComponentCluster['merge'] = async (files) => {
    const pull = await site.openPullRequest(files)
    const plan = await site.plan(pull)
    const checks = await site.forge.checks(REPOSITORY, (await site.forge.pull(REPOSITORY, pull.number)).headSha)
    if (checks.some(({ state }) => state === 'failure')) throw new Error(`a check of #${pull.number} failed:\n${plan}`)
    await site.forge.merge(REPOSITORY, pull.number, 'ada')
    return pull
  }
  const kept = parts.move()
  return {
    site,
    checkout,
    machine,
    spec: (workers, more) =>
      withComponentMirrors(baseSpec(workers, more), site.lab, options.charts).replace(
        'engine: flux',
        'engine: flux, interval: 10s',
      ),
    merge,
    async apply(spec, files = {}) {
      const comment = await site.run(await merge({ ...files, [FILE]: spec }))
      if (!comment.includes('### `home`: done')) throw new Error(comment)
      rmSync(kubeconfig, { force: true })
      await checkout.run('git pull --quiet --ff-only')
      return comment
    },
    kubectl,
    async until(what, check, seconds = WAIT_SECONDS) {
      const start = performance.now()
      const elapsed = (): number => (performance.now() - start) / 1_000
      for (;;) {
        try {
          const result = await check()
          console.log(`${what}: ${elapsed().toFixed(0)} s`)
          return result
        } catch (error) {
          if (elapsed() > seconds) throw new Error(`waited ${seconds} s for ${what}`, { cause: error })
          await sleep(POLL_MS)
        }
      }
    },
    async explainFailure() {
      console.log(readFileSync(join(site.folder, 'runner.log'), 'utf8').split('\n').slice(-30).join('\n'))
      console.log(await describeCluster(kubectl).catch(String))
      await hold(
        site.folder,
        `export KUBECONFIG=${kubeconfig} PATH=${join(KUBECTL, '..')}:$PATH; cd ${checkout.folder}`,
      )
    },
    [Symbol.asyncDispose]: () => kept.disposeAsync(),
  }
}

/** Runs `slipway verify` on the default branch, and expects no problem. Returns the subjects that it found in order. */
export async function verifyCluster({ checkout }: Pick<ComponentCluster, 'checkout'>): Promise<readonly string[]> {
  const report = await checkout.run(`git switch --quiet main && git pull --quiet
    slipway verify home --json 2> /dev/null || true`)
  const { findings } = JSON.parse(report) as { findings: Finding[] }
  expect(findings.filter(({ state }) => state === 'problem')).toEqual([])
  return findings.filter(({ state }) => state === 'fine').map(({ about }) => about)
}

interface PodList {
  readonly items: readonly {
    readonly metadata: { readonly name: string; readonly namespace: string }
    readonly status: { readonly phase: string; readonly containerStatuses?: readonly { readonly ready: boolean }[] }
  }[]
}

/** Workloads, warnings, and the last log lines of every pod that is not ready. */
async function describeCluster(kubectl: ComponentCluster['kubectl']): Promise<string> {
  const { items } = JSON.parse(await kubectl('get', 'pods', '-A', '-o', 'json')) as PodList
  const unready = items.filter(
    ({ status }) => status.phase !== 'Succeeded' && status.containerStatuses?.every(({ ready }) => ready) !== true,
  )
  const commands = [
    'get pods,services,pvc,jobs -A -o wide',
    'get kustomizations,helmcharts,helmreleases -A',
    'get events -A --field-selector type=Warning --sort-by .lastTimestamp',
    ...unready.map(({ metadata }) => `logs -n ${metadata.namespace} ${metadata.name} --all-containers --tail 25`),
  ]
  const outputs = await Promise.all(commands.map((command) => kubectl(...command.split(' ')).catch(String)))
  return commands.map((command, index) => `$ kubectl ${command}\n${outputs[index]}`).join('\n\n')
}

async function hold(folder: string, howToConnect: string): Promise<void> {
  const end = Date.now() + Number(process.env['LAB_HOLD'] ?? 0) * 1_000
  if (end <= Date.now()) return
  const marker = join(folder, 'hold')
  writeFileSync(marker, '')
  console.log(`The cluster is held. Delete ${marker} to release it.\n${howToConnect}`)
  while (existsSync(marker) && Date.now() < end) await sleep(POLL_MS)
}
