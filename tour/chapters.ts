import { setTimeout as sleep } from 'node:timers/promises'
import type { SimAnnotation, SimComment, SimPullRequest } from '../sim/forge.ts'
import { starterCluster, STARTER } from '../templates/starters/cluster.ts'
import { starterPolicy } from '../templates/starters/repository.ts'
import { commentLines } from './comment.ts'
import type { Screen } from './screen.ts'
import { REPOSITORY, type TourEnvironment } from './environment.ts'

export type EngineName = 'flux' | 'argocd' | 'fleet'

/** The timeout for each wait. Only a failure takes this long. */
const TIMEOUT_MS = 120_000
const POLL_MS = 200
const FILE = 'clusters/home/cluster.yaml'
const ENGINES = { flux: 'Flux', argocd: 'Argo CD', fleet: 'Fleet' } as const

export const initialFiles: Readonly<Record<string, string>> = {
  'README.md': '# My homelab\n',
  'slipway.policy.yaml': starterPolicy(),
}

/** Runs all chapters of the tour and returns the URL of the last run's page. */
export async function runChapters(site: TourEnvironment, screen: Screen, engine: EngineName): Promise<string> {
  const noun = site.forge.kind === 'github' ? 'pull request' : 'merge request'
  const spec = clusterText(engine, site.mirror)

  screen.chapter('1', `A ${noun} adds a cluster`)
  screen.act(`ada opens a ${noun} with ${FILE}: one control plane, two workers, kubeadm, Flannel, ${ENGINES[engine]}.`)
  const first = await site.forge.openPullRequest(REPOSITORY, {
    branch: 'home-cluster',
    files: { [FILE]: spec },
    title: 'Add the home cluster',
    author: 'ada',
  })
  const plan = await planComment(site, first)
  screen.quote(`comment by Slipway on #${first.number}`, commentLines(plan.body))
  const bundle = (await changedFiles(site, first)).filter((path) => path.includes('/gitops/'))
  check(bundle.length > 0, 'the bundle was not committed', plan.body)
  screen.done(
    `Slipway committed the ${ENGINES[engine]} manifests to the branch for review, under clusters/home/gitops/.`,
  )

  screen.chapter('2', 'Merging builds the cluster')
  screen.act(
    'ada merges. The runner, which makes only outbound connections from the LAN, fetches the commit, verifies the plan and applies it.',
  )
  await site.forge.merge(REPOSITORY, first.number, 'ada')
  const firstRun = await runComment(site, first.number, screen, ended)
  screen.quote(`comment by Slipway on #${first.number}`, commentLines(firstRun.body))
  check(/: done/.test(firstRun.body), 'the run did not succeed', firstRun.body)
  await showNodes(site, screen)
  await showKeys(site, screen)
  await showEngine(site, screen, engine)

  screen.chapter('3', 'A run resumes after the runner crashes')
  screen.act('ada adds a third worker and a label for all workers.')
  const second = await site.forge.openPullRequest(REPOSITORY, {
    branch: 'more',
    files: { [FILE]: withThirdWorker(spec) },
    title: 'A third worker',
    author: 'ada',
  })
  screen.quote(`comment by Slipway on #${second.number}`, commentLines((await planComment(site, second)).body))
  const before = await countKubeadmRuns(site)
  screen.act('ada merges.')
  await site.forge.merge(REPOSITORY, second.number, 'ada')
  const inProgress = await runComment(
    site,
    second.number,
    screen,
    (body) => /, [2-9] of \d+ steps/.test(body) || ended(body),
  )
  screen.act(`Mid-run, the runner (process ${site.runner.pid}) is killed to simulate a power loss, and then restarted.`)
  await site.runner.kill()
  site.runner = await site.startRunner()
  const resumed = await runComment(site, second.number, screen, ended, inProgress)
  screen.quote(`comment by Slipway on #${second.number}`, commentLines(resumed.body, 'All steps'))
  check(/: done/.test(resumed.body), 'the restarted runner did not finish the job', resumed.body)
  await showNodes(site, screen)
  const after = await countKubeadmRuns(site)
  check(
    after.joins === before.joins + 1 && after.inits === 1,
    'kubeadm init or join ran more than once on a machine',
    JSON.stringify({ before, after }),
  )
  screen.done(
    `No step was repeated: kubeadm init ran once, and kubeadm join ran once for each of the ${after.joins} workers.`,
  )

  screen.chapter('4', 'Validation catches mistakes')
  screen.act(
    'ada misspells a field, picks a pod CIDR that overlaps her LAN, and requests a version that does not exist.',
  )
  const broken = await site.forge.openPullRequest(REPOSITORY, {
    branch: 'mistakes',
    files: { [FILE]: withMistakes(spec) },
    title: 'Mistakes',
    author: 'ada',
  })
  await planComment(site, broken)
  const annotations = await until('annotations', async () => {
    const found = await site.forge.annotations(REPOSITORY, broken.headSha)
    return found.length > 0 ? found : undefined
  })
  screen.quote(
    `${site.forge.kind === 'github' ? 'check annotations' : 'diff discussions'} on ${FILE}`,
    annotations.flatMap(annotationLines),
  )
  screen.done(`${annotations.length} problems are reported together. The check fails, and nothing is applied.`)

  screen.chapter('5', `A ${noun} from a fork`)
  const commandsBefore = await countHostCommands(site)
  const fork = await site.forge.fork(REPOSITORY, 'mallory')
  screen.act(`mallory, who has no write access, proposes a fourth worker from ${fork.fullName}.`)
  const fromFork = await site.forge.openPullRequest(REPOSITORY, {
    branch: 'free-machine',
    files: { [FILE]: spec.replace('w-{1..2}', 'w-{1..4}') },
    title: 'More machines please',
    author: 'mallory',
    from: fork.fullName,
  })
  screen.quote(`comment by Slipway on #${fromFork.number}`, commentLines((await planComment(site, fromFork)).body))
  check(
    (await countHostCommands(site)) === commandsBefore,
    'the machines were contacted for a pull request from a fork',
    '',
  )
  screen.done(
    'Slipway planned from the files alone. It contacted no machine, revealed nothing about the cluster and committed nothing.',
  )

  screen.chapter('6', 'A change with no effect')
  screen.act('ada adds a comment line to the spec.')
  const idle = await site.forge.openPullRequest(REPOSITORY, {
    branch: 'comment',
    files: { [FILE]: `# The cluster in the closet.\n${withThirdWorker(spec)}` },
    title: 'Add a comment',
    author: 'ada',
  })
  screen.quote(`comment by Slipway on #${idle.number}`, commentLines((await planComment(site, idle)).body))
  return /\[log\]\(([^)]+)\)/.exec(resumed.body)?.[1] ?? site.appUrl
}

/** The starter spec that `slipway init` writes, plus the mirrors of the simulated air-gapped LAN. */
function clusterText(engine: EngineName, mirror: string): string {
  return `${starterCluster({ ...STARTER, engine })}  mirrors:
    manifests:
      https://github.com: ${mirror}/github.com
      https://raw.githubusercontent.com: ${mirror}/raw.githubusercontent.com
    charts:
      https://rancher.github.io: ${mirror}/rancher.github.io
`
}

function withThirdWorker(spec: string): string {
  return spec
    .replace('w-{1..2}', 'w-{1..3}')
    .replace(
      /( {4}- name: w-\{1\.\.3\}[\s\S]*?disk: 60GiB\n)/,
      (group) => `${group}      labels: { homelab/shelf: upper }\n`,
    )
}

function withMistakes(spec: string): string {
  return spec
    .replace('      memory: 4GiB', '      memroy: 4GiB')
    .replace('version: 1.36', 'version: 1.99')
    .replace('pods: 10.244.0.0/16', 'pods: 10.4.0.0/16')
}

async function until<T>(what: string, probe: () => Promise<T | undefined>): Promise<T> {
  const end = Date.now() + TIMEOUT_MS
  for (;;) {
    const found = await probe()
    if (found !== undefined) return found
    if (Date.now() > end) throw new Error(`waited ${TIMEOUT_MS / 1_000} s for ${what}`)
    await sleep(POLL_MS)
  }
}

/** Waits for the check on the pull request's head commit to finish, and returns the plan comment. */
async function planComment(site: TourEnvironment, pull: SimPullRequest): Promise<SimComment> {
  return until(`the plan comment on #${pull.number}`, async () => {
    const now = await site.forge.pull(REPOSITORY, pull.number)
    const checks = await site.forge.checks(REPOSITORY, now.headSha)
    if (!checks.some(({ name, state }) => name.startsWith('slipway') && state !== 'queued' && state !== 'running'))
      return undefined
    return (await site.forge.comments(REPOSITORY, pull.number)).find(
      ({ byApp, body }) => byApp && body.includes('slipway:plan'),
    )
  })
}

const ended = (body: string): boolean => /### .*: (done|failed|cancelled|refused)/.test(body)

/**
 * Shows the progress of a run until `isDone` accepts its comment. Completed steps stay on the screen.
 * @param before - The comment as last shown, when following the same run again.
 */
async function runComment(
  site: TourEnvironment,
  number: number,
  screen: Screen,
  isDone: (body: string) => boolean,
  before?: SimComment,
): Promise<SimComment> {
  let shown = before
  let lines: readonly string[] = []
  const found = await until(`the run of #${number}`, async () => {
    const comment = (await site.forge.comments(REPOSITORY, number)).find(
      ({ byApp, body }) => byApp && body.includes('slipway:run'),
    )
    if (comment === undefined) return undefined
    if (comment.body !== shown?.body && !ended(comment.body)) {
      lines = commentLines(comment.body).filter((line) => line !== '' && !/^(?:▸|plan) /.test(line))
      screen.live(lines)
    }
    shown = comment
    return isDone(comment.body) ? comment : undefined
  })
  // The final comment of a resumed run already lists the steps from before and after the restart.
  if (ended(found.body)) screen.live(before === undefined ? lines.filter((line) => line.startsWith('✔')) : [])
  screen.settle()
  return found
}

async function changedFiles(site: TourEnvironment, pull: SimPullRequest): Promise<readonly string[]> {
  const now = await site.forge.pull(REPOSITORY, pull.number)
  const candidates = [
    'kustomization.yaml',
    'flux-system/gotk-sync.yaml',
    'argocd/root.yaml',
    'fleet/gitrepo.yaml',
    'components/apps.yaml',
    'components/apps/fleet.yaml',
    'runner/flannel/objects.yaml',
    'runner/flannel/kustomization.yaml',
    'runner/flannel/fleet.yaml',
  ]
  const present = await Promise.all(
    candidates.map(async (name) => ({
      path: `clusters/home/gitops/${name}`,
      text: await site.forge.readFile(REPOSITORY, now.headSha, `clusters/home/gitops/${name}`),
    })),
  )
  return present.filter(({ text }) => text !== undefined).map(({ path }) => path)
}

async function kubectl(site: TourEnvironment, ...argv: readonly string[]): Promise<string> {
  const { stdout } = await site.lan<{ readonly stdout: string }>({ call: 'kubectl', endpoint: '10.4.0.11:6443', argv })
  return stdout.trimEnd()
}

async function showNodes(site: TourEnvironment, screen: Screen): Promise<void> {
  screen.quote('kubectl get nodes', (await kubectl(site, 'get', 'nodes')).split('\n'))
}

async function showKeys(site: TourEnvironment, screen: Screen): Promise<void> {
  const keys = await site.forge.deployKeys(REPOSITORY)
  screen.quote(
    'repository deploy keys',
    keys.map(({ title, readOnly }) => `${readOnly ? 'read-only ' : 'read-write'} ${title}`),
  )
  check(
    keys.length >= 2 && keys.every(({ readOnly }) => readOnly),
    'a deploy key has write access',
    JSON.stringify(keys),
  )
}

/** Where each engine reports its status, as a JSONPath for `kubectl get`. */
const ENGINE_STATUS = {
  flux: {
    namespace: 'flux-system',
    kinds: ['gitrepositories.source.toolkit.fluxcd.io', 'kustomizations.kustomize.toolkit.fluxcd.io'],
    statusPath: '{.status.conditions[?(@.type=="Ready")].message}',
  },
  argocd: {
    namespace: 'argocd',
    kinds: ['applications.argoproj.io'],
    statusPath: '{.status.sync.status}, {.status.health.status}, at {.status.sync.revision}',
  },
  fleet: {
    namespace: 'fleet-local',
    kinds: ['gitrepos.fleet.cattle.io'],
    statusPath: '{.status.display.readyBundleDeployments} bundles ready, at {.status.commit}',
  },
} as const

async function showEngine(site: TourEnvironment, screen: Screen, engine: EngineName): Promise<void> {
  const { namespace, kinds, statusPath } = ENGINE_STATUS[engine]
  const format = `jsonpath={range .items[*]}{.kind} {.metadata.name}  ${statusPath}{"\\n"}{end}`
  const objects = await Promise.all(kinds.map((kind) => kubectl(site, 'get', kind, '-n', namespace, '-o', format)))
  screen.quote(
    `${ENGINES[engine]} status`,
    objects.flatMap((text) => text.replaceAll(/\b([0-9a-f]{7})[0-9a-f]{33}\b/g, '$1').split('\n')),
  )
  const welcome = await until('the repository to reach the cluster', async () =>
    (await kubectl(site, 'get', 'configmap', 'slipway-welcome', '-n', 'default', '-o', 'name').catch(() => '')) === ''
      ? undefined
      : true,
  )
  if (welcome)
    screen.done(`${ENGINES[engine]} synced clusters/home/apps and created the ConfigMap default/slipway-welcome.`)
}

/** Formats an annotation as `8:14  message`, with the remedy below it. */
function annotationLines({ line, column, message }: SimAnnotation): readonly string[] {
  const place = (column === undefined ? `${line}` : `${line}:${column}`).padEnd(6)
  const [what = '', remedy] = message
    .replaceAll(/<!--.*?-->|\*\*|`/g, '')
    .replaceAll(/\s+/g, ' ')
    .split('→')
  return [
    `${place}  ${what.trim()}`,
    ...(remedy === undefined ? [] : [`${' '.repeat(place.length)}  → ${remedy.trim()}`]),
  ]
}

/** Counts the `kubeadm init` and `kubeadm join` commands that the simulated hosts have run. */
async function countKubeadmRuns(site: TourEnvironment): Promise<{ readonly inits: number; readonly joins: number }> {
  const { hosts } = await site.lan<{ readonly hosts: readonly { readonly name: string }[] }>({ call: 'overview' })
  const done = (
    await Promise.all(hosts.map(({ name }) => site.lan<readonly unknown[]>({ call: 'mutations', host: name })))
  )
    .flat()
    .map((entry) => (typeof entry === 'string' ? entry : JSON.stringify(entry)))
  return {
    inits: done.filter((line) => line.startsWith('kubeadm init')).length,
    joins: done.filter((line) => line.startsWith('kubeadm join')).length,
  }
}

async function countHostCommands(site: TourEnvironment): Promise<number> {
  const { hosts } = await site.lan<{ readonly hosts: readonly { readonly name: string }[] }>({ call: 'overview' })
  return (
    await Promise.all(hosts.map(({ name }) => site.lan<readonly unknown[]>({ call: 'commands', host: name })))
  ).reduce((sum, list) => sum + list.length, 0)
}

function check(condition: boolean, what: string, details: string): void {
  if (!condition) throw new Error(`${what}\n${details}`)
}
