import { setImmediate } from 'node:timers/promises'
import { startRolloutWatcher } from '../../runner/agent/rollouts/watcher.ts'
import type { RunnerConfig } from '../../runner/config.ts'
import type { KubeApi } from '../../runner/clients/kube-api.ts'
import type { Rollout, RolloutResult } from '../../src/core/model/rollout.ts'
import { RolloutsRequest } from '../../src/core/protocol/rollouts.ts'
import { collectedLog } from './collected-log.ts'
import { importedSpec, REPOSITORY_URL } from './manifests.ts'
import { commit, isAncestor, START } from './watched-cluster.ts'

const CLUSTER = { repository: '77', cluster: 'home' }
const POLL_MS = 10_000

/** The runner's watcher on a simulated clock, with a stand-in for the app and for the poll loop. */
export function watchingRunner(kube: KubeApi, clusters = ['home']) {
  const app = {
    rollouts: [] as Rollout[],
    requests: 0,
    isDown: false,
    isInMaintenance: false,
    /** While the runner is in a job, it does not poll. */
    isPolled: true,
    reports: [] as { readonly at: number; readonly result: RolloutResult }[],
  }
  const connections = { opened: 0, closed: 0 }
  const { log, lines } = collectedLog()
  let now = START
  let wake: (() => void) | undefined
  const open = (): readonly Rollout[] =>
    app.rollouts.some(({ result }) => result?.state !== 'healthy') ? app.rollouts : []
  const version = (): string | undefined => (open().length === 0 ? undefined : String(open().length))
  const allowed = {
    repositories: ['ada/homelab'],
    clusters,
    connections: { home: { kind: 'kubeconfig', cluster: 'home' } },
    allow: {},
  }
  const config = { ...allowed, file: 'runner.yaml' } as unknown as RunnerConfig
  const watcher = startRolloutWatcher({
    identity: {
      repositories: [
        { repository: '77', fullName: 'ada/homelab', sshUrl: REPOSITORY_URL, branch: 'main', knownHosts: [] },
      ],
    },
    config: async () => config,
    isInMaintenance: () => app.isInMaintenance,
    mirror: () => ({
      fetch: async () => commit(9),
      has: async () => true,
      isAncestor,
      readFile: async (_, path) => (path.endsWith('.yaml') ? importedSpec() : undefined),
    }),
    async open() {
      connections.opened += 1
      return { kube: async () => kube, [Symbol.asyncDispose]: async () => void (connections.closed += 1) }
    },
    client: {
      async rollouts(request) {
        app.requests += 1
        if (app.isDown) throw new Error('the app is down')
        for (const { commit: id, result } of RolloutsRequest.parse(request).reports) {
          app.reports.push({ at: now, result })
          app.rollouts = app.rollouts.map((one) => (one.commit === id ? { ...one, result } : one))
        }
        return { version: version(), clusters: open().length === 0 ? [] : [{ ...CLUSTER, rollouts: open() }] }
      },
    },
    clock: {
      now: () => now,
      sleep: (_, signal) => new Promise((resolve) => (signal?.aborted ? resolve() : void (wake = resolve))),
    },
    log,
  })
  return {
    app,
    connections,
    lines,
    now: () => now,
    takeRecovered: () => watcher.takeRecovered(),
    async pass(seconds: number): Promise<void> {
      for (let second = 0; second < seconds; second += 1) {
        if (app.isPolled && !app.isDown && (now - START) % POLL_MS === 0) watcher.polled(version())
        now += 1_000
        wake?.()
        await setImmediate()
      }
    },
    async [Symbol.asyncDispose]() {
      const stopped = watcher[Symbol.asyncDispose]()
      wake?.()
      await stopped
    },
  }
}
