import { expect, test } from 'vitest'
import { workloadGate } from '../../../../runner/cluster/workload-gate.ts'
import type { Actions } from '../../../../runner/executor/action.ts'
import type { ClusterLan } from '../../../../runner/lan/lan.ts'
import { executePlan } from '../../../../runner/workflows/apply/execute-plan.ts'
import { Problem } from '../../../../src/core/base/problem.ts'
import type { Facts } from '../../../../src/core/model/facts.ts'
import type { Plan } from '../../../../src/core/model/plan.ts'
import { type Impact, kindOf, type PlannedStep } from '../../../../src/core/model/step.ts'
import { CANARY, fakeCluster, node, workload } from './fake-cluster.ts'

const WORKERS = ['w-1', 'w-2', 'w-3']
const BROKEN = workload('StatefulSet', 'db', ['stuck'])
const IMPACTS: Record<string, Impact> = {
  'drain-node': 'drain',
  'remove-node': 'drain',
  'update-packages': 'reboot',
  'prepare-host': 'restart',
}

function step(id: string, after: readonly string[]): PlannedStep {
  const kind = kindOf({ id })
  const [, machine] = id.split('/')
  return { id, step: { kind, id }, after, machine, impact: IMPACTS[kind] ?? 'live', uses: [] } as unknown as PlannedStep
}

/** Batch after batch, with these kinds of steps for each machine. */
function rolling(batches: readonly string[], kinds = ['drain-node', 'update-packages', 'uncordon-node']) {
  return batches.flatMap((batch, at) => {
    const previous = (batches[at - 1]?.split(' ') ?? []).map((name) => `${kinds.at(-1)}/${name}`)
    return batch
      .split(' ')
      .flatMap((name) =>
        kinds.map((kind, n) => step(`${kind}/${name}`, n === 0 ? previous : [`${kinds[n - 1]}/${name}`])),
      )
  })
}

function site({ inSpec = WORKERS, optional = '', down = '', apiSilent = false } = {}) {
  const cluster = fakeCluster({
    ...Object.fromEntries(WORKERS.map((name) => [name, [node(name)]])),
    db: workload('StatefulSet', 'db', ['w-1']),
  })
  const machines = inSpec.map((name) => ({ name, optional: name === optional }))
  const spec = { machines, upgrades: { drainTimeoutSeconds: 60 } }
  const lan = { spec, kube: async () => cluster.kube, clock: cluster.clock } as unknown as ClusterLan
  const nodes = Object.fromEntries(
    WORKERS.map((name) => [name, { ready: name !== down, volumes: [{ claim: 'apps/data' }] }]),
  )
  const facts = (apiSilent ? {} : { kubernetes: { nodes } }) as unknown as Facts
  /** The steps that a run finds done. */
  const done = new Set<string>()
  /** @param effects - What applying a step does to the cluster, by step ID. */
  async function run(
    steps: readonly PlannedStep[],
    effects: Record<string, () => unknown> = {},
    ignoreUnhealthy = false,
  ) {
    const applied: string[] = []
    const action = {
      timeoutMs: 60_000,
      check: async ({ id }: { id: string }) => (applied.includes(id) || done.has(id) ? 'done' : 'needed'),
      async apply({ id }: { id: string }) {
        const [kind, name = ''] = id.split('/')
        if (kind === 'drain-node') cluster.objects.set(name, [node(name, 'True', { 'slipway.dev/drained': 'yes' })])
        if (kind === 'uncordon-node') cluster.objects.set(name, [node(name)])
        await effects[id]?.()
        applied.push(id)
      },
    }
    const { outcome } = await executePlan({
      job: 'job',
      runner: 'test',
      plan: { steps } as Plan,
      actions: new Proxy({}, { get: () => action }) as Actions<ClusterLan>,
      lan,
      gate: workloadGate({ facts, ignoreUnhealthy }),
      journal: { record: async () => undefined, entries: async () => [] },
      clock: cluster.clock,
      emit: () => undefined,
      signal: new AbortController().signal,
      optional: new Set([optional]),
      refreshFacts: async () => facts,
      notes: () => [],
    })
    const failure = outcome.outcome === 'stopped' ? outcome.failed[0] : undefined
    return { applied, failedAt: failure?.step, problem: failure?.problem.toJSON() }
  }
  return { ...cluster, run, done, breakDb: () => cluster.objects.set('db', BROKEN) }
}

test.each([
  ['a reboot', ['drain-node', 'update-packages', 'uncordon-node']],
  ['a new host recipe', ['prepare-host']],
])('stops %s after the node that broke a workload, and quotes no text of the cluster', async (_, kinds) => {
  const { run, breakDb } = site()
  const { applied, failedAt, problem } = await run(rolling(WORKERS, kinds), { [`${kinds[0]}/w-1`]: breakDb })
  expect(applied).toEqual(kinds.map((kind) => `${kind}/w-1`))
  expect(failedAt).toBe(applied.at(-1))
  expect(problem).toMatchObject({ code: 'kube.workloads-unhealthy', next: 'apply-or-ignore' })
  expect(problem?.what).toContain('StatefulSet apps/db (CreateContainerError)')
  expect(JSON.stringify(problem)).not.toContain(CANARY)
})

test('checks the last node too', async () => {
  const { run, breakDb } = site()
  expect((await run(rolling(WORKERS), { 'update-packages/w-3': breakDb })).failedAt).toBe('uncordon-node/w-3')
})

test('a resumed run checks the last node although its uncordon is done', async () => {
  const { run, done, breakDb } = site()
  await run(rolling(['w-1']), { 'update-packages/w-1': breakDb })
  done.add('uncordon-node/w-1')
  expect(await run(rolling(['w-1'], ['uncordon-node']))).toMatchObject({ applied: [], failedAt: 'uncordon-node/w-1' })
})

test('stops for a crash loop although the workload counts its pod as available', async () => {
  const { run, objects } = site()
  const crash = () => objects.set('db', workload('StatefulSet', 'db', ['crashing'], { available: 1 }))
  const { problem } = await run(rolling(WORKERS), { 'update-packages/w-1': crash })
  expect(problem?.what).toContain('StatefulSet apps/db (CrashLoopBackOff)')
})

test('requires a workload on the local volume of a node that stays', async () => {
  const { run, objects, breakDb } = site()
  const podSpec = { volumes: [{ persistentVolumeClaim: { claimName: 'data' } }] }
  objects.set('db', workload('StatefulSet', 'db', ['w-1'], { podSpec }))
  expect((await run(rolling(WORKERS), { 'update-packages/w-1': breakDb })).failedAt).toBe('uncordon-node/w-1')
})

test('does not wait for pods before every drained node of an interrupted batch is uncordoned', async () => {
  const { run, breakDb } = site()
  await run(rolling(['w-1 w-2'], ['drain-node']), { 'drain-node/w-2': breakDb })
  expect((await run(rolling(['w-1', 'w-2'], ['uncordon-node']))).failedAt).toBe('uncordon-node/w-2')
})

test('does not wait for pods after a restart in the middle of the maintenance of a node', async () => {
  const { run, breakDb } = site()
  const steps = rolling(['w-1'], ['update-packages', 'prepare-host', 'uncordon-node'])
  expect((await run(steps, { 'update-packages/w-1': breakDb })).failedAt).toBe('uncordon-node/w-1')
})

test('a resumed run keeps the baseline until the workload is fixed, and then leaves no record', async () => {
  const { run, breakDb, objects, record } = site()
  await run(rolling(WORKERS), { 'update-packages/w-1': breakDb })
  expect(await run(rolling(['w-2', 'w-3']))).toMatchObject({ applied: [], failedAt: 'drain-node/w-2' })
  objects.set('db', workload('StatefulSet', 'db', ['stuck'], { image: 'a failed attempt to fix it' }))
  expect((await run(rolling(['w-2', 'w-3']))).failedAt).toBe('drain-node/w-2')
  objects.set('db', workload('StatefulSet', 'db', ['w-1']))
  expect((await run(rolling(['w-2', 'w-3']))).failedAt).toBeUndefined()
  expect([...record]).toEqual([])
})

test('lets an interrupted node finish while its pods are down, and then requires them', async () => {
  const { run, breakDb } = site()
  const fail = (): never => {
    throw new Problem({ code: 'host.restart', what: 'no reboot', retry: 'later' })
  }
  await run(rolling(WORKERS), { 'drain-node/w-1': breakDb, 'update-packages/w-1': fail })
  const { applied, failedAt } = await run(rolling(WORKERS))
  expect(applied).toContain('update-packages/w-1')
  expect(failedAt).toBe('uncordon-node/w-1')
})

test('ignores only the workloads that the last stop named', async () => {
  const { run, breakDb, objects } = site()
  objects.set('web', workload('StatefulSet', 'web', ['w-2']))
  expect((await run(rolling(WORKERS), { 'update-packages/w-1': breakDb }, true)).failedAt).toBe('uncordon-node/w-1')
  const breakWeb = () => objects.set('web', workload('StatefulSet', 'web', ['unscheduled']))
  const { failedAt, problem } = await run(rolling(['w-2', 'w-3']), { 'update-packages/w-2': breakWeb }, true)
  expect(failedAt).toBe('uncordon-node/w-2')
  expect(problem?.what).toMatch(/: StatefulSet apps\/web \(Unschedulable\)$/)
})

test.each([
  ['was deleted', []],
  ['was scaled to zero', workload('StatefulSet', 'db', [], { available: -1 })],
  ['was broken by a merge', workload('StatefulSet', 'db', ['stuck'], { image: 'v2' })],
])('does not wait for a workload that %s', async (_, now) => {
  const { run, objects } = site()
  const { applied } = await run(rolling(WORKERS), { 'update-packages/w-1': () => objects.set('db', now) })
  expect(applied).toHaveLength(9)
})

test('does not wait for a workload that was already broken', async () => {
  const { run, breakDb } = site()
  breakDb()
  expect((await run(rolling(WORKERS))).applied).toHaveLength(9)
})

test('does not trust the Ready condition of a node whose kubelet is silent, even in the next run', async () => {
  const { run, silent } = site()
  const { problem } = await run(rolling(WORKERS), { 'update-packages/w-1': () => silent.add('w-1') })
  expect(problem?.what).toContain('Node w-1 (KubeletNotReporting)')
  expect((await run(rolling(['w-2']))).applied).toEqual([])
})

test('checks a batch once, when all its nodes are back', async () => {
  const { run, breakDb } = site()
  const { applied, problem } = await run(rolling(['w-1 w-2', 'w-3']), { 'drain-node/w-1': breakDb })
  expect(applied.toSorted()).toEqual(
    rolling(['w-1 w-2'])
      .map(({ id }) => id)
      .toSorted(),
  )
  expect(problem?.what).toContain('w-1, w-2')
})

test('goes on without an optional machine that goes offline, and still guards the others', async () => {
  const { run, objects, breakDb } = site({ optional: 'w-1' })
  const podSpec = { tolerations: [{ operator: 'Exists' }] }
  objects.set('agent', workload('DaemonSet', 'agent', WORKERS, { podSpec }))
  const goOffline = (): never => {
    objects.set('w-1', [node('w-1', 'Unknown', { 'slipway.dev/drained': 'yes' })])
    objects.set('agent', workload('DaemonSet', 'agent', WORKERS, { podSpec, available: 2 }))
    throw new Problem({ code: 'ssh.unreachable', what: 'offline', retry: 'later' })
  }
  const { failedAt, problem } = await run(rolling(WORKERS), {
    'update-packages/w-1': goOffline,
    'drain-node/w-2': breakDb,
  })
  expect(failedAt).toBe('uncordon-node/w-2')
  expect(problem?.what).not.toContain('agent')
})

test.each([
  ['stops between two removals', {}, 'drain-node/w-2'],
  [
    "does not wait for a workload on the removed node's local volume",
    { volumes: [{ persistentVolumeClaim: { claimName: 'data' } }] },
    undefined,
  ],
])('%s', async (_, podSpec, expected) => {
  const { run, objects, breakDb } = site({ inSpec: ['w-3'] })
  objects.set('db', workload('StatefulSet', 'db', ['w-1'], { podSpec }))
  const { failedAt } = await run(rolling(['w-1', 'w-2'], ['drain-node', 'remove-node']), { 'drain-node/w-1': breakDb })
  expect(failedAt).toBe(expected)
})

test('does not hold up the removal of a node that is down', async () => {
  const { run, breakDb } = site({ inSpec: ['w-1', 'w-3'], down: 'w-2' })
  expect((await run(rolling(['w-1']), { 'update-packages/w-1': breakDb })).failedAt).toBe('uncordon-node/w-1')
  expect((await run(rolling(['w-2'], ['drain-node', 'remove-node']))).applied).toHaveLength(2)
})

test('does not hold up the repair of an unreachable API', async () => {
  const { run, breakDb } = site({ apiSilent: true })
  expect((await run(rolling(WORKERS, ['prepare-host']), { 'prepare-host/w-1': breakDb })).applied).toHaveLength(3)
})

test('changes no node if the stored baseline is invalid', async () => {
  const { run, record } = site()
  record.set('workloads.baseline', '{')
  expect(await run(rolling(WORKERS))).toMatchObject({ applied: [], problem: { code: 'kube.invalid-baseline' } })
})

test('drains no node for a removal until the CNI has rolled out', async () => {
  const fail = async (): Promise<never> => {
    throw new Problem({ code: 'gitops.not-available', what: 'no agent', retry: 'later' })
  }
  const steps = [step('apply-component/cilium', []), ...rolling(['w-1'], ['drain-node', 'remove-node'])]
  expect((await site().run(steps, { 'apply-component/cilium': fail })).applied).toEqual([])
})

test.each(['StatefulSet', 'Cluster'])(
  'removes a node only when the pod of a %s is Ready with its moved volumes, also in a resumed run',
  async (kind) => {
    const { run, objects, done } = site({ inSpec: ['w-2', 'w-3'] })
    const volumes = ['data', 'wal'].map((claimName) => ({ persistentVolumeClaim: { claimName } }))
    const runOn = (where: string): void => {
      const [set, pod] = workload('StatefulSet', 'db', [where], { podSpec: { volumes } })
      const status = { conditions: [{ type: 'Ready', status: 'True' }] }
      // An operator's pod belongs to no workload.
      objects.set('db', [...(kind === 'Cluster' ? [] : [set!]), where === 'unscheduled' ? pod! : { ...pod!, status }])
    }
    objects.set('claim', [
      { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name: 'data', namespace: 'apps' } },
    ])
    runOn('w-1')
    const moves = ['data', 'wal'].map((name, at) => {
      const planned = step(`move-volume/${name}`, at === 0 ? [] : ['move-volume/data'])
      return { ...planned, step: { ...planned.step, claim: `apps/${name}` }, machine: 'w-1', impact: 'drain' }
    }) as PlannedStep[]
    const steps = [...moves, step('drain-node/w-1', ['move-volume/wal']), step('remove-node/w-1', ['drain-node/w-1'])]
    const first = await run(steps, { 'move-volume/data': () => runOn('unscheduled') })
    expect(first).toMatchObject({ applied: steps.slice(0, 3).map(({ id }) => id), failedAt: 'remove-node/w-1' })
    expect(first.problem?.what).toContain('PersistentVolumeClaim apps/data (NoReadyPod)')
    expect(first.problem?.what.includes('StatefulSet apps/db')).toBe(kind === 'StatefulSet')
    for (const id of first.applied) done.add(id)
    expect((await run(steps)).failedAt).toBe('remove-node/w-1')
    runOn('w-2')
    expect(await run(steps)).toMatchObject({ applied: ['remove-node/w-1'], failedAt: undefined })
  },
)
