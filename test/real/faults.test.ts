import { describe, expect, test } from 'vitest'
import { missingForLab, missingForArtifacts } from '../../lab/requirements.ts'
import { seeded } from '../../sim/random.ts'
import { faultName, watchFor, type Fault } from './faults.ts'
import { FILE, REPOSITORY, storySite, type StorySite } from './story-site.ts'
import { allTraffic, traffic } from './traffic.ts'

const missing = missingForLab() ?? missingForArtifacts()
const ALL = process.env['SLIPWAY_SWEEP'] === 'all'
const SEED = Number(process.env['SLIPWAY_SEED'] ?? 20)
/** Faults that one cluster has while it is made; more of them at different steps cost little. */
const AT_ONCE = 5
/** Times that a person says `/slipway apply` before it counts as stuck. */
const MOST_RUNS = 8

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

/** Every step boundary for the runner, and the middle of apt, init and join for what runner, machine and site can do. */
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

/** Groups of faults, one cluster each: all points in a seeded order, or the first group alone. */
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

describe.skipIf(missing !== undefined)(
  `faults while real machines become a cluster, seed ${SEED}${missing === undefined ? '' : ` (${missing})`}`,
  () => {
    // Each on a site of its own, some at a time: they wait more than they compute.
    test.concurrent.each(GROUPS.map((faults, n) => ({ faults, group: n + 1, name: faults.map(faultName).join('; ') })))(
      'group $group, $name: it ends Ready, with nothing doubled',
      async ({ faults }) => {
        await using site = await storySite({ kubernetes: ['1.36.3'] })
        const spec = site.spec(1)
        const pull = await site.openPull({ [FILE]: spec })
        await site.plan(pull)
        const watch = watchFor(site, faults)
        await site.forge.merge(REPOSITORY, pull.number, 'ada')
        const told: string[] = []
        let run = await watch.meanwhile(site.run(pull, ended))
        for (let runs = 1; !run.includes('### `home`: done'); runs++) {
          // A run that does not finish has to name the matter and the way on.
          expect(run).toMatch(/### `home`: failed/)
          expect(run).toContain('**Next:**')
          told.push(
            run
              .split('\n')
              .filter((line) => line.trim() !== '')
              .slice(0, 3)
              .join(' · '),
            ...(await journalOf(site, run)),
          )
          if (runs === MOST_RUNS) throw new Error(`it does not come to an end:\n${told.join('\n')}`)
          const before = run
          await site.forge.comment(REPOSITORY, pull.number, 'ada', '/slipway apply')
          run = await watch.meanwhile(site.run(pull, (body) => body !== before && ended(body)))
        }
        const happened = await watch.end()
        console.log(
          `Happened:\n${happened.map((fault) => `  ${faultName(fault)}`).join('\n')}\nSaid on the way:\n${told.map((line) => `  ${line}`).join('\n')}`,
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
  },
)

/** What the machine that a stopped run names has to say itself: by the next run it may be gone. */
async function journalOf(site: StorySite, run: string): Promise<readonly string[]> {
  const machine = /✖ \*\*`((?:cp|w)-\d)`/.exec(run)?.[1]
  if (machine === undefined) return []
  const lines = 'journalctl --boot --no-pager --output short-precise --unit containerd --unit kubelet --lines 30'
  // One that is off says so, and the next run is what counts.
  const said = await site.machine(machine).run(lines).catch(String)
  return said.split('\n')
}

function ended(body: string): boolean {
  return /### `home`: (done|failed|refused|cancelled)/.test(body)
}
