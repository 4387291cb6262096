import { describe, expect, test } from 'vitest'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { bundle, bundleChanges } from '../../../src/core/model/bundle.ts'
import { noFacts, type Facts } from '../../../src/core/model/facts.ts'
import { planTitle, reportPlan, type ClusterPlanReport, type PlanReport } from '../../../src/core/report/plan.ts'
import { reportProblems } from '../../../src/core/report/problem.ts'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import { applied, homeSpec, k3sOf, planOf, vm } from './plan-spec.ts'

const NOW = Date.parse('2026-11-21T12:00:40.000Z')
const SEEN = { takenAt: '2026-11-21T12:00:00.000Z', runner: 'closet' }

function section(spec: BuiltSpec, facts: Facts, before?: BuiltSpec): ClusterPlanReport {
  const wanted = blueprint(spec).bundle
  return {
    cluster: spec.name,
    plan: planOf(spec, facts),
    problems: [],
    ...(facts.runner === '' ? {} : { facts: SEEN }),
    bundle: {
      engine: spec.gitops.engine,
      changes: bundleChanges(before === undefined ? bundle({}) : blueprint(before).bundle, wanted),
      files: wanted,
    },
    next: { kind: 'merge' },
  }
}

function report(clusters: readonly ClusterPlanReport[], change: Partial<PlanReport> = {}): string {
  return reportPlan({
    clusters,
    commit: '1f3e9ab0000000000000000000000000000000aa',
    now: NOW,
    docsUrl: 'https://slipway.example/docs/reference/words',
    limit: 60_000,
    ...change,
  })
}

const spec = homeSpec()
const running: Facts = { ...applied(planOf(spec), noFacts('home')), ...SEEN }
const grown = homeSpec({
  machines: [...spec.machines, vm('w-3', { node: 'pve2', vmid: 413, address: '10.4.0.23' })],
})

describe('the plan comment', () => {
  test('shows a new cluster', async () => {
    await expect(report([section(spec, noFacts('home'))])).toMatchFileSnapshot('../../golden/plan/new-cluster.md')
  })

  test('notes what was not compared, even when there are no steps', () => {
    const { 'w-1': silent, ...machines } = running.machines
    const unseen = { ...running, machines: { ...machines, 'w-1': { host: silent!.host! } } }
    const text = report([section(spec, unseen, spec)])
    expect(text).toContain('Everything that could be inspected matches the spec.')
    expect(text).toContain('⚠ Proxmox did not report the size of w-1. ')
  })

  test('shows a new K3s cluster and its upgrade', async () => {
    const planes = ['cp-1', 'cp-2', 'cp-3'].map((name, i) =>
      vm(name, { role: 'control-plane', vmid: 401 + i, address: `10.4.0.${11 + i}`, cores: 4, diskGiB: 40 }),
    )
    const k3s = (version: string): BuiltSpec =>
      homeSpec({
        kubernetes: k3sOf(version, { disable: ['traefik'] }),
        machines: [...planes, ...spec.machines.filter(({ role }) => role === 'worker')],
        endpoint: { host: '10.4.0.10', port: 6443, keptBy: 'kube-vip', certSANs: [] },
      })
    await expect(report([section(k3s('1.35.7'), noFacts('home'))])).toMatchFileSnapshot('../../golden/plan/new-k3s.md')
    const seen: Facts = { ...applied(planOf(k3s('1.35.7')), noFacts('home')), ...SEEN }
    await expect(report([section(k3s('1.36.4'), seen, k3s('1.35.7'))])).toMatchFileSnapshot(
      '../../golden/plan/upgrade-k3s.md',
    )
  })

  test('mentions an unmanaged node in a cluster that matches its spec', () => {
    const { plan, ...rest } = section(spec, running, spec)
    const text = report([{ ...rest, plan: { ...plan!, notes: ['Node `pi` stays as it is'] } }])
    expect(text).toContain('\n⚠ Node `pi` stays as it is.\n')
  })

  test('shows two joining workers, a label and a reboot', async () => {
    const next = homeSpec({
      machines: [
        ...spec.machines.map((m) =>
          m.kind === 'vm' && m.name === 'w-1'
            ? { ...m, memoryMiB: 16_384 }
            : m.name === 'w-2'
              ? { ...m, labels: { 'home/disk': 'ssd' } }
              : m,
        ),
        vm('w-3', { node: 'pve2', vmid: 413, address: '10.4.0.23' }),
        vm('w-4', { node: 'pve2', vmid: 414, address: '10.4.0.24' }),
      ],
    })
    await expect(report([section(next, running, spec)])).toMatchFileSnapshot('../../golden/plan/join-and-reboot.md')
  })

  test('lists the data loss first when a worker leaves', async () => {
    const full = { ...applied(planOf(grown), noFacts('home')), ...SEEN }
    const disks = [{ volume: 'local-zfs:vm-413-disk-0', sizeGiB: 100 }]
    const { 'w-3': _, ...machines } = full.machines
    const nodes = { ...full.kubernetes!.nodes }
    nodes['w-3'] = { ...nodes['w-3']!, volumes: [{ name: 'pvc-1', claim: 'postgresql/data-0', size: '20Gi' }] }
    const kubernetes = { ...full.kubernetes!, nodes, localPath: { volumes: [], pods: [], newestNodes: [] } }
    const facts = {
      ...full,
      kubernetes,
      machines,
      strays: [{ connection: 'lab', node: 'pve2', vmid: 413, name: 'w-3', disks }],
    }
    const text = report([
      {
        ...section(spec, facts, grown),
        next: { kind: 'merge-then-apply', why: 'the plan is destructive' },
      },
    ])
    await expect(text).toMatchFileSnapshot('../../golden/plan/leave.md')
    expect(text.indexOf('Destroys')).toBeLessThan(text.indexOf('Estimated time'))
  })

  test('shows a Kubernetes upgrade and explains its order', async () => {
    const older = homeSpec({ kubernetes: { ...spec.kubernetes, version: '1.35.4' } as typeof spec.kubernetes })
    const facts = { ...applied(planOf(older), noFacts('home')), ...SEEN }
    await expect(report([section(spec, facts, older)])).toMatchFileSnapshot('../../golden/plan/upgrade.md')
  })

  test('shows pending OS updates and their impact', async () => {
    const upgrades = { ...spec.upgrades, osPackages: 'security' as const }
    const wanted = homeSpec({ upgrades })
    const seen = applied(planOf(wanted), noFacts('home'))
    const { 'w-1': one, ...others } = seen.machines
    const updates = { which: 'security' as const, packages: ['libssl3', 'linux-image-cloud-amd64', 'openssl', 'sudo'] }
    const facts = { ...seen, machines: { ...others, 'w-1': { ...one, host: { ...one!.host!, updates } } }, ...SEEN }
    await expect(report([section(wanted, facts, wanted)])).toMatchFileSnapshot('../../golden/plan/updates.md')
  })

  test('shows what destroying a cluster loses and which command approves it', async () => {
    const end = homeSpec({ lifecycle: 'destroy' })
    const why = 'the plan is destructive'
    const text = report([{ ...section(end, running, spec), next: { kind: 'merge-then-apply', why } }])
    await expect(text).toMatchFileSnapshot('../../golden/plan/destroy.md')
    expect(text).toContain('`/slipway destroy home`')
  })

  test('says when there is nothing to change', async () => {
    await expect(report([section(spec, running, spec)])).toMatchFileSnapshot('../../golden/plan/nothing.md')
  })

  test('reveals nothing about the machines to a fork', async () => {
    const text = report([{ ...section(spec, noFacts('home')), next: { kind: 'fork' } }])
    expect(text).toContain('planned from its files alone')
    expect(text).not.toContain('runner `')
  })

  test('lists every problem with its location and remedy', async () => {
    const problems = [
      {
        code: 'spec.address-taken',
        what: 'worker "w-2" uses 10.4.0.21, already the address of "w-1"',
        file: 'clusters/home/cluster.yaml',
        line: 14,
        column: 22,
        remedy: 'Give each machine its own address; 10.4.0.24 is free.',
        retry: 'never' as const,
      },
      {
        code: 'plan.vm-not-ours',
        what: 'id 412 is taken on pve2 by "nas", which does not carry our mark',
        where: 'w-2',
        remedy: 'Give "w-2" an id that is free.',
        retry: 'later' as const,
      },
    ]
    const text = report([{ cluster: 'home', problems, next: { kind: 'merge' } }])
    await expect(text).toMatchFileSnapshot('../../golden/plan/problems.md')
  })

  test('limits the number and length of problems in a check summary', () => {
    const problem = {
      code: 'spec.x',
      what: 'a "b" @admin',
      where: 'w-1',
      remedy: 'Write `c`.',
      retry: 'never' as const,
    }
    expect(reportProblems({ problems: [problem], limit: 1000 })).toBe(
      '1 problem. Nothing was changed.\n\n- `w-1`: a "b" @\u2060admin (`spec.x`)<br>→ Write `c`.\n',
    )
    const many = Array.from({ length: 200 }, () => problem)
    expect(reportProblems({ problems: many, limit: 60_000 })).toContain('… and 150 more problems')
    const short = reportProblems({ problems: many, limit: 500 })
    expect(short.length).toBeLessThanOrEqual(500)
    expect(short).toMatch(/^200 problems.*Truncated to fit/s)
    expect(reportProblems({ problems: [], limit: 500 })).toBe('No problems.')
  })

  test('has a section per cluster, including one whose file is deleted', () => {
    const text = report([
      section(spec, running, spec),
      { cluster: 'old', problems: [], removed: true, next: { kind: 'merge' } },
    ])
    expect(text).toContain('### `home`: nothing to change')
    expect(text).toContain('### `old`: no longer managed, machines keep running')
  })

  test('has a title without markup for checks', () => {
    expect(planTitle(section(grown, running))).toBe('home: 1 machine joins, nothing is destroyed')
  })
})

describe('the comment size limit', () => {
  const big = homeSpec({
    machines: [
      ...spec.machines,
      ...Array.from({ length: 120 }, (_, at) =>
        vm(`n-${at}`, { vmid: 500 + at, address: `10.4.1.${at}`, cores: 1 + at }),
      ),
    ],
  })
  const section1 = section(big, noFacts('home'))

  test.each([40_000, 16_000, 8_000, 3_000, 600])(
    'of %i characters is respected, and the Markdown stays valid',
    (limit) => {
      const text = report([section1, { ...section1, cluster: 'other' }], { limit })
      expect(text.length).toBeLessThanOrEqual(limit)
      expect(text).toMatch(/^### `home`: a new cluster of 123 machines, nothing is destroyed/)
      expect(text.match(/<details>/g)?.length ?? 0).toBe(text.match(/<\/details>/g)?.length ?? 0)
      expect((text.match(/^`{3,}/gm)?.length ?? 0) % 2).toBe(0)
      expect(text).toMatch(/Omitted to fit|Truncated to fit/)
    },
  )
})
