import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { revalidatePlan } from '../../../../runner/agent/verification/revalidate-plan.ts'
import { policyProblems } from '../../../../runner/workflows/policy/policy.ts'
import { readRunnerConfig, type RunnerConfig } from '../../../../runner/config.ts'
import { blueprint } from '../../../../src/blueprint/blueprint.ts'
import { noFacts } from '../../../../src/core/model/facts.ts'
import type { BuiltSpec } from '../../../../src/core/spec/cluster-spec.ts'
import { applied, homeSpec, planOf, vm } from '../../core/plan-spec.ts'

const folder = mkdtempSync(join(tmpdir(), 'slipway-now-'))
afterAll(() => rmSync(folder, { recursive: true, force: true }))

const config = (impact: string): RunnerConfig => {
  const file = join(folder, 'runner.yaml')
  writeFileSync(
    file,
    `repositories: [jane/homelab]
clusters: [home]
connections: { lab: { kind: proxmox, url: https://10.4.0.2:8006, tokenFile: token, tls: { check: system } } }
allow: { hosts: [10.4.0.0/24], vmids: [400-449], nodes: [pve1, pve2], storages: [local, local-zfs], bridges: [vmbr0], steps: all, impact: ${impact} }
`,
    { mode: 0o600 },
  )
  return readRunnerConfig(file)
}

const spec = homeSpec()
const living = applied(planOf(spec), noFacts('home'))
const tainted = homeSpec({
  machines: spec.machines.map((machine) =>
    machine.name === 'w-1' ? { ...machine, taints: [{ key: 'gpu', value: 'yes', effect: 'NoExecute' }] } : machine,
  ),
})

test('evaluates the policy on fresh facts if the plan assumed a new cluster', () => {
  const plan = planOf(tainted)
  const job = { plan, spec: tainted, blueprint: blueprint(tainted), facts: noFacts('home') }
  expect(policyProblems(plan, noFacts('home'), 'jane/homelab', config('live'))).toEqual([])
  expect(revalidatePlan(job, noFacts('home'), config('live'))).toMatchObject({ plan })
  expect(revalidatePlan(job, living, config('live'))).toMatchObject({
    refusal: { code: 'runner.denied', what: expect.stringContaining('label-node/w-1: its impact is drain') },
  })
  expect(revalidatePlan(job, living, config('drain'))).toMatchObject({ plan })
})

test('rejects a plan made while the API was unreachable if nodes turn out to need changes', () => {
  const { kubernetes: _, gitops: __, ...rest } = living
  const silent = { ...rest, apiSilent: true as const }
  const job = (wanted: BuiltSpec) => ({
    plan: planOf(wanted, silent),
    spec: wanted,
    blueprint: blueprint(wanted),
    facts: silent,
  })
  const nfs = homeSpec({ kubernetes: { ...spec.kubernetes, packages: ['nfs-common'] } as typeof spec.kubernetes })
  expect(planOf(nfs, living).steps.map(({ id }) => id)).toContain('prepare-host/cp-1')
  expect(revalidatePlan(job(nfs), living, config('drain'))).toMatchObject({
    refusal: { code: 'runner.planned-silent' },
  })
  // While the API is unreachable, the other steps run and a note says that more may be needed.
  expect(revalidatePlan(job(nfs), silent, config('drain'))).toMatchObject({
    plan: job(nfs).plan,
    notes: [expect.stringContaining('keep their settings'), expect.stringContaining('nfs-common')],
  })
  expect(revalidatePlan(job(spec), living, config('drain'))).toMatchObject({ plan: job(spec).plan })
})

test('resumes an interrupted run while the API that it saw is still unreachable', () => {
  const { kubernetes, gitops: _, ...rest } = living
  const down = { ...rest, apiSilent: true as const, lastSeen: { at: living.takenAt, kubernetes: kubernetes! } }
  const cp = down.machines['cp-1']!
  const stopped = { ...down, machines: { ...down.machines, 'cp-1': { vm: { ...cp.vm!, running: false } } } }
  for (const facts of [noFacts('home'), stopped]) {
    const job = { plan: planOf(spec, facts), spec, blueprint: blueprint(spec), facts }
    expect(revalidatePlan(job, down, config('drain'))).toMatchObject({ plan: job.plan })
  }
})

test('evaluates the policy on more than the repairs for a full plan while the API is unreachable', () => {
  const job = { plan: planOf(spec), spec, blueprint: blueprint(spec), facts: noFacts('home') }
  const { kubernetes, gitops: _, ...rest } = living
  const lastSeen = { at: living.takenAt, kubernetes: kubernetes! }
  const withoutVm = { ...rest, machines: { ...living.machines, 'w-1': {} }, apiSilent: true as const, lastSeen }
  const allowing = config('drain')
  const denying = { ...allowing, allow: { ...allowing.allow, vmids: ['900-949'] } }
  expect(revalidatePlan(job, withoutVm, allowing)).toHaveProperty('plan')
  expect(revalidatePlan(job, withoutVm, denying)).toMatchObject({ refusal: { code: 'runner.denied' } })
})

test('has the app plan again if the API is unreachable while a control plane is being replaced', () => {
  const next = homeSpec({
    machines: [vm('cp-2', { role: 'control-plane', vmid: 402, address: '10.4.0.12' }), ...spec.machines.slice(1)],
    endpoint: { ...spec.endpoint, host: '10.4.0.10', keptBy: 'external' },
  })
  const old = living.machines['cp-1']!
  const login = { hostKey: 'ssh-ed25519 AAAA', login: { address: '10.4.0.11', port: 22, user: 'slipway' } }
  const facts = { ...living, machines: { ...living.machines, 'cp-1': { ...old, host: { ...old.host!, ...login } } } }
  const job = { plan: planOf(next, facts), spec: next, blueprint: blueprint(next), facts }
  const { kubernetes: _, gitops: __, ...rest } = facts
  expect(revalidatePlan(job, { ...rest, apiSilent: true }, config('data-loss'))).toMatchObject({
    refusal: { code: 'runner.planned-silent' },
  })
})

test('has the app plan again if a node is back with changes that the plan left out', () => {
  const w1 = living.machines['w-1']!
  const withHost = (host: NonNullable<typeof w1.host>) => ({
    ...living,
    machines: { ...living.machines, 'w-1': { ...w1, host } },
  })
  const facts = withHost({ reachable: false, kubeadm: 'none' })
  const job = { plan: planOf(spec, facts), spec, blueprint: blueprint(spec), facts }
  expect(revalidatePlan(job, living, config('reboot'))).toHaveProperty('plan')
  const outdated = withHost({ ...w1.host!, recipeDigest: '0'.repeat(64) })
  expect(revalidatePlan(job, outdated, config('reboot'))).toMatchObject({ refusal: { code: 'runner.planned-silent' } })
})

test('does not drain a node for a resize once Proxmox has lost quorum, although a renewal can be planned', () => {
  const resized = homeSpec({ machines: spec.machines.map((one) => ({ ...one, cores: 9 })) })
  const cp = living.machines['cp-1']!
  const machines = { ...living.machines, 'cp-1': { ...cp, host: { ...cp.host!, certificatesUntil: '1970-01-09' } } }
  const facts = { ...living, machines }
  const job = { plan: planOf(resized, facts), spec: resized, blueprint: blueprint(resized), facts }
  const now = { ...facts, offers: { lab: { nodes: {}, quorum: 'lost' as const } } }
  expect(revalidatePlan(job, now, config('reboot'))).toMatchObject({ refusal: { code: 'runner.planned-silent' } })
})
