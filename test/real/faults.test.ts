import { describe, expect, test } from 'vitest'
import { missingForLab, missingForArtifacts } from '../../lab/requirements.ts'
import { seeded } from '../../sim/random.ts'
import { faultName, watchFor, type Fault } from './faults.ts'
import { FILE, REPOSITORY, realEnvironment, type RealEnvironment } from './environment.ts'
import { allTraffic, traffic } from './traffic.ts'
import { skipWithout } from './prerequisites.ts'
import { ALL } from '../support/wide-run.ts'

const missing = missingForLab() ?? missingForArtifacts()
const SEED = Number(process.env['SLIPWAY_SEED'] ?? 20)
/** The number of faults per cluster. More faults at different steps cost little. */
const AT_ONCE = 5
/** How many `/slipway apply` retries are allowed before a run counts as stuck. */
const MAX_RUNS = 8

const STEPS = [
  'create-vm/cp-1',
  'start-vm/w-1',
  'await-host/cp-1',
  'prepare-host/cp-1',
  'prepare-host/w-1',
  'init-control-plane/cp-1',
  'join-node/w-1',
  'apply-component/flannel',
  'register-deploy-key/home',
  'install-engine/flux',
  'point-engine/flux',
  'await-cluster/home',
] as const
const ON_MACHINES = [
  'await-host/w-1',
  'prepare-host/cp-1',
  'prepare-host/w-1',
  'init-control-plane/cp-1',
  'join-node/w-1',
]

/** Runner faults at every step boundary, plus runner, machine and network faults during apt, init and join. */
const POINTS: readonly Fault[] = [
  ...STEPS.flatMap((step) =>
    (['intent', 'done'] as const).map((when): Fault => ({ what: 'runner', step, when, afterMs: 0 })),
  ),
  ...ON_MACHINES.flatMap((step) =>
    [0, 2_500, 9_000].flatMap((afterMs): readonly Fault[] => [
      { what: 'power', step, when: 'intent', afterMs },
      ...(afterMs === 0 ? [] : [{ what: 'runner', step, when: 'intent', afterMs } as const]),
    ]),
  ),
  ...ON_MACHINES.slice(1).map((step): Fault => ({ what: 'sshd', step, when: 'intent', afterMs: 1_500 })),
  ...['prepare-host/cp-1', 'prepare-host/w-1'].flatMap((step): readonly Fault[] => [
    { what: 'disk', step, when: 'intent', afterMs: 0 },
    { what: 'mirror', step, when: 'intent', afterMs: 0 },
    { what: 'mirror', step, when: 'intent', afterMs: 6_000 },
  ]),
  { what: 'registry', step: 'init-control-plane/cp-1', when: 'intent', afterMs: 0 },
  { what: 'registry', step: 'join-node/w-1', when: 'intent', afterMs: 0 },
  { what: 'registry', step: 'install-engine/flux', when: 'intent', afterMs: 0 },
]

/** Groups of faults, one cluster each: all points in a seeded order, or only the first group. */
const GROUPS: readonly (readonly Fault[])[] = (() => {
  const random = seeded(SEED)
  const order = POINTS.map((fault) => ({ fault, at: random() }))
    .sort((a, b) => a.at - b.at)
    .map(({ fault }) => fault)
  const groups = Array.from({ length: Math.ceil(order.length / AT_ONCE) }, (_, n) =>
    order.slice(n * AT_ONCE, (n + 1) * AT_ONCE),
  )
  return ALL ? groups : groups.slice(0, 1)
})()

describe(`faults while creating a cluster on real machines, seed ${SEED}`, skipWithout(missing), () => {
  // Each group has its own environment. Several run at once, because they mostly wait.
  test.concurrent.each(GROUPS.map((faults, n) => ({ faults, group: n + 1, name: faults.map(faultName).join('; ') })))(
    'group $group, $name: the cluster becomes Ready and no step is repeated',
    async ({ faults }) => {
      await using site = await realEnvironment({ kubernetes: ['1.36.3'] })
      const spec = site.spec(1)
      const pull = await site.openPullRequest({ [FILE]: spec })
      await site.plan(pull)
      const watch = watchFor(site, faults)
      await site.forge.merge(REPOSITORY, pull.number, 'ada')
      const history: string[] = []
      let run = await watch.meanwhile(site.run(pull, ended))
      for (let runs = 1; !run.includes('### `home`: done'); runs++) {
        // A failed run must state the cause and the next action.
        expect(run).toMatch(/### `home`: failed/)
        expect(run).toContain('**Next:**')
        history.push(
          run
            .split('\n')
            .filter((line) => line.trim() !== '')
            .slice(0, 3)
            .join(' · '),
          ...(await journalOf(site, run)),
        )
        if (runs === MAX_RUNS) throw new Error(`the run never completes:\n${history.join('\n')}`)
        const before = run
        await site.forge.comment(REPOSITORY, pull.number, 'ada', '/slipway apply')
        run = await watch.meanwhile(site.run(pull, (body) => body !== before && ended(body)))
      }
      const happened = await watch.end()
      console.log(
        `Injected faults:\n${happened.map((fault) => `  ${faultName(fault)}`).join('\n')}\nRun comments:\n${history.map((line) => `  ${line}`).join('\n')}`,
      )
      expect(happened.map(faultName).sort()).toEqual(faults.map(faultName).sort())
      expect(await site.kubectl(spec, 'get', 'nodes', '-o', 'name')).toBe('node/cp-1\nnode/w-1')
      expect(await traffic((script) => site.on(spec, 'cp-1', script))).toEqual(allTraffic('cp-1', 'w-1'))
      expect(
        site.proxmox.control
          .vms()
          .map(({ vmid }) => vmid)
          .toSorted((a, b) => a - b),
      ).toEqual([401, 402])
      expect((await site.forge.deployKeys(REPOSITORY)).map(({ title }) => title).sort()).toEqual(
        [...new Set((await site.forge.deployKeys(REPOSITORY)).map(({ title }) => title))].sort(),
      )
      expect(await site.stepsLeft(spec)).toEqual([])
    },
  )
})

/** Reads the journal of the machine that a failed run names, before the next run can remove it. */
async function journalOf(site: RealEnvironment, run: string): Promise<readonly string[]> {
  const machine = /✖ \*\*`((?:cp|w)-\d)`/.exec(run)?.[1]
  if (machine === undefined) return []
  const lines = 'journalctl --boot --no-pager --output short-precise --unit containerd --unit kubelet --lines 30'
  // A machine that is off has no journal to read. The next run decides the test.
  const said = await site.machine(machine).run(lines).catch(String)
  return said.split('\n')
}

function ended(body: string): boolean {
  return /### `home`: (done|failed|refused|cancelled)/.test(body)
}
