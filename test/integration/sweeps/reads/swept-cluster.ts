import { setMaxListeners } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { readRunnerConfig } from '../../../../runner/config.ts'
import { recordAppliedFile } from '../../../../runner/state/applied-file.ts'
import { readIdentity, repositoryOf } from '../../../../runner/state/identity.ts'
import { forgetMaintenance, recordMaintenance } from '../../../../runner/state/maintenance.ts'
import { parseClusterSpec } from '../../../../src/blueprint/spec.ts'
import type { ClusterSpec } from '../../../../src/core/spec/cluster-spec.ts'
import { e2eEnvironment, FILE } from '../../../e2e/environment.ts'
import { runningCluster } from '../../cli/running-cluster.ts'
import { cachedPrograms } from './cached-programs.ts'
import { PretendedChanges } from './pretended-changes.ts'
import { type Fault, patch, type Read, replay } from './replay.ts'

const VMIDS = { 'cp-1': 401, 'cp-2': 402, 'cp-3': 403, 'w-1': 404, 'w-2': 405 } as const
const ON_PVE2: ReadonlySet<string> = new Set(['cp-3', 'cp-4', 'w-2'])
/** The files that a run of `node reboot` changes, and that later commands read. */
const RUN_FILES = ['facts/index.json', 'journal.jsonl']

const addressOf = (id: number): string => `10.4.0.${id - 390}`

export function machineLine(name: string, id: number, more = ''): string {
  const [role, node] = [name.startsWith('cp') ? 'control-plane' : 'worker', ON_PVE2.has(name) ? 'pve2' : 'pve1']
  return `    - { name: ${name}, role: ${role}, provider: pve, node: ${node}, id: ${id}, address: ${addressOf(id)}/24${more} }\n`
}

/** An app to evict, and data that is lost with each worker. */
const OBJECTS = [
  {
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: { namespace: 'default', name: 'web' },
    spec: {
      replicas: 2,
      selector: { matchLabels: { app: 'web' } },
      template: { metadata: { labels: { app: 'web' } }, spec: { containers: [{ name: 'web', image: 'nginx:1.29' }] } },
    },
  },
  ...['w-1', 'w-2'].map((node) => ({
    apiVersion: 'v1',
    kind: 'PersistentVolume',
    metadata: { name: `data-${node}` },
    spec: {
      capacity: { storage: '1Gi' },
      accessModes: ['ReadWriteOnce'],
      local: { path: '/srv/data' },
      nodeAffinity: {
        required: {
          nodeSelectorTerms: [
            { matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'In', values: [node] }] },
          ],
        },
      },
    },
  })),
]

/** Three control planes and two workers on two Proxmox nodes, whose reads are replayed. */
export async function sweptCluster() {
  await using parts = new AsyncDisposableStack()
  const options = { apiEndpoint: '10.4.0.10:6443', allow: { impact: 'reboot' } }
  const site = parts.use(await e2eEnvironment(options))
  const { keys, world } = site
  const lines = Object.entries(VMIDS).map(([name, id]) => machineLine(name, id))
  const built = site.spec.replace(
    /^ {2}machines:\n(?: {4}.*\n)+/m,
    `  endpoint: { address: 10.4.0.10, managedBy: external }\n  machines:\n${lines.join('')}`,
  )
  const checkout = parts.use(await runningCluster(site, FILE, built))
  for (const object of OBJECTS)
    await world.hosts.host('cp-1').node!.cluster.kubectl(['apply', '-f', '-'], JSON.stringify(object))
  world.proxmox.control.setJobs({
    replication: [
      { guest: VMIDS['w-1'], target: 'pve2' },
      { guest: VMIDS['w-2'], target: 'pve1' },
    ],
  })
  await site.until('the app and the engine', async () => {
    const isRunning = (await site.kubectl('get', 'deployment', 'web', '-o', 'json')).includes('"readyReplicas": 2')
    return (isRunning && (await site.facts(built)).gitops?.status?.state === 'ready') || undefined
  })
  // The app would spin on the virtual clock.
  await site.serving.stop()
  // It cannot be stopped twice.
  site.serving.stop = async () => undefined

  const offer = readIdentity(keys)!.repositories[0]!
  const repository = repositoryOf(offer)
  const saved = RUN_FILES.map((file) => [keys.path(file), keys.read(file) ?? ''] as const)
  // The simulators' control loops have nothing left to do, so they go on at their real pace.
  const closing = parts.adopt(new AbortController(), (controller) => controller.abort()).signal
  setMaxListeners(0, closing)
  const atRealPace = (ms: number): Promise<void> => sleep(ms, undefined, { signal: closing }).catch(() => undefined)
  patch(parts.use(new DisposableStack()), world.clock, 'sleep', atRealPace)
  const replayed = parts.use(replay())
  const programs = parts.use(cachedPrograms(checkout.folder))
  const owned = parts.move()
  let changes = new PretendedChanges(VMIDS, [])
  const isOff = (target: string): boolean =>
    Object.entries(VMIDS).some(([name, id]) => target.startsWith(`${addressOf(id)}:`) && changes.isOff(name))
  world.setFaults({ lan: { hostUnreachable: { when: isOff } } })
  let text = built

  return {
    built,
    config: readRunnerConfig(join(site.folder, 'runner.yaml')),
    /** The cluster file of the default branch. */
    text: (): string => text,
    /** Changes it as a merge does whose run has not got far. */
    merge(next: string): void {
      text = next
      programs.forget()
      writeFileSync(join(checkout.folder, FILE), text)
      recordAppliedFile(keys, offer.repository, 'home', { file: FILE, text, repository })
    },
    parse(file: string): ClusterSpec {
      const { spec, problems } = parseClusterSpec(file, FILE, { repository })
      if (spec === undefined) throw new Error(problems.map(({ what }) => what).join('\n'))
      return spec
    },
    slipway: (...argv: readonly string[]) => checkout.runWith({ interrupted: changes.decided }, ...argv, '--json'),
    /** Runs a command, and puts the runner's state back. @param stopped - Machines that a maintenance has stopped. */
    async attempt<T>(command: () => Promise<T>, fault: Fault | undefined, stopped: readonly string[] = []) {
      const reads: Read[] = []
      changes = new PretendedChanges(VMIDS, stopped)
      const record = { since: '2026-11-21T12:00:00.000Z', starts: 1, wereOff: [] }
      const strays = Object.entries(VMIDS).flatMap(([name, id]) =>
        stopped.includes(name) && !text.includes(machineLine(name, id)) ? id : [],
      )
      if (stopped.length > 0)
        recordMaintenance(keys, 'home', { ...record, strays, stopped: [...stopped], drained: [...stopped] })
      const result = await replayed.during({ changes, fault, reads }, command)
      forgetMaintenance(keys, 'home')
      for (const [file, content] of saved) writeFileSync(file, content)
      return { result, reads, changes: [...changes.made].toSorted() }
    },
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  }
}

export type SweptCluster = Awaited<ReturnType<typeof sweptCluster>>
