import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { actions } from '../../../runner/workflows/actions.ts'
import { fileBackups } from '../../../runner/state/backup-directory.ts'
import type { Journal, JournalEntry } from '../../../runner/executor/journal.ts'
import { runPlan } from '../../../runner/executor/run-plan.ts'
import { fileKeystore } from '../../../runner/state/keystore.ts'
import { gatherFacts } from '../../../runner/facts/gather.ts'
import { s3Buckets } from '../../../runner/clients/buckets.ts'
import { bucketAddress } from '../../../src/core/model/runner-policy.ts'
import { createDialer } from '../../../runner/clients/dial.ts'
import { readEgress } from '../../../runner/clients/egress-connections.ts'
import type { RunnerConfig } from '../../../runner/config.ts'
import { type AdminClients, adminClients } from '../../../runner/clients/kube/admin-clients.ts'
import type { LanKeys } from '../../../runner/state/keys.ts'
import type { Lan } from '../../../runner/lan/lan.ts'
import { fetchedSources } from '../../../runner/clients/source-fetch.ts'
import { sshRemote } from '../../../runner/clients/ssh-remote.ts'
import { lanWorld, MIRROR_ADDRESS, type LanFaults } from '../../../sim/lan-world/lan-world.ts'
import { scaledClock } from '../../../sim/clock.ts'
import type { HostImage } from '../../../sim/ssh/host-image.ts'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { engineOf } from '../../../src/blueprint/engines.ts'
import { type Facts, noFacts } from '../../../src/core/model/facts.ts'
import { planCluster } from '../../../src/core/planner/plan-cluster.ts'
import type { Plan } from '../../../src/core/model/plan.ts'
import { Problem } from '../../../src/core/base/problem.ts'
import type { RunEventBody } from '../../../src/core/model/run-event.ts'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import { parseClusterSpec } from '../../../src/blueprint/spec.ts'
import type { PlannedStep, StepKind } from '../../../src/core/model/step.ts'
import { newAgeKey } from '../../../src/secrets/age.ts'
import { newSshKey } from '../../../src/secrets/ssh-key.ts'
import { acceleratedClock, fastForwardClock } from '../../support/fast-clock.ts'
import { distributionOf } from '../../../runner/distributions/index.ts'
import { providersByKind } from '../../../runner/providers/index.ts'
import { builtSpec } from '../../../src/core/spec/built-spec.ts'

/** The step kinds that prepare a machine. */
const PREPARING: ReadonlySet<StepKind> = new Set(['await-host', 'prepare-host'])
/** A secret that must appear only in its file on the hosts. */
export const K3S_TOKEN = '0123456789abcdef'.repeat(4)
/** The last notes of every plan that installs software, because the site's spec has mirrors. */
export const MIRROR_NOTES = [
  `These mirrors supply software that runs as root: \`https://github.com → http://${MIRROR_ADDRESS}/github.com\`, \`https://helm.cilium.io → http://${MIRROR_ADDRESS}/helm.cilium.io\``,
  `The mirror \`http://${MIRROR_ADDRESS}\` uses plain HTTP, so anyone on the network path can replace its files, including signing keys and checksums that are not pinned. Use HTTPS`,
]
const HELM = fileURLToPath(new URL('../../../sim/helm/helm.js', import.meta.url))
/**
 * Simulated seconds per real second. A join's seven-minute timeout lasts two real seconds, enough on a busy machine.
 */
const SPEED = 200
/** Work on the machines is not under test, so it does not take simulated time. */
const WORK_SPEED = 2_000
/** The factor by which the runner's own waits are shortened. */
const HASTE = 50
/** The host key of the forge and of machines that are never contacted. */
const HOST_KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIHalvLsOM8VYTNhEtfZLFoCg19AkdOiAURTTC9DR7VVh'
const REPOSITORY = {
  sshUrl: 'ssh://git@git.example/jane/homelab.git',
  branch: 'main',
  knownHosts: [`git.example ${HOST_KEY}`],
}

export interface SiteMachine {
  readonly name: string
  readonly address: string
  readonly role: 'control-plane' | 'worker'
  /** Lines of the machine's entry in the file, e.g. `labels: { shelf: top }`. */
  readonly more?: string
}

export const CP_1: SiteMachine = { name: 'cp-1', address: '10.4.0.11', role: 'control-plane' }
export const W_1: SiteMachine = { name: 'w-1', address: '10.4.0.21', role: 'worker' }

export interface SiteOptions {
  readonly machines?: readonly SiteMachine[]
  readonly faults?: LanFaults
  readonly cni?: string
  /** The `kubernetes` section; kubeadm when left out. */
  readonly kubernetes?: string
  /** Kubernetes version, `1.36.3` when left out. */
  readonly version?: string
  readonly user?: string
  /** Debian 12 when left out. */
  readonly os?: 'debian-13' | 'ubuntu-24.04'
  /** Installed on every machine. */
  readonly tailscale?: boolean
  /** Size of a swap partition on every machine; none when left out. */
  readonly swapMiB?: number
  /** Further lines of the spec. */
  readonly more?: string
  /** The `endpoint` section. Defaults to the only control plane's address. */
  readonly endpoint?: string
  /** False for freshly installed machines. By default they are already prepared. */
  readonly prepared?: false
  /** The connections in `runner.yaml` that `egress` may name. */
  readonly connections?: RunnerConfig['connections']
  readonly registerDeployKey?: (title: string, publicKey: string) => Promise<void>
  readonly probeDeployKey?: () => Promise<void>
}

const FILE = 'clusters/home/cluster.yaml'

/** The site's cluster spec as YAML. */
function specText(options: SiteOptions, hostKeyOf: (machine: string) => string): string {
  const { machines = [CP_1, W_1], user = 'debian' } = options
  return `apiVersion: slipway.dev/v1alpha1
kind: Cluster
metadata: { name: home }
spec:
  kubernetes: ${options.kubernetes ?? `{ distribution: kubeadm, version: ${options.version ?? '1.36.3'} }`}
${options.endpoint === undefined ? '' : `  endpoint: ${options.endpoint}\n`}  network: { pods: 10.244.0.0/16, services: 10.96.0.0/12, cni: ${options.cni ?? '{ kind: cilium }'} }
  gitops: { engine: flux }
${options.more === undefined ? '' : `  ${options.more}\n`}  mirrors:
    binaries: { 'https://github.com': 'http://${MIRROR_ADDRESS}/github.com' }
    charts: { 'https://helm.cilium.io': 'http://${MIRROR_ADDRESS}/helm.cilium.io' }
    manifests: { 'https://github.com': 'http://${MIRROR_ADDRESS}/github.com' }
  machines:
${machines
  .map(
    ({ name, address, role, more }) => `    - name: ${name}
      role: ${role}
      host: ${address}
      user: ${user}
      hostKey: ${hostKeyOf(name)}${more === undefined ? '' : `\n      ${more}`}
`,
  )
  .join('')}`
}

function specOf(content: string): BuiltSpec {
  const { spec, problems } = parseClusterSpec(content, FILE, { repository: REPOSITORY })
  if (spec === undefined) throw new Error(problems.map(({ what, line }) => `${line}: ${what}`).join('\n'))
  return builtSpec(spec)
}

function planFromNothing(spec: BuiltSpec): Plan {
  const { plan, problems } = planCluster(spec, blueprint(spec), noFacts('home'))
  if (plan === undefined) throw new Error(problems.map(({ what }) => what).join('\n'))
  return plan
}

/** The runner's SSH key. All sites share it, because it is on the cached disks. */
let siteKey: ReturnType<typeof newSshKey> | undefined
/** Cached disks of prepared machines, by their preparation inputs. */
const preparedDisks = new Map<string, HostImage>()

/** The machines' disks after the real preparation steps. Built on first use. */
async function disksOf(options: SiteOptions): Promise<ReadonlyMap<string, HostImage>> {
  const { machines = [CP_1, W_1], user, os, tailscale, swapMiB } = options
  const { steps } = planFromNothing(specOf(specText(options, () => HOST_KEY)))
  const asked = machines.map(({ name, address }) => {
    const step = steps.find(({ id }) => id === `prepare-host/${name}`)?.step
    return { name, id: JSON.stringify([name, address, user, os, tailscale, swapMiB, step]) }
  })
  const missing = asked.filter(({ id }) => !preparedDisks.has(id))
  if (missing.length > 0) {
    await using site = await simulatedSite({ ...options, faults: {}, prepared: false })
    const steps = new Set(missing.flatMap(({ name }) => [`await-host/${name}`, `prepare-host/${name}`]))
    const { outcome } = await site.run(site.firstPlan(), ({ id }) => steps.has(id))
    if (outcome.outcome !== 'succeeded') throw new Error(`machines cannot be prepared: ${JSON.stringify(outcome)}`)
    for (const { name, id } of missing) preparedDisks.set(id, site.world.hosts.image(name))
  }
  return new Map(asked.map(({ name, id }) => [name, preparedDisks.get(id)!]))
}

/** Existing hosts on a simulated LAN, a cluster spec for them, and the runner's access to that LAN. */
export async function simulatedSite(options: SiteOptions = {}) {
  const { machines = [CP_1, W_1], user = 'debian' } = options
  const disks = options.prepared === false ? new Map<string, HostImage>() : await disksOf(options)
  const site = await (siteKey ??= newSshKey('runner'))
  const clock = scaledClock(SPEED, WORK_SPEED)
  const hasty = acceleratedClock(HASTE)
  const world = await lanWorld({
    clock,
    seed: 7,
    faults: options.faults ?? {},
    bareHosts: machines.map(({ name, address }) => {
      const image = disks.get(name)
      return {
        name,
        address,
        user,
        sshKeys: [site.publicKey],
        memoryMiB: 4096,
        os: options.os ?? 'debian-12',
        tailscale: options.tailscale ?? false,
        ...(options.swapMiB === undefined ? {} : { swapMiB: options.swapMiB }),
        ...(image === undefined ? {} : { image }),
      }
    }),
  })
  const text = specText(options, (name) => world.hosts.knownHost(name).split(' ').slice(1, 3).join(' '))
  const spec = specOf(text)
  const keys = await memoryKeys(site)
  const folder = mkdtempSync(join(tmpdir(), 'slipway-bare-'))
  const dial = createDialer(world.lan.socksUrl)
  const clients: AdminClients[] = []
  const kubeOf = (wanted: BuiltSpec): Lan['kube'] => {
    const own = adminClients(wanted, dial, hasty)
    clients.push(own)
    return async (server) => {
      const kubeconfig = keys.kubeconfig()
      if (kubeconfig === undefined)
        throw new Problem({ code: 'kube.no-credentials', what: 'no kubeconfig yet', retry: 'later' })
      return await own.get(kubeconfig, server)
    }
  }
  let tailnetKey: string | undefined
  const remote = sshRemote(dial, keys)
  const lan: Lan = {
    repository: 'local',
    spec,
    fence: 1,
    distribution: distributionOf(spec),
    providers: providersByKind,
    remote,
    providerClient: (_connector, name) => {
      throw new Error(`there is no Proxmox "${name}" here`)
    },
    tailnetKey: (name) => {
      if (tailnetKey === undefined) throw new Error(`there is no tailnet "${name}" here`)
      return { authKey: tailnetKey, loginServer: undefined, file: 'tailnet-key' }
    },
    egress: (egress) =>
      readEgress({ file: 'runner.yaml', connections: options.connections ?? {} }, egress, spec.mirrors),
    kube: kubeOf(spec),
    sources: fetchedSources(dial, keys, HELM),
    keys,
    backups: fileBackups(fileKeystore(folder), 'local', spec.name),
    buckets: s3Buckets(dial, hasty, spec.backup?.etcd.s3 === undefined ? [] : [bucketAddress(spec.backup.etcd.s3)]),
    engine: engineOf('flux'),
    forge: {
      registerDeployKey: options.registerDeployKey ?? (async () => undefined),
      removeDeployKey: async () => undefined,
      probeDeployKey: options.probeDeployKey ?? (async () => undefined),
    },
    clock: hasty,
  }
  return {
    world,
    /** The simulation's clock. */
    clock,
    spec,
    keys,
    /** The storage location. */
    folder,
    lan,
    /** The plan that builds the cluster. Prepared machines get no preparation steps. */
    firstPlan(): Plan {
      const plan = planFromNothing(spec)
      if (options.prepared === false) return plan
      return { ...plan, steps: plan.steps.filter(({ step }) => !PREPARING.has(step.kind)) }
    },
    /** The auth key that the runner has for any tailnet. */
    useTailnetKey: (key: string) => void (tailnetKey = key),
    /** Changes the spec. Returns it with a LAN and a plan from the current facts and those from `before`. */
    changed(change: (text: string) => string) {
      const wanted = specOf(change(text))
      const hands: Lan = {
        ...lan,
        spec: wanted,
        ...(wanted.endpoint.host === spec.endpoint.host ? {} : { kube: kubeOf(wanted) }),
      }
      return {
        hands,
        plan: async (before?: Facts) =>
          planCluster(wanted, blueprint(wanted), await gatherFacts(wanted, hands, before)),
      }
    },
    /** Runs the selected steps of a plan. */
    async run(plan: Plan, wanted: (step: PlannedStep) => boolean = () => true, hands: Lan = lan) {
      const events: RunEventBody[] = []
      const steps = plan.steps.filter(wanted)
      const kept = new Set(steps.map(({ id }) => id))
      // A step that depended on a dropped step inherits its dependencies.
      const before = (ids: readonly string[]): readonly string[] => [
        ...new Set(
          ids.flatMap((id) => (kept.has(id) ? [id] : before(plan.steps.find((step) => step.id === id)?.after ?? []))),
        ),
      ]
      const outcome = await runPlan({
        job: 'job-1',
        plan: { ...plan, steps: steps.map((step) => ({ ...step, after: before(step.after) })) },
        actions,
        lan: hands,
        journal: memoryJournal(),
        clock: hasty,
        emit: (event) => void events.push(event),
        signal: new AbortController().signal,
        optional: new Set(hands.spec.machines.filter((machine) => machine.optional).map(({ name }) => name)),
      })
      const done = events.flatMap((event) => (event.kind === 'step-done' ? [`${event.step} ${event.outcome}`] : []))
      return { outcome, events, done }
    },
    async [Symbol.asyncDispose]() {
      await Promise.all(clients.map((one) => one.close()))
      await remote.close()
      await world.close()
      rmSync(folder, { recursive: true, force: true })
    },
  }
}

export type Site = Awaited<ReturnType<typeof simulatedSite>>

/** A LAN whose waits time out immediately. */
export function impatient(hands: Lan): Lan {
  return { ...hands, clock: fastForwardClock(hands.clock) }
}

/** Steps of these kinds only. */
export const only =
  (...kinds: readonly StepKind[]) =>
  ({ step }: PlannedStep): boolean =>
    kinds.includes(step.kind)

/** All steps except those that need a reachable repository. */
export const withoutRepository = ({ step }: PlannedStep): boolean => step.kind !== 'point-engine'

async function memoryKeys(site: Awaited<ReturnType<typeof newSshKey>>): Promise<LanKeys> {
  const deployKey = await newSshKey('home')
  const ageKey = await newAgeKey()
  const hostKeys = new Map<string, string>()
  const sizes = new Map<string, ReturnType<LanKeys['previousSize']>>()
  const artifacts: Record<string, string> = {}
  let kubeconfig: string | undefined
  let token: string | undefined
  let k3sToken = K3S_TOKEN
  let k3sAgentToken: string | undefined
  let registered: string | undefined
  return {
    site: async () => site,
    deployKey: async () => deployKey,
    deployKeyToRegister: async () => deployKey,
    replaceDeployKey: () => undefined,
    pendingDeployKey: async () => undefined,
    nextDeployKey: () => newSshKey('home'),
    switchDeployKey: async () => undefined,
    forgetOldDeployKey: () => undefined,
    registeredKey: () => registered,
    recordRegisteredKey: (fingerprint) => void (registered = fingerprint),
    forgetRegisteredKey: () => void (registered = undefined),
    ageKey: async () => ageKey,
    adoptAgeKeys: async () => undefined,
    nextAgeKey: newAgeKey,
    switchAgeKey: async () => undefined,
    ageIdentities: async () => ageKey.identity,
    hostKey: (machine) => hostKeys.get(machine),
    recordHostKey: (machine, publicKey) => void hostKeys.set(machine, publicKey),
    forgetHostKey: (machine) => void hostKeys.delete(machine),
    hostKeyFile: (machine) => machine,
    previousSize: (machine) => sizes.get(machine),
    vmAccess: () => undefined,
    recordVmAccess: () => undefined,
    baselineSpec: () => undefined,
    recordPreviousSize: (machine, size) => void sizes.set(machine, size),
    kubeconfig: () => kubeconfig,
    recordKubeconfig: (text) => void (kubeconfig = text),
    importRecord: () => undefined,
    recordImport: () => undefined,
    forgetKubeconfig: () => void (kubeconfig = undefined),
    bootstrapToken: () => token,
    recordBootstrapToken: (made) => void (token = made),
    k3sToken: async () => k3sToken,
    recordK3sToken: (made) => void (k3sToken = made),
    k3sAgentToken: () => k3sAgentToken,
    recordK3sAgentToken: (made) => void (k3sAgentToken = made),
    artifacts: () => artifacts,
    recordArtifact: (url, sha256) => void (artifacts[url] = sha256),
  }
}

function memoryJournal(): Journal {
  const entries: JournalEntry[] = []
  return { record: async (entry) => void entries.push(entry), entries: async () => entries }
}
