import { execFile } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { parse } from 'yaml'
import { openBalancer } from '../../lab/balancer.ts'
import type { Guest } from '../../lab/guest.ts'
import { machinesDirectory } from '../../lab/machines-directory.ts'
import { openNetwork, type LabNetwork } from '../../lab/network.ts'
import type { Site } from '../../lab/site.ts'
import { targetOf } from '../../runner/host/ssh-target.ts'
import { readRunnerConfig } from '../../runner/config.ts'
import { gatherFacts } from '../../runner/facts/gather.ts'
import { readIdentity, repositoryOf } from '../../runner/state/identity.ts'
import { fileKeystore } from '../../runner/state/keystore.ts'
import type { KubeApi } from '../../runner/clients/kube-api.ts'
import type { Lan } from '../../runner/lan/lan.ts'
import { openLan } from '../../runner/workflows/open-lan.ts'
import { scaledClock } from '../../sim/clock.ts'
import type { SimComment, SimForge, SimPullRequest } from '../../sim/forge.ts'
import { simGithub } from '../../sim/github/server.ts'
import { GUIDE_TOKEN } from '../../sim/proxmox/guide-token.ts'
import { nspawnMachines, type NspawnMachines } from '../../sim/proxmox/nspawn-machines.ts'
import { simProxmox, type Exchange, type SimProxmox } from '../../sim/proxmox/proxmox.ts'
import { blueprint } from '../../src/blueprint/blueprint.ts'
import type { Facts } from '../../src/core/model/facts.ts'
import { yamlDocument } from '../../src/core/gitops/manifest.ts'
import { planCluster } from '../../src/core/planner/plan-cluster.ts'
import type { BuiltSpec } from '../../src/core/spec/cluster-spec.ts'
import { parseClusterSpec } from '../../src/blueprint/spec.ts'
import { appEnvironment } from '../support/app-environment.ts'
import { starterPolicy } from '../../templates/starters/repository.ts'
import { checkoutCommand, startChild, type Child, type Command } from '../../tour/child.ts'
import { ARTIFACT_CACHE } from './artifact-cache.ts'
import { mirrorsOf, openFluxSite, type FluxSiteOptions } from './flux-site.ts'
import { builtSpec } from '../../src/core/spec/built-spec.ts'

export const REPOSITORY = 'house/homelab'
export const FILE = 'clusters/home/cluster.yaml'
const ROOT = join(import.meta.dirname, '../..')
/** Creating a cluster takes a minute on an idle machine. This timeout allows for a busy one. */
const TIMEOUT_MS = 25 * 60_000
/** Longer than any wait on an idle machine. */
const LONG_MS = 5 * 60_000
const POLL_MS = 300
/** Speeds up only the hypervisor's own tasks. The machines run in real time. */
const HYPERVISOR_SPEED = 60
const SCRIPT_MS = 120_000
const FLANNEL = '0.28.9'
const SIZES = {
  'control-plane': 'cores: 2, memory: 4GiB, disk: 40GiB',
  worker: 'cores: 4, memory: 8GiB, disk: 60GiB',
} as const

export interface RealOptions extends FluxSiteOptions {
  /** Changes to `allow` of `runner.yaml`. */
  readonly allow?: Readonly<Record<string, unknown>>
  /** The `slipway` command for the app and the runner. Defaults to the checkout's. */
  readonly command?: Command
  /** `tools` of `runner.yaml`. */
  readonly tools?: { readonly helm: string }
  /** More environment variables for the app. */
  readonly appSettings?: Readonly<Record<string, string>>
}

interface SpecOptions {
  readonly version?: string
  /** Multiple control planes are put behind the lab's load balancer. */
  readonly controlPlanes?: number
  /** Additional sections of the spec. */
  readonly more?: string
}

/**
 * An air-gapped environment in which everything except the hypervisor and the forge is real: Debian machines, mirrored
 * packages and images, Git over OpenSSH, and the app and runner as processes of the shipped command.
 */
export interface RealEnvironment extends AsyncDisposable {
  readonly forge: SimForge
  readonly network: LabNetwork
  readonly lab: Site
  readonly machines: NspawnMachines
  readonly proxmox: SimProxmox
  /** The requests to Proxmox and their responses, in order. */
  readonly exchanges: readonly Exchange[]
  readonly folder: string
  readonly app: Child
  /** Opens the dashboard and signs in. */
  readonly dashboardUrl: string
  /** The most recently started runner. */
  readonly runner: Child
  startRunner(): Promise<Child>
  /** Stops the app and the runner, and starts them with another `slipway` command and the same state. */
  switchRelease(command: Command): Promise<void>
  allow(changes: Readonly<Record<string, unknown>>): void
  /** Adds keys and connections to `runner.yaml`, and restarts the runner. */
  configure(settings: { readonly connections?: object; readonly previews?: object }): Promise<void>
  slipway(...args: readonly string[]): Promise<string>
  /** One control plane, or as many as the options say, and this many workers. */
  spec(workers: number, options?: SpecOptions): string
  machine(name: string): Guest
  facts(spec: string): Promise<Facts>
  /** The IDs of the steps that the spec still needs, planned from fresh facts. */
  stepsLeft(spec: string): Promise<readonly string[]>
  /** Runs a script as root on a machine of the spec, with the runner's own key. */
  on(spec: string, name: string, script: string): Promise<string>
  kubectl(spec: string, ...argv: readonly string[]): Promise<string>
  /** Calls the API from outside the cluster, as the runner does. */
  kube<T>(spec: string, ask: (kube: KubeApi) => Promise<T>): Promise<T>
  openPullRequest(files: Readonly<Record<string, string | null>>): Promise<SimPullRequest>
  plan(pull: SimPullRequest): Promise<string>
  run(pull: SimPullRequest, enough?: (body: string) => boolean): Promise<string>
  until<T>(what: string, look: () => Promise<T | undefined> | T | undefined): Promise<T>
}

export async function realEnvironment(options: RealOptions): Promise<RealEnvironment> {
  const parts = new AsyncDisposableStack()
  try {
    const folder = parts.adopt(mkdtempSync(join(tmpdir(), 'slipway-real-')), (path) =>
      rmSync(path, { recursive: true, force: true }),
    )
    const [newest = '1.36.3'] = options.kubernetes
    const network = parts.use(await openNetwork())
    const disks = parts.use(machinesDirectory(ARTIFACT_CACHE, network, 'story')).path
    const lab = parts.use(await openFluxSite(network, join(folder, 'files'), options))

    const balancer = parts.use(
      await openBalancer(
        network.gateway,
        [11, 12, 13].map((number) => network.address(number)),
      ),
    )
    const machines = parts.use(nspawnMachines({ network, cacheDir: ARTIFACT_CACHE, folder: disks, debian: lab.debian }))
    const exchanges: Exchange[] = []
    const proxmox = parts.use(
      await simProxmox({
        machines,
        tokens: [GUIDE_TOKEN],
        clock: scaledClock(HYPERVISOR_SPEED),
        observe: (exchange) => void exchanges.push(exchange),
      }),
    )
    const forge = parts.use(await simGithub({ gitServer: { kind: 'openssh', address: network.gateway } }))
    await forge.createUser('ada')
    await forge.createUser('grace')
    await forge.createRepo(REPOSITORY, { 'README.md': '# lab\n', 'slipway.policy.yaml': starterPolicy() })
    await forge.grant(REPOSITORY, 'ada', 'write')
    await forge.grant(REPOSITORY, 'grace', 'write')

    let { command = checkoutCommand(ROOT) } = options
    const start = async (name: string, args: readonly string[], env: object, until: RegExp): Promise<Child> => {
      const child = await startChild(name, args, {
        command,
        log: join(folder, `${name}.log`),
        env: { ...(env as Readonly<Record<string, string>>) },
        until,
      })
      parts.defer(() => child.stop())
      return child
    }
    const environment = await appEnvironment(forge, folder)
    const dashboardToken = crypto.randomUUID()
    const settings = { ...environment, ...options.appSettings, SLIPWAY_DASHBOARD_TOKEN: dashboardToken }
    let app = await start('app', ['serve'], settings, /listening/)
    const appUrl = `http://127.0.0.1:${/listening.*port\W+(\d+)/.exec(readFileSync(join(folder, 'app.log'), 'utf8'))?.[1]}`
    await forge.setWebhook(`${appUrl}/webhooks/github`, environment.SLIPWAY_GITHUB_WEBHOOK_SECRET)
    const slipway = async (...args: readonly string[]): Promise<string> =>
      (
        await promisify(execFile)(command.file, [...command.args, ...args], {
          env: { ...command.env, ...environment, SLIPWAY_HOME: folder },
          cwd: folder,
        })
      ).stdout

    const secret = (name: string, text: string): void => writeFileSync(join(folder, name), text, { mode: 0o600 })
    const runnerYaml = join(folder, 'runner.yaml')
    const subnet = network.gateway.replace(/\.\d+$/, '.0/24')
    const allow = (changes: Readonly<Record<string, unknown>>): void =>
      secret(
        'runner.yaml',
        yamlDocument({
          app: appUrl,
          state: 'state',
          repositories: [REPOSITORY],
          clusters: ['home'],
          tools: options.tools ?? {},
          connections: {
            lab: {
              kind: 'proxmox',
              url: proxmox.url,
              tokenFile: 'proxmox-token',
              tls: { check: 'fingerprint', sha256: proxmox.fingerprint },
            },
          },
          allow: {
            vmids: ['400-449'],
            nodes: ['pve1', 'pve2'],
            storages: ['local', 'local-lvm'],
            bridges: ['vmbr0'],
            pools: ['slipway'],
            hosts: [subnet],
            steps: 'all',
            ...changes,
          },
        }),
      )
    allow(options.allow ?? {})
    secret('proxmox-token', proxmox.authorization.replace(/^PVEAPIToken=/, ''))
    const { token } = JSON.parse(await slipway('token', 'create', '--repo', REPOSITORY, '--json')) as { token: string }
    secret('token', token)
    const enrollment = [
      '--config',
      runnerYaml,
      '--app',
      appUrl,
      '--name',
      'closet',
      '--token-file',
      join(folder, 'token'),
    ]
    await slipway('runner', 'enroll', ...enrollment)
    const launch = (): Promise<Child> =>
      start('runner', ['runner', 'start', '--config', runnerYaml], { SLIPWAY_HOME: folder }, /is polling .* for jobs/)

    let config = readRunnerConfig(runnerYaml)
    const keys = fileKeystore(config.state)
    const offer = readIdentity(keys)!.repositories[0]!
    const read = new Map<string, BuiltSpec>()
    const specOf = (text: string): BuiltSpec => {
      const known = read.get(text)
      if (known !== undefined) return known
      const { spec, problems } = parseClusterSpec(text, FILE, { repository: repositoryOf(offer) })
      if (spec === undefined) throw new Error(problems.map(({ line, what }) => `${line}: ${what}`).join('\n'))
      read.set(text, builtSpec(spec))
      return builtSpec(spec)
    }
    const looking = async <T>(text: string, look: (lan: Lan, spec: BuiltSpec) => Promise<T>): Promise<T> => {
      const spec = specOf(text)
      await using lan = await openLan(config, keys, {
        repository: offer.repository,
        spec,
        fence: 0,
        registerDeployKey: async () => {
          throw new Error('a look registers no deploy key')
        },
      })
      return await look(lan, spec)
    }
    const ours = async (pull: SimPullRequest, topic: string): Promise<SimComment | undefined> =>
      (await forge.comments(REPOSITORY, pull.number)).find(
        ({ byApp, body }) => byApp && body.includes(`slipway:${topic}`),
      )
    let pulls = 0
    let runner = await launch()

    const site: RealEnvironment = {
      forge,
      network,
      lab,
      machines,
      proxmox,
      exchanges,
      folder,
      get app() {
        return app
      },
      dashboardUrl: `${appUrl}/sign-in#token=${dashboardToken}`,
      get runner() {
        return runner
      },
      startRunner: async () => (runner = await launch()),
      async switchRelease(next) {
        await runner.stop()
        await app.stop()
        command = next
        app = await start('app', ['serve'], { ...settings, SLIPWAY_LISTEN: new URL(appUrl).host }, /listening/)
        await site.startRunner()
      },
      allow,
      async configure({ connections, ...rest }) {
        const now = parse(readFileSync(runnerYaml, 'utf8')) as { connections: object }
        secret('runner.yaml', yamlDocument({ ...now, ...rest, connections: { ...now.connections, ...connections } }))
        config = readRunnerConfig(runnerYaml)
        await runner.stop()
        await site.startRunner()
      },
      slipway,
      spec(workers, { version = newest, controlPlanes = 1, more: further = '' } = {}) {
        const names = [
          ...Array.from({ length: controlPlanes }, (_, n) => [`cp-${n + 1}`, 'control-plane'] as const),
          ...Array.from({ length: workers }, (_, n) => [`w-${n + 1}`, 'worker'] as const),
        ]
        const list = names.map(
          ([name, role], n) =>
            `    - { name: ${name}, role: ${role}, provider: pve, node: pve1, id: ${401 + n}, address: ${network.address(11 + n)}/24, ${SIZES[role]} }\n`,
        )
        const endpoint =
          controlPlanes === 1
            ? ''
            : `  endpoint: { address: ${network.gateway}, port: ${balancer.port}, keptBy: external }\n`
        return `apiVersion: slipway.dev/v1alpha1
kind: Cluster
metadata: { name: home }
spec:
  kubernetes: { distribution: kubeadm, version: ${version} }
${endpoint}  network:
    pods: 10.244.0.0/16
    services: 10.96.0.0/16
    cni: { kind: flannel, version: ${FLANNEL} }
  providers:
    pve:
      kind: proxmox
      connection: lab
      pool: slipway
      image: debian-12
      storage: local-lvm
      bridge: vmbr0
      gateway: ${network.gateway}
      nameservers: [${network.gateway}]
  machines:
${list.join('')}  gitops: { engine: flux }
${mirrorsOf(lab)}${further}`
      },
      machine: (name) => machines.container(name),
      facts: (text) => looking(text, (lan, spec) => gatherFacts(spec, lan)),
      async stepsLeft(text) {
        const spec = specOf(text)
        const { plan, problems } = planCluster(spec, blueprint(spec), await site.facts(text))
        if (plan === undefined) throw new Error(problems.map(({ what }) => what).join('\n'))
        return plan.steps.map(({ id }) => id)
      },
      on: (text, name, script) =>
        looking(text, async (lan, spec) => {
          const machine = spec.machines.find((one) => one.name === name)!
          const { exit, stdout, stderr } = await lan.remote.run(
            targetOf(machine, lan),
            script,
            {},
            { timeoutMs: SCRIPT_MS },
          )
          if (exit !== 0) throw new Error(`${name}: ${script}: ${exit} ${stderr}`)
          return stdout.trim()
        }),
      kubectl: (text, ...argv) =>
        site.on(
          text,
          'cp-1',
          `kubectl --kubeconfig /etc/kubernetes/admin.conf ${argv.map((one) => `'${one}'`).join(' ')}`,
        ),
      kube: (text, ask) => looking(text, async (lan) => ask(await lan.kube())),
      openPullRequest: (files) =>
        forge.openPullRequest(REPOSITORY, {
          branch: `change-${++pulls}`,
          files,
          title: `change ${pulls}`,
          author: 'ada',
        }),
      plan: (pull) =>
        site.until(`the plan of #${pull.number}`, async () => {
          const { headSha } = await forge.pull(REPOSITORY, pull.number)
          const checks = await forge.checks(REPOSITORY, headSha)
          const done = checks.some(
            ({ name, state }) => name.startsWith('slipway') && state !== 'queued' && state !== 'running',
          )
          return done ? (await ours(pull, 'plan'))?.body : undefined
        }),
      run: (pull, enough = (body) => /### .*: (done|failed|cancelled|refused)/.test(body)) =>
        site.until(`the run of #${pull.number}`, async () => {
          const body = (await ours(pull, 'run'))?.body
          return body !== undefined && enough(body) ? body : undefined
        }),
      async until(what, look) {
        const start = Date.now()
        const currentState = (): string =>
          [
            `waited for ${what}`,
            lastOf(join(folder, 'runner.log')),
            ...proxmox.control
              .vms()
              .filter(({ running }) => running)
              .map(({ config }) => String(config['name']))
              .map((name) => `console of ${name}:\n${machines.container(name).console()}`),
          ].join('\n')
        let logged = false
        for (;;) {
          const found = await look()
          if (found !== undefined) return found
          if (Date.now() > start + TIMEOUT_MS) throw new Error(currentState())
          // Log the current state, in case an outer timeout ends the run first.
          if (!logged && Date.now() > start + LONG_MS) console.log(currentState())
          logged = Date.now() > start + LONG_MS
          await sleep(POLL_MS)
        }
      },
      [Symbol.asyncDispose]: () => parts.disposeAsync(),
    }
    return site
  } catch (error) {
    await parts.disposeAsync()
    throw error
  }
}

const lastOf = (file: string): string => readFileSync(file, 'utf8').split('\n').slice(-40).join('\n')
