import { describe, expect, test } from 'vitest'
import {
  type Acceptance,
  acceptJob,
  appliedCommit,
  recordAppliedCommit,
} from '../../../../runner/agent/verification/accept-job.ts'
import { optionalMachines } from '../../../../runner/agent/verification/optional-machines.ts'
import { revalidatePlan } from '../../../../runner/agent/verification/revalidate-plan.ts'
import { stillNeeded } from '../../../../runner/agent/verification/still-needed.ts'
import type { RunnerConfig } from '../../../../runner/config.ts'
import { policyProblems } from '../../../../runner/workflows/policy/policy.ts'
import { blueprint } from '../../../../src/blueprint/blueprint.ts'
import { parseClusterSpec } from '../../../../src/blueprint/spec.ts'
import { planWithFacts } from '../../../../src/blueprint/versions.ts'
import { type Facts, noFacts } from '../../../../src/core/model/facts.ts'
import { type Plan, PLANNER } from '../../../../src/core/model/plan.ts'
import { applied, homeSpec, host, planOf } from '../../core/plan-spec.ts'
import { FILE, home } from '../../core/spec/home.ts'

const COMMIT = 'a'.repeat(40)
const GIT = {
  sshUrl: 'ssh://git@git.example.org/jane/homelab.git',
  branch: 'main',
  knownHosts: ['git.example.org ssh-ed25519 AAAA'],
}

/** A `runner.yaml` that allows the example clusters, with changes to `allow`. */
function config(allow: object = {}, more: object = {}): RunnerConfig {
  return {
    repositories: ['jane/homelab'],
    clusters: ['home'],
    connections: { lab: { kind: 'proxmox' } },
    ...more,
    allow: {
      hosts: ['10.4.0.0/24'],
      vmids: ['400-449'],
      nodes: ['pve1', 'pve2'],
      storages: ['local', 'local-lvm', 'local-zfs'],
      bridges: ['vmbr0'],
      templates: [],
      steps: 'all',
      impact: 'reboot',
      destroys: 0,
      backupRecipients: [],
      ...allow,
    },
  } as unknown as RunnerConfig
}

describe('a job', () => {
  const plan = planWithFacts(parseClusterSpec(home(), FILE, { repository: GIT }).spec!, noFacts('home')).plan!
  const committed: Record<string, string> = { [FILE]: home() }
  function accept({ request = {}, files = committed, allow = {} } = {}) {
    const stored = new Map<string, string>()
    const context = {
      identity: { repositories: [{ repository: '77', fullName: 'jane/homelab', ...GIT }] },
      keys: {
        read: (name: string) => stored.get(name),
        write: stored.set.bind(stored),
        remove: stored.delete.bind(stored),
      },
      mirror: () => ({
        fetch: async () => COMMIT,
        isAncestor: async () => true,
        readFile: async (_: string, path: string) => files[path],
      }),
      config: config(allow),
      archive: { byHash: () => undefined },
      now: 0,
    } as unknown as Acceptance
    const order = {
      id: 'j1',
      repository: '77',
      cluster: 'home',
      commit: COMMIT,
      planner: PLANNER,
      planDigest: plan.digest,
      createdAt: '2026-11-21T12:00:00.000Z',
      expiresAt: '2026-11-25T12:00:00.000Z',
      ...request,
    }
    return { keys: context.keys, job: acceptJob(order, 3, context) }
  }

  test("runs the runner's own plan, and its commit is then the last applied", async () => {
    const { keys, job } = accept()
    expect(await job).toMatchObject({ fence: 3, plan: { digest: plan.digest } })
    recordAppliedCommit(await job, keys)
    expect([appliedCommit(keys, '77', 'home'), appliedCommit(keys, '77', 'work')]).toEqual([COMMIT, undefined])
  })

  test.each([
    ['for another repository', { request: { repository: '78' } }, 'runner.denied'],
    ['from another planner version', { request: { planner: PLANNER + 1 } }, 'runner.planner'],
    ['with facts that the runner never uploaded', { request: { factsHash: 'f'.repeat(64) } }, 'runner.facts-unknown'],
    ['without a spec', { files: {} }, 'runner.no-spec'],
    ['with two specs', { files: { [FILE]: home(), [FILE.replace('yaml', 'yml')]: home() } }, 'runner.spec'],
    ['with an invalid spec', { files: { [FILE]: 'kind: Cluster' } }, 'runner.spec'],
    ['with steps that runner.yaml does not allow', { allow: { steps: [] } }, 'runner.denied'],
  ])('%s is rejected', async (_, change, code) => {
    await expect(accept(change).job).rejects.toMatchObject({ code })
  })
})

describe('runner.yaml', () => {
  const spec = homeSpec()
  const running = applied(planOf(spec), noFacts('home'))
  const denials = (plan: Plan, facts: Facts, allowed: RunnerConfig) =>
    policyProblems(plan, facts, 'jane/homelab', allowed).map(({ what }) => what)

  test('denies a plan for a cluster that it does not list', () => {
    expect(denials(planOf(spec, running), running, config({}, { clusters: ['work'] }))).toEqual([
      expect.stringContaining('`clusters`'),
    ])
  })

  test('limits how many machines one plan destroys', () => {
    const facts = { ...running, strays: [{ connection: 'lab', node: 'pve1', vmid: 413, name: 'w-3', disks: [] }] }
    const plan = planOf(spec, facts)
    expect(denials(plan, facts, config({ destroys: 0 }))).toEqual([expect.stringContaining('`allow.destroys`')])
    expect(denials(plan, facts, config({ destroys: 1 }))).toEqual([])
  })

  test("denies a new VM's address and a login outside allow.hosts", () => {
    const denied = denials(planOf(spec), noFacts('home'), config({ hosts: ['10.5.0.0/24'] }))
    for (const step of ['create-vm/cp-1', 'prepare-host/cp-1'])
      expect(denied).toContainEqual(expect.stringMatching(`${step}: .* is not in \`allow.hosts\``))
  })

  test('is not enough for a plan that has become more disruptive since its review', () => {
    const larger = homeSpec({ machines: spec.machines.map((machine) => ({ ...machine, memoryMiB: 16_384 })) })
    const facts = applied(planOf(larger), noFacts('home'))
    const job = { plan: planOf(larger, facts), spec: larger, blueprint: blueprint(larger), facts }
    expect(revalidatePlan(job, running, config())).toMatchObject({ refusal: { code: 'runner.impact-rose' } })
  })
})

test('a step keeps its order when a removal before it is dropped', () => {
  const step = (id: string, kind: string, ...after: string[]) => ({ id, step: { kind }, after })
  const [first, last] = [step('a', 'label-node'), step('d', 'await-cluster', 'c')]
  const reviewed = { steps: [first, step('b', 'drain-node', 'a'), step('c', 'remove-node', 'b'), last] }
  const { steps } = stillNeeded(reviewed as unknown as Plan, { steps: [] } as unknown as Plan)
  expect(steps).toEqual([first, { ...last, after: ['a'] }])
})

test('only an optional machine that was found unreachable is skipped', () => {
  const machines = [host('needed'), ...['off', 'on', 'new'].map((name) => host(name, { optional: true }))]
  const reachable = (is: boolean) => ({ host: { reachable: is } })
  const facts = { machines: { needed: reachable(false), off: reachable(false), on: reachable(true) } }
  expect(optionalMachines({ machines }, facts as unknown as Facts)).toEqual({
    optional: new Set(['off', 'on', 'new']),
    away: new Set(['off']),
  })
})
