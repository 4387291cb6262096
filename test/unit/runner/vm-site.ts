import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { actions } from '../../../runner/workflows/actions.ts'
import type { RunnerConfig } from '../../../runner/config.ts'
import { readRunnerConfig } from '../../../runner/config.ts'
import type { Journal } from '../../../runner/executor/journal.ts'
import { runPlan } from '../../../runner/executor/run-plan.ts'
import { fileKeystore } from '../../../runner/state/keystore.ts'
import type { Lan } from '../../../runner/lan/lan.ts'
import { openLan } from '../../../runner/workflows/open-lan.ts'
import { MIRROR_ADDRESS } from '../../../sim/lan-world/lan-world.ts'
import { simWorld, type SimWorldOptions } from '../../../sim/lan-world/world.ts'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { noFacts, type Facts } from '../../../src/core/model/facts.ts'
import { planCluster } from '../../../src/core/planner/plan-cluster.ts'
import type { Plan } from '../../../src/core/model/plan.ts'
import type { RunEventBody } from '../../../src/core/model/run-event.ts'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import { parseClusterSpec } from '../../../src/blueprint/spec.ts'
import type { StepKind } from '../../../src/core/model/step.ts'
import { acceleratedClock } from '../../support/fast-clock.ts'
import { builtSpec } from '../../../src/core/spec/built-spec.ts'

const HELM = fileURLToPath(new URL('../../../sim/helm/helm.js', import.meta.url))
/** Simulated seconds for each real one. */
const SPEED = 200
/** The factor by which the runner's own waits are shortened. */
const HASTE = 50
const REPOSITORY = {
  sshUrl: 'ssh://git@git.example/jane/homelab.git',
  branch: 'main',
  knownHosts: ['git.example ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIHalvLsOM8VYTNhEtfZLFoCg19AkdOiAURTTC9DR7VVh'],
}

export interface VmSiteOptions {
  readonly world?: Omit<SimWorldOptions, 'speed'>
  /** The source of the VMs, e.g. `template: 9000`. Defaults to an image. */
  readonly source?: string
  /** How the hypervisor's certificate is verified. Defaults to its CA. */
  readonly trust?: 'ca' | 'fingerprint'
}

/** The cluster file, with the settings of cp-1 that a test changes. */
export function clusterText({ source = 'image: debian-13', memory = '4GiB', disk = '40GiB' } = {}): string {
  return `apiVersion: slipway.dev/v1alpha1
kind: Cluster
metadata: { name: home }
spec:
  kubernetes: { distribution: kubeadm, version: 1.36.3 }
  network: { pods: 10.244.0.0/16, services: 10.96.0.0/12, cni: { kind: cilium } }
  providers:
    pve:
      kind: proxmox
      connection: lab
      ${source}
      storage: local-lvm
      bridge: vmbr0
      gateway: 10.4.0.1
  machines:
    - { name: cp-1, role: control-plane, provider: pve, node: pve1, id: 401, address: 10.4.0.11/24, cores: 2, memory: ${memory}, disk: ${disk} }
  gitops: { engine: flux }
  mirrors:
    charts: { 'https://helm.cilium.io': 'http://${MIRROR_ADDRESS}/helm.cilium.io' }
    manifests: { 'https://github.com': 'http://${MIRROR_ADDRESS}/github.com' }
`
}

export function parsed(text: string): BuiltSpec {
  const { spec, problems } = parseClusterSpec(text, 'clusters/home/cluster.yaml', { repository: REPOSITORY })
  if (spec === undefined) throw new Error(problems.map(({ what, line }) => `${line}: ${what}`).join('\n'))
  return builtSpec(spec)
}

/** A simulated Proxmox VE with its machines, a runner state directory, and the runner's access to the LAN. */
export async function vmSite(options: VmSiteOptions = {}) {
  const clock = acceleratedClock(HASTE)
  const world = await simWorld({ seed: 7, ...options.world, speed: SPEED, workSpeed: 10 * SPEED })
  const folder = mkdtempSync(join(tmpdir(), 'slipway-lan-'))
  const token = world.proxmox.authorization.replace('PVEAPIToken=', '')
  writeFileSync(join(folder, 'token'), `${token}\n`, { mode: 0o600 })
  writeFileSync(join(folder, 'ca.pem'), world.proxmox.caPem)
  const address = '10.4.0.2:8006'
  world.lan.register('10.4.0.2', 8006, Number(new URL(world.proxmox.url).port))
  const tls =
    options.trust === 'ca'
      ? '{ check: ca, file: ca.pem }'
      : `{ check: fingerprint, sha256: '${world.proxmox.fingerprint}' }`
  const file = join(folder, 'runner.yaml')
  writeFileSync(
    file,
    `proxy: ${world.lan.socksUrl}
connections:
  lab: { kind: proxmox, url: 'https://${address}', tokenFile: token, tls: ${tls} }
tools: { helm: '${HELM}' }
`,
  )
  chmodSync(file, 0o600)
  const config: RunnerConfig = readRunnerConfig(file)
  const keys = fileKeystore(join(folder, 'state'))
  const open: (Lan & AsyncDisposable)[] = []
  /** The LAN for a spec; closed with the site. */
  const lanOf = async (spec: BuiltSpec): Promise<Lan> => {
    const lan = await openLan(
      config,
      keys,
      { repository: 'local', spec, fence: 1, registerDeployKey: async () => undefined },
      clock,
    )
    open.push(lan)
    return lan
  }
  const spec = parsed(clusterText(options.source === undefined ? {} : { source: options.source }))
  return {
    world,
    folder,
    token,
    config,
    keys,
    spec,
    lan: await lanOf(spec),
    lanOf,
    plan(wanted: BuiltSpec = spec, facts: Facts = noFacts('home')): Plan {
      const made = planCluster(wanted, blueprint(wanted), facts)
      if (made.plan === undefined) throw new Error(made.problems.map(({ what }) => what).join('\n'))
      return made.plan
    },
    /** Performs the steps of these kinds. */
    async run(lan: Lan, plan: Plan, kinds: readonly StepKind[]) {
      const events: RunEventBody[] = []
      const steps = plan.steps.filter(({ step }) => kinds.includes(step.kind))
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
        lan,
        journal: NO_JOURNAL,
        clock,
        emit: (event) => void events.push(event),
        signal: new AbortController().signal,
      })
      const done = events.flatMap((event) => (event.kind === 'step-done' ? [`${event.step} ${event.outcome}`] : []))
      return { outcome, done, events }
    },
    async [Symbol.asyncDispose]() {
      for (const lan of open) await lan[Symbol.asyncDispose]()
      await world.close()
      rmSync(folder, { recursive: true, force: true, maxRetries: 10, retryDelay: 100 })
    },
  }
}

/** The steps that produce a reachable machine. */
export const MAKING = ['fetch-image', 'create-vm', 'start-vm', 'await-host'] as const satisfies readonly StepKind[]

const NO_JOURNAL: Journal = { record: async () => undefined, entries: async () => [] }

/** All steps except those that contact the repository's server. */
export const STEP_KINDS_WITHOUT_REPOSITORY: readonly StepKind[] = [
  ...MAKING,
  'prepare-host',
  'init-control-plane',
  'join-node',
  'label-node',
  'apply-component',
  'install-engine',
  'await-cluster',
]
