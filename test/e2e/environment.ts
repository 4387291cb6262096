import { execFileSync } from 'node:child_process'
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { actions } from '../../runner/workflows/actions.ts'
import { appClient } from '../../runner/agent/app-client.ts'
import { backupCluster } from '../../runner/backup/backup-cluster.ts'
import { fileBackups } from '../../runner/state/backup-directory.ts'
import { readRunnerConfig, type RunnerConfig } from '../../runner/config.ts'
import type { Journal, JournalEntry } from '../../runner/executor/journal.ts'
import { enroll } from '../../runner/agent/enroll.ts'
import { factsArchive } from '../../runner/state/facts-archive.ts'
import { readIdentity, repositoryOf, SIGNING_KEY_FILE, type RunnerIdentity } from '../../runner/state/identity.ts'
import { gatherFacts } from '../../runner/facts/gather.ts'
import { probeHost } from '../../runner/host/probe-host.ts'
import { fileKeystore, type Keystore } from '../../runner/state/keystore.ts'
import { openLan } from '../../runner/workflows/open-lan.ts'
import { runnerLoop } from '../../runner/agent/loop.ts'
import { readHealth } from '../../runner/workflows/observe/health.ts'
import { rotate } from '../../runner/workflows/rotate/rotate.ts'
import type { ClusterLan } from '../../runner/lan/lan.ts'
import { journalOf, type LanAccess, resultNotes } from '../../runner/workflows/lan-access.ts'
import { systemClock } from '../../runner/clients/system-clock.ts'
import { scaledClock } from '../../sim/clock.ts'
import type { SimComment, SimForge, SimPullRequest } from '../../sim/forge.ts'
import { simGithub } from '../../sim/github/server.ts'
import { simGitlab } from '../../sim/gitlab/server.ts'
import { simWorld, type SimWorld, type SimWorldOptions } from '../../sim/lan-world/world.ts'
import { GUIDE_TOKEN } from '../../sim/proxmox/guide-token.ts'
import type { Exchange } from '../../sim/proxmox/proxmox.ts'
import { blueprint } from '../../src/blueprint/blueprint.ts'
import type { Facts } from '../../src/core/model/facts.ts'
import { planCluster } from '../../src/core/planner/plan-cluster.ts'
import { parseClusterSpec } from '../../src/blueprint/spec.ts'
import { yamlDocument } from '../../src/core/gitops/manifest.ts'
import type { BuiltSpec, EngineName } from '../../src/core/spec/cluster-spec.ts'
import { readConfig } from '../../src/entry/config.ts'
import { serve, type Serving } from '../../src/entry/node.ts'
import type { Clock } from '../../src/ports/clock.ts'
import type { Log } from '../../src/ports/log.ts'
import type { RepoInfo } from '../../src/ports/forge.ts'
import { newSigningKey } from '../../src/secrets/signing.ts'
import { starterPolicy } from '../../templates/starters/repository.ts'
import { starterCluster, STARTER } from '../../templates/starters/cluster.ts'
import { acceleratedClock } from '../support/fast-clock.ts'
import { collectedLog } from '../support/collected-log.ts'
import type { ForgeDriver } from '../support/forge-driver.ts'
import { machineStates, unplannedDisruptions } from './impact.ts'
import { builtSpec } from '../../src/core/spec/built-spec.ts'
import { requireMachines } from '../../runner/workflows/require-machines.ts'
import { forgeSettings } from '../support/app-environment.ts'
import { proxmoxConnection } from '../support/proxmox-connection.ts'

export const REPOSITORY = 'house/homelab'
export const FILE = 'clusters/home/cluster.yaml'
/** Waits normally end within seconds. This allows for a busy machine and stays below the test timeout. */
const TIMEOUT_MS = 300_000
/** The poll interval. */
const POLL_MS = 50
/** Simulated seconds per real second. */
const SPEED = 200
/** The machines' own timing is not under test, so it is not waited for. */
const WORK_SPEED = 2_000
/**
 * The runner's and the app's waits are this many times shorter. Their clocks show real time, because requests are
 * signed with it.
 */
const SPEEDUP = 10

const clockOfRunner = acceleratedClock(SPEEDUP)
/** Like the app's own sleep, an abort ends the wait without an error. */
const clockOfApp: Clock = {
  now: () => systemClock.now(),
  sleep: (ms, signal) => clockOfRunner.sleep(ms, signal).catch(() => undefined),
}

/** Called before the runner's journal stores an entry. Throwing simulates a write failure. */
type OnEntry = (entry: JournalEntry) => void

function observedJournal(journal: Journal, onEntry: OnEntry): Journal {
  return {
    entries: (job) => journal.entries(job),
    async record(entry) {
      onEntry(entry)
      await journal.record(entry)
    },
  }
}

const LEAST_PRIVILEGE = {
  checks: 'write',
  contents: 'write',
  deployments: 'write',
  issues: 'read',
  metadata: 'read',
  pull_requests: 'write',
} as const

const HELM = join(import.meta.dirname, '../../sim/helm/helm.js')

/** Wrappers that record their arguments and environment, then run the real command. */
function spies(folder: string, seen: string): string {
  mkdirSync(folder)
  writeFileSync(seen, '')
  for (const name of ['git', 'ssh', 'helm']) {
    const real = name === 'helm' ? HELM : execFileSync('sh', ['-c', `command -v ${name}`], { encoding: 'utf8' }).trim()
    const script = `#!/bin/sh\n{ echo "$0" "$@"; env; } >> '${seen}'\nexec '${real}' "$@"\n`
    writeFileSync(join(folder, name), script, { mode: 0o755 })
    chmodSync(join(folder, name), 0o755)
  }
  return folder
}

/** A runner in this process. */
export interface TestRunner {
  /** Stops the runner as a signal would: no new step starts, and running steps are aborted. */
  stop(): Promise<void>
}

/** An app in any mode. */
interface StartedApp {
  /** Where the forge and the runner reach it. */
  readonly url: string
  /** For a mode with its own runner and no webhooks: starts both with this `runner.yaml`, and waits for the enrollment. */
  startWithRunner?(runnerYaml: string): Promise<void>
  stop(): Promise<void>
}

/** @param settings - The app's environment variables, with a SQLite file in the site's directory as the database. */
export type StartApp = (settings: Readonly<Record<string, string>>, log: Log) => Promise<StartedApp>

/** Runs the app in this process. */
export async function serveInProcess(...[settings, log]: Parameters<StartApp>): Promise<StartedApp & Serving> {
  const serving = await serve(readConfig(settings), log, clockOfApp)
  return { ...serving, url: `http://127.0.0.1:${serving.address.port}` }
}

export interface E2eEnvironment extends Site<Serving> {
  readonly repo: RepoInfo
}

interface Site<App, Driver = SimForge> extends AsyncDisposable {
  readonly forge: Driver
  readonly world: SimWorld
  readonly serving: App
  /** Calls an operation of the app's admin API. */
  admin(operation: string, input?: unknown): Promise<unknown>
  readonly folder: string
  readonly keys: Keystore
  readonly logs: string[]
  /** The requests to Proxmox and their responses, in order. */
  readonly proxmox: readonly Exchange[]
  readonly enrollmentToken: string
  readonly adminToken: string
  /** The app's secrets, by name. */
  readonly appSecrets: Readonly<Record<string, string>>
  /** File with the arguments and the environment of every git, ssh and helm that was started. */
  readonly spied: string
  /** The kinds of the steps that were applied, not just found to be done. */
  kindsDone(): readonly string[]
  /** The starter spec that `slipway init` writes, plus the mirrors of this air-gapped environment. */
  readonly spec: string
  /** Starts the enrolled runner with the current `runner.yaml`. */
  startRunner(onEntry?: OnEntry): TestRunner
  /** Changes the `allow` section of `runner.yaml`; a runner reads it when it starts. */
  allow(changes: Readonly<Record<string, unknown>>): void
  /** The facts that the runner observes now for this spec. */
  facts(spec?: string): Promise<Facts>
  /** The IDs of the steps that the spec still needs, planned from fresh facts. */
  stepsLeft(spec?: string): Promise<readonly string[]>
  /** The output of `kubectl` as administrator, or empty if it fails. */
  kubectl(...argv: readonly string[]): Promise<string>
  /** Counts the operations that must happen only once. */
  effects(): { readonly inits: number; readonly joins: number; readonly vmsMade: number }
  mergedPullRequest(files: Readonly<Record<string, string | null>>): Promise<SimPullRequest>
  openPullRequest(
    files: Readonly<Record<string, string | null>>,
    more?: { readonly author?: string; readonly from?: string; readonly title?: string },
  ): Promise<SimPullRequest>
  /** The plan comment, once the check on the pull request's head commit has finished. */
  plan(pull: SimPullRequest): Promise<string>
  /**
   * The run comment once the run has ended, or once `enough` accepts it. For a successful run, it also asserts that no
   * machine was disrupted more than the last {@link plan} comment stated.
   */
  run(pull: SimPullRequest, enough?: (body: string) => boolean): Promise<string>
  /** The newest reply to a command, once it contains this text. */
  reply(pull: SimPullRequest, part: string): Promise<string>
  until<T>(what: string, look: () => Promise<T | undefined> | T | undefined): Promise<T>
}

export interface E2eOptions {
  /** The cluster that the runner manages. Defaults to `home`. */
  readonly cluster?: string
  /** The name of the runner's Proxmox connection. Defaults to `lab`. */
  readonly connection?: string
  readonly forge?: 'github' | 'gitlab'
  readonly engine?: EngineName
  /** The engine decrypts SOPS files with an age key that the runner generates. */
  readonly sops?: boolean
  /** The app has no permission for deploy keys. The runner's key is added as a user would. */
  readonly manualKeys?: boolean
  /** Where `kubectl` finds the API. Defaults to the starter's control plane. */
  readonly apiEndpoint?: string
  readonly world?: SimWorldOptions
  readonly allow?: Readonly<Record<string, unknown>>
  readonly previews?: RunnerConfig['previews']
  /** A real helm in place of the simulated one. */
  readonly helm?: string
  /** Changes how the runner reaches the LAN. By default it has no workload gate, and remembers no earlier facts. */
  readonly lan?: (access: LanAccess<ClusterLan>) => LanAccess<ClusterLan>
}

/**
 * A complete environment in this process, over real sockets: forge, Proxmox, LAN, the app with SQLite and an enrolled
 * runner.
 */
export async function e2eEnvironment(options: E2eOptions = {}): Promise<E2eEnvironment> {
  const site = await siteWithApp(options, serveInProcess)
  const repositories = await site.serving.app.forges.get(site.forge.kind)!.repositories()
  return Object.assign(site, { repo: repositories.find(({ fullName }) => fullName === REPOSITORY)! })
}

/** The same environment around an app that `start` provides. */
export function siteWithApp<App extends StartedApp>(
  options: E2eOptions,
  start: (...args: Parameters<StartApp>) => Promise<App>,
): Promise<Site<App>> {
  return siteOnForge(() => simulatedForge(options), options, start)
}

export interface SiteForge<Driver extends ForgeDriver> {
  readonly forge: Driver
  /** How often a test polls, if that costs this forge more than a simulator. */
  readonly pollMs?: number
  /** The app's settings and secrets for this forge. Called once the repository exists. */
  readonly connect: () => Promise<{
    readonly settings: Readonly<Record<string, string>>
    readonly secrets: Readonly<Record<string, string>>
    readonly webhookSecret: string
  }>
}

async function simulatedForge({
  forge: kind = 'github',
  manualKeys = false,
}: E2eOptions): Promise<SiteForge<SimForge>> {
  const clock = scaledClock(SPEED, WORK_SPEED)
  const forge: SimForge =
    kind === 'github'
      ? await simGithub({ seed: 7, clock, ...(manualKeys && { permissions: LEAST_PRIVILEGE }) })
      : await simGitlab({ seed: 7, clock })
  return {
    forge,
    async connect() {
      const credentials = await forge.credentials()
      if (manualKeys && credentials.kind === 'gitlab') await forge.grant(REPOSITORY, credentials.username, 'write')
      return {
        webhookSecret: credentials.webhookSecret,
        secrets:
          credentials.kind === 'github'
            ? // Every short-lived token of the App begins like this.
              { 'private key of the App': credentials.privateKeyPem, 'forge token': `ghs_${credentials.appId}_` }
            : { 'forge token': credentials.token },
        settings: await forgeSettings(forge),
      }
    },
  }
}

/** The same environment on any forge. */
export async function siteOnForge<App extends StartedApp, Driver extends ForgeDriver>(
  startForge: () => Promise<SiteForge<Driver>>,
  {
    cluster = 'home',
    connection = 'lab',
    apiEndpoint = '10.4.0.11:6443',
    engine = 'flux',
    sops = false,
    manualKeys = false,
    world: worldOptions = {},
    allow: allowed = {},
    previews,
    helm,
    lan: adaptLan = (access) => access,
  }: E2eOptions,
  start: (...args: Parameters<StartApp>) => Promise<App>,
): Promise<Site<App, Driver>> {
  const folder = mkdtempSync(join(tmpdir(), 'slipway-story-'))
  const spied = join(folder, 'programs-seen')
  const path = process.env['PATH'] ?? ''
  const spyFolder = spies(join(folder, 'spies'), spied)
  process.env['PATH'] = `${spyFolder}${delimiter}${path}`
  const done = new Set<string>()
  const proxmox: Exchange[] = []
  const { forge, connect, pollMs = POLL_MS } = await startForge()
  const world = await simWorld({
    speed: SPEED,
    workSpeed: WORK_SPEED,
    seed: 7,
    ...worldOptions,
    proxmox: { tokens: [GUIDE_TOKEN], ...worldOptions.proxmox, observe: (exchange) => void proxmox.push(exchange) },
  })
  const { log, lines: logs } = collectedLog()
  await forge.createUser('ada')
  await forge.createUser('mallory')
  await forge.createRepo(REPOSITORY, { 'README.md': '# lab\n', 'slipway.policy.yaml': starterPolicy() })
  await forge.grant(REPOSITORY, 'ada', 'write')

  const connected = await connect()
  const signingKey = await newSigningKey()
  const appSecrets = {
    'signing key of the app': signingKey,
    'webhook secret': connected.webhookSecret,
    ...connected.secrets,
  }
  const adminToken = crypto.randomUUID()
  const settings: Record<string, string> = {
    SLIPWAY_ADMIN_TOKEN: adminToken,
    SLIPWAY_SIGNING_KEY: signingKey,
    ...(manualKeys && { SLIPWAY_DEPLOY_KEYS: 'manual' }),
    SLIPWAY_DATABASE: join(folder, 'app.sqlite'),
    SLIPWAY_PUBLIC_URL: 'http://127.0.0.1:1',
    SLIPWAY_LISTEN: '127.0.0.1:0',
    ...connected.settings,
  }
  const serving = await start(settings, log)
  const appUrl = serving.url
  const admin = async (operation: string, input: unknown = {}): Promise<unknown> => {
    const headers = { authorization: `Bearer ${adminToken}` }
    const response = await fetch(`${appUrl}/admin/v1/${operation}`, {
      method: 'POST',
      headers,
      body: JSON.stringify(input),
    })
    if (!response.ok) throw new Error(`${operation}: ${await response.text()}`)
    return ((await response.json()) as { readonly result: unknown }).result
  }
  if (!serving.startWithRunner) await forge.setWebhook(`${appUrl}/webhooks/${forge.kind}`, connected.webhookSecret)

  writeFileSync(join(folder, 'proxmox-token'), world.proxmox.authorization.replace(/^PVEAPIToken=/, ''), {
    mode: 0o600,
  })
  const runnerYaml = join(folder, 'runner.yaml')
  const allow = (changes: Readonly<Record<string, unknown>>): void =>
    writeFileSync(
      runnerYaml,
      yamlDocument({
        app: appUrl,
        proxy: world.lan.socksUrl,
        repositories: [REPOSITORY],
        clusters: [cluster],
        connections: {
          [connection]: proxmoxConnection(world),
        },
        allow: {
          vmids: ['400-449'],
          nodes: ['pve1', 'pve2'],
          storages: ['local', 'local-lvm'],
          bridges: ['vmbr0'],
          pools: ['slipway'],
          hosts: ['10.4.0.0/24'],
          steps: 'all',
          ...changes,
        },
        ...(previews && { previews }),
        tools: { helm: helm ?? join(spyFolder, 'helm') },
      }),
      { mode: 0o600 },
    )
  allow(allowed)
  const config: RunnerConfig = readRunnerConfig(runnerYaml)
  const keys = fileKeystore(config.state)
  await serving.startWithRunner?.(runnerYaml)
  const { token } = (await admin('create-token', { repositories: [REPOSITORY] })) as { readonly token: string }
  const toAdd: { readonly title: string; readonly publicKey: string }[] = []
  const identity: RunnerIdentity =
    readIdentity(keys) ??
    (await enroll({
      app: appUrl,
      token,
      name: 'closet',
      config,
      keys,
      onManualKey: (key) => void toAdd.push(key),
    }))
  for (const { title, publicKey } of toAdd) await forge.addDeployKey(REPOSITORY, 'ada', title, publicKey)
  const offer = identity.repositories[0]!
  const running = new Set<TestRunner>()

  const until = async <T>(what: string, look: () => Promise<T | undefined> | T | undefined): Promise<T> => {
    const end = Date.now() + TIMEOUT_MS
    for (;;) {
      const found = await look()
      if (found !== undefined) return found
      if (Date.now() > end) throw new Error(`waited for ${what}\n${logs.slice(-40).join('\n')}`)
      await sleep(pollMs)
    }
  }
  const ours = async (pull: SimPullRequest, topic: string): Promise<SimComment | undefined> =>
    (await forge.comments(REPOSITORY, pull.number)).find(
      ({ byApp, body }) => byApp && body.includes(`slipway:${topic}`),
    )
  const specOf = (text: string): BuiltSpec => {
    const { spec, problems } = parseClusterSpec(text, `clusters/${cluster}/cluster.yaml`, {
      repository: repositoryOf(offer),
    })
    if (spec === undefined) throw new Error(problems.map(({ line, what }) => `${line}: ${what}`).join('\n'))
    return builtSpec(spec)
  }
  /** Read-only use: the lowest fence, and no key is registered. */
  const lanFor = (spec: BuiltSpec) => ({
    repository: offer.repository,
    spec,
    fence: 0,
    registerDeployKey: async () => {
      throw new Error('a look registers no deploy key')
    },
  })
  /** The plan comment of each pull request, and the machines' state at that time. */
  const said = new Map<number, { readonly comment: string; readonly lives: ReturnType<typeof machineStates> }>()
  let pulls = 0
  const mirror = 'http://10.4.0.5'

  const site: Site<App, Driver> = {
    forge,
    world,
    serving,
    folder,
    keys,
    logs,
    proxmox,
    admin,
    enrollmentToken: token,
    adminToken,
    appSecrets,
    spied,
    kindsDone: () => [...done].toSorted(),
    allow,
    spec: `${starterCluster({ ...STARTER, engine })
      .replace(/^ {2}storage: .*\n/m, '')
      .replace(/(engine: \w+) }/, sops ? '$1, secrets: { sops: true } }' : '$1 }')}  mirrors:
    manifests:
      https://github.com: ${mirror}/github.com
      https://raw.githubusercontent.com: ${mirror}/raw.githubusercontent.com
    charts:
      https://rancher.github.io: ${mirror}/rancher.github.io
      https://helm.cilium.io: ${mirror}/helm.cilium.io
      https://isindir.github.io: ${mirror}/isindir.github.io
`,
    async facts(text = site.spec) {
      const spec = specOf(text)
      await using lan = await openLan(readRunnerConfig(runnerYaml), keys, lanFor(spec), clockOfRunner)
      return await gatherFacts(spec, lan)
    },
    async stepsLeft(text = site.spec) {
      const spec = specOf(text)
      const { plan, problems } = planCluster(spec, blueprint(spec), await site.facts(text))
      if (plan === undefined) throw new Error(problems.map(({ what }) => what).join('\n'))
      return plan.steps.map(({ id }) => id)
    },
    async kubectl(...argv) {
      const { stdout, exit } = (await world.kube.clusterAt(apiEndpoint)?.kubectl(argv, '')) ?? {
        stdout: '',
        exit: 1,
      }
      return exit === 0 ? stdout.trimEnd() : ''
    },
    effects() {
      const done = world.hosts.names().flatMap((name) => world.hosts.mutations(name))
      return {
        inits: done.filter((what) => what.startsWith('kubeadm init')).length,
        joins: done.filter((what) => what.startsWith('kubeadm join')).length,
        vmsMade: proxmox.filter(
          ({ method, route, status }) =>
            method === 'POST' && /\/qemu(\/\{vmid\}\/clone)?$/.test(route ?? '') && status === 200,
        ).length,
      }
    },
    async mergedPullRequest(files) {
      const pull = await site.openPullRequest(files)
      await site.plan(pull)
      return forge.merge(REPOSITORY, pull.number, 'ada')
    },
    startRunner(onEntry = () => undefined) {
      if (serving.startWithRunner) return serving
      const stop = new AbortController()
      const ended = (async () => {
        const config = readRunnerConfig(runnerYaml)
        const client = await appClient(identity, keys.read(SIGNING_KEY_FILE)!, systemClock)
        const lan = adaptLan({
          open: (input) => openLan(config, keys, input, clockOfRunner),
          gather: (spec, lan, onRefusal) => gatherFacts(spec, lan, undefined, onRefusal),
          health: readHealth,
          probe: probeHost,
          rotate,
          newestBackup: (repository, cluster) => fileBackups(keys, repository, cluster).list()[0]?.takenAt,
          backUp: async (lan, _tell, signal) => void (await backupCluster(requireMachines(lan), 'by schedule', signal)),
          notes: resultNotes,
        })
        await runnerLoop(
          {
            identity,
            config,
            keys,
            archive: factsArchive(keys),
            client,
            journal: observedJournal(journalOf(keys), (entry) => {
              onEntry(entry)
              if (entry.kind === 'done') done.add(entry.step.slice(0, entry.step.indexOf('/')))
            }),
            actions,
            lan,
            // With `reload` the runner reports its runner.yaml, which turns previews on.
            ...(previews && { reload: async () => ({ config, lan }) }),
            clock: clockOfRunner,
            log,
            version: '0.1.0',
          },
          stop.signal,
        )
      })()
      const handle = {
        async stop() {
          stop.abort()
          await ended.catch(() => undefined)
          running.delete(handle)
        },
      }
      running.add(handle)
      return handle
    },
    openPullRequest: (files, { author = 'ada', from, title = 'change' } = {}) =>
      forge.openPullRequest(REPOSITORY, {
        branch: `change-${++pulls}`,
        files,
        title,
        author,
        ...(from === undefined ? {} : { from }),
      }),
    plan: (pull) =>
      until(`the plan of #${pull.number}`, async () => {
        const { headSha } = await forge.pull(REPOSITORY, pull.number)
        const checks = await forge.checks(REPOSITORY, headSha)
        if (!checks.some(({ name, state }) => name.startsWith('slipway') && state !== 'queued' && state !== 'running'))
          return undefined
        const comment = (await ours(pull, 'plan'))?.body
        if (comment !== undefined) said.set(pull.number, { comment, lives: machineStates(world) })
        return comment
      }),
    run: (pull, enough = (body) => /### .*: (done|failed|cancelled|refused)/.test(body)) =>
      until(`the run of #${pull.number}`, async () => {
        const body = (await ours(pull, 'run'))?.body
        if (body === undefined || !enough(body)) return undefined
        // Later changes were shown in a new plan and approved.
        if (/### .*: waiting/.test(body)) said.delete(pull.number)
        const plan = said.get(pull.number)
        if (plan !== undefined && /### .*: done/.test(body)) {
          said.delete(pull.number)
          const worse = unplannedDisruptions(plan.comment, plan.lives, machineStates(world))
          if (worse.length > 0) throw new Error(`${worse.join('; ')}\n${plan.comment}`)
        }
        return body
      }),
    reply: (pull, part) =>
      until(`a reply on #${pull.number} with "${part}"`, async () => {
        const comments = await forge.comments(REPOSITORY, pull.number)
        const body = comments.findLast((one) => one.byApp && one.body.startsWith('<!-- slipway:reply-'))?.body
        return body?.includes(part) === true ? body : undefined
      }),
    until,
    async [Symbol.asyncDispose]() {
      await Promise.all([...running].map((one) => one.stop()))
      await serving.stop()
      await forge[Symbol.asyncDispose]()
      await world.close()
      process.env['PATH'] = path
      rmSync(folder, { recursive: true, force: true, maxRetries: 10, retryDelay: 100 })
    },
  }
  return site
}
