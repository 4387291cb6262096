import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { actions as shipped } from '../../../runner/workflows/actions.ts'
import { readRunnerConfig } from '../../../runner/config.ts'
import type { Actions } from '../../../runner/executor/action.ts'
import type { JournalEntry } from '../../../runner/executor/journal.ts'
import { runPlan, type RunOutcome } from '../../../runner/executor/run-plan.ts'
import { gatherFacts } from '../../../runner/facts/gather.ts'
import { factsArchive } from '../../../runner/state/facts-archive.ts'
import { fileKeystore } from '../../../runner/state/keystore.ts'
import type { Lan } from '../../../runner/lan/lan.ts'
import { openLan } from '../../../runner/workflows/open-lan.ts'
import { simGithub } from '../../../sim/github/server.ts'
import { MIRROR_ADDRESS, type LanFaults } from '../../../sim/lan-world/lan-world.ts'
import { simWorld } from '../../../sim/lan-world/world.ts'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { planCluster } from '../../../src/core/planner/plan-cluster.ts'
import { parseClusterSpec } from '../../../src/blueprint/spec.ts'
import { acceleratedClock } from '../../support/fast-clock.ts'
import { traceCrashPoints } from './crash-points.ts'
import { builtSpec } from '../../../src/core/spec/built-spec.ts'
import { yamlDocument } from '../../../src/core/gitops/manifest.ts'
import { proxmoxConnection } from '../../support/proxmox-connection.ts'

/** Simulated seconds per real second. */
const SPEED = 1_000
/** The runner's waits are this many times shorter. */
const SPEEDUP = 50
/** The most runs until a cluster must be complete, including the interrupted one. */
const MAX_RUNS = 4
const NAME = 'house/homelab'

const clock = acceleratedClock(SPEEDUP)

export interface RunOptions {
  readonly actions?: Actions<Lan>
  /** Called before the journal stores an entry. Throwing simulates a crash at that point. */
  readonly onEntry?: (entry: JournalEntry, stop: () => void) => void
}

export interface SweepOptions {
  readonly version?: string
  readonly distribution?: 'kubeadm' | 'k3s'
  /** Changes the text of the spec. */
  readonly edit?: (text: string) => string
}

/** An environment for one control plane and one worker on a simulated Proxmox, with a reachable repository. */
export async function sweepEnvironment({ version = '1.36', distribution = 'kubeadm', edit }: SweepOptions = {}) {
  const folder = mkdtempSync(join(tmpdir(), 'slipway-sweep-'))
  const forge = await simGithub({ seed: 7 })
  await forge.createUser('ada')
  await forge.createRepo(NAME, { 'README.md': '# lab\n' })
  await forge.grant(NAME, 'ada', 'write')
  const world = await simWorld({ seed: 7, speed: SPEED, workSpeed: 10 * SPEED })
  writeFileSync(join(folder, 'proxmox-token'), world.proxmox.authorization.replace('PVEAPIToken=', ''), { mode: 0o600 })
  const file = join(folder, 'runner.yaml')
  writeFileSync(file, yamlDocument({ proxy: world.lan.socksUrl, connections: { lab: proxmoxConnection(world) } }), {
    mode: 0o600,
  })
  const config = readRunnerConfig(file)
  const keys = fileKeystore(config.state)
  const repository = {
    sshUrl: await forge.sshUrl(NAME),
    branch: 'main',
    knownHosts: forge.knownHosts.trim().split('\n'),
  }
  const specOf = (wanted: string, change = edit) => {
    const text = CLUSTER.replace('version: 1.36 ', `version: ${wanted} `).replace('kubeadm,', `${distribution},`)
    const { spec: parsed, problems } = parseClusterSpec(change?.(text) ?? text, 'clusters/home/cluster.yaml', {
      repository,
    })
    if (parsed === undefined) throw new Error(problems.map(({ what }) => what).join('\n'))
    return builtSpec(parsed)
  }
  let spec = specOf(version)
  let drawn = blueprint(spec)
  await forge.commit(NAME, {
    branch: 'main',
    author: 'ada',
    files: Object.fromEntries([...drawn.bundle, ...drawn.seed]),
  })
  let fence = 0
  /** Opens the LAN as a newly started runner does. */
  const open = () =>
    openLan(
      config,
      keys,
      {
        repository: 'local',
        spec,
        fence: ++fence,
        // The Git server accepts the key regardless of who registered it.
        registerDeployKey: (_title, publicKey) => forge.addUserKey('ada', publicKey),
      },
      clock,
    )
  const archive = factsArchive(keys)
  const planFor = async (lan: Lan) => {
    const before = archive.last('local', spec.name)
    const facts = await gatherFacts(spec, lan, before)
    if (before !== undefined) archive.save('local', facts)
    const { plan, problems: refusals } = planCluster(spec, drawn, facts)
    if (plan === undefined) throw new Error(refusals.map(({ what }) => what).join('\n'))
    return plan
  }

  const site = {
    world,
    setFaults(faults: LanFaults & { readonly proxmox?: Parameters<typeof world.proxmox.control.setFaults>[0] }) {
      world.setFaults(faults)
      if (faults.proxmox !== undefined) world.proxmox.control.setFaults(faults.proxmox)
    },
    /** Changes the desired Kubernetes version. */
    want(wanted: string): void {
      spec = specOf(wanted)
      drawn = blueprint(spec)
    },
    /** Edits the original spec. From now on the runner stores its facts, which removing a machine needs. */
    async change(change: (text: string) => string): Promise<void> {
      await using lan = await open()
      archive.save('local', await gatherFacts(spec, lan))
      spec = specOf(version, change)
      drawn = blueprint(spec)
    },
    /** One runner process: it starts, gathers facts, plans, runs and exits. */
    async run({ actions = shipped, onEntry = () => undefined }: RunOptions = {}): Promise<RunOutcome> {
      await using lan = await open()
      const stop = new AbortController()
      return await runPlan({
        job: 'job-1',
        plan: await planFor(lan),
        actions,
        lan,
        journal: {
          record: async (entry) => onEntry(entry, () => stop.abort()),
          entries: async () => [],
        },
        clock,
        emit: () => undefined,
        signal: stop.signal,
      })
    },
    /** Runs again, as a user would, until no steps remain. */
    async finish(): Promise<void> {
      const said: string[] = []
      for (let run = 1; run < MAX_RUNS; run++) {
        const outcome = await site.run()
        if (outcome.outcome === 'succeeded') return
        said.push(outcome.outcome === 'stopped' ? outcome.failed.map(({ problem }) => problem.what).join('; ') : '')
      }
      throw new Error(`not whole after ${MAX_RUNS} runs: ${said.join(' | ')}`)
    },
    /** The state that must be the same however the cluster was built. */
    async state() {
      await using lan = await open()
      const done = world.hosts.names().flatMap((name) => world.hosts.mutations(name))
      const cluster = world.kube.clusterAt(`${spec.endpoint.host}:${spec.endpoint.port}`)
      const nodes = await cluster?.kubectl(['get', 'nodes', '--no-headers'], '')
      return {
        left: (await planFor(lan)).steps.map(({ id }) => id),
        nodes: nodes?.stdout
          .trimEnd()
          .split('\n')
          .map((line) => line.split(/\s+/).slice(0, 2).join(' ')),
        vms: world.proxmox.control
          .vms()
          .map(({ vmid, running }) => `${vmid} ${running ? 'runs' : 'is off'}`)
          .toSorted(),
        etcd: cluster?.etcdMembers().map(({ name, learner }) => ({ name, learner })),
        // An interrupted init is reset and run again.
        inits: done
          .slice(done.lastIndexOf('kubeadm reset') + 1)
          .filter((what) => what === 'kubeadm init' || what === 'k3s server').length,
        joins: done.filter((what) => what.startsWith('kubeadm join') || what === 'k3s agent').length,
      }
    },
    async [Symbol.asyncDispose]() {
      await world.close()
      await forge[Symbol.asyncDispose]()
      rmSync(folder, { recursive: true, force: true, maxRetries: 10, retryDelay: 100 })
    },
  }
  return site
}

export type SweepEnvironment = Awaited<ReturnType<typeof sweepEnvironment>>

/** The crash points of the next run, recorded without faults. */
export async function cleanRun(site: SweepEnvironment) {
  const [journal, ssh, proxmox, kube] = [traceCrashPoints(), traceCrashPoints(), traceCrashPoints(), traceCrashPoints()]
  site.setFaults({
    hosts: { connectionResetAfter: ssh.scripts },
    proxmox: { timeoutAfterEffect: proxmox.writes },
    kube: { timeoutAfterEffect: kube.writes },
  })
  const outcome = await site.run({ onEntry: journal.onEntry })
  if (outcome.outcome !== 'succeeded') throw new Error(`a clean run has failed: ${JSON.stringify(outcome)}`)
  site.setFaults({ hosts: {}, proxmox: {}, kube: {} })
  // An entry repeats only when a step is retried after a conflict, which another run may not meet.
  const entries = journal.places.filter(([, nth]) => nth === 1)
  return { journal: entries, ssh: ssh.places, proxmox: proxmox.places, kube: kube.places }
}

/** The expected final state. */
export const COMPLETE_CLUSTER = {
  left: [],
  nodes: ['cp-1 Ready', 'w-1 Ready'],
  vms: ['401 runs', '402 runs'],
  etcd: [{ name: 'cp-1', learner: false }],
  inits: 1,
  joins: 1,
}

const CLUSTER = `apiVersion: slipway.dev/v1alpha1
kind: Cluster
metadata: { name: home }
spec:
  kubernetes: { distribution: kubeadm, version: 1.36 }
  network: { pods: 10.244.0.0/16, services: 10.96.0.0/16, cni: { kind: flannel } }
  providers:
    pve: { kind: proxmox, connection: lab, image: debian-13, storage: local-lvm, bridge: vmbr0, gateway: 10.4.0.1 }
  machines:
    - { name: cp-1, role: control-plane, provider: pve, node: pve1, id: 401, address: 10.4.0.11/24, cores: 2, memory: 4GiB, disk: 40GiB }
    - { name: w-1, role: worker, provider: pve, node: pve1, id: 402, address: 10.4.0.12/24, cores: 2, memory: 4GiB, disk: 40GiB, labels: { homelab/shelf: upper } }
  gitops: { engine: flux }
  mirrors:
    binaries: { 'https://github.com': 'http://${MIRROR_ADDRESS}/github.com' }
    manifests: { 'https://github.com': 'http://${MIRROR_ADDRESS}/github.com' }
`
