import { describe, expect, test } from 'vitest'
import { actions } from '../../../runner/workflows/actions.ts'
import type { Action, Actions } from '../../../runner/executor/action.ts'
import type { Lan } from '../../../runner/lan/lan.ts'
import type { StepKind } from '../../../src/core/model/step.ts'
import { firstOfEachKind } from '../../support/breadth.ts'
import { ALL } from '../../support/wide-run.ts'
import { Crash, type CrashPoint, traceCrashPoints } from './crash-points.ts'
import { cleanRun, sweepEnvironment, COMPLETE_CLUSTER } from './sweep-environment.ts'

async function placesOfMaking() {
  await using site = await sweepEnvironment()
  return await cleanRun(site)
}

const places = await placesOfMaking()

/** The sample crashes once in each kind of step, when the step has had its effect but the journal does not know it. */
const crashes = ALL
  ? places.journal
  : firstOfEachKind(
      places.journal.filter(([entry]) => entry.startsWith('done of ')).toSorted(([a], [b]) => a.localeCompare(b, 'en')),
      ([entry]) => entry.replace(/\/.*/, ''),
    )

/** `PUT /nodes/pve1/qemu/401/config` and the same request for VM 402 are of one kind. */
const proxmoxRoute = ([request]: CrashPoint): string => request.replace(/\/\d+/, '')
/** Requests that differ only in the namespace and the object's name are of one kind. */
const kubeResource = ([request]: CrashPoint): string => request.replace(/namespaces\/[^/]+\/|\/[^/]+$/g, '')

/** One build loses a response of every kind on one connection. An exhaustive sweep also loses each response alone. */
const losses: readonly (readonly [string, readonly CrashPoint[]])[] = [
  ['each script', firstOfEachKind(places.ssh, ([script]) => script)],
  ['each kind of Proxmox request', firstOfEachKind(places.proxmox, proxmoxRoute)],
  ['each kind of Kubernetes request', firstOfEachKind(places.kube, kubeResource)],
  ...(ALL ? [...places.ssh, ...places.proxmox, ...places.kube] : []).map(
    (place) => [`${place[0]}, call ${place[1]}`, [place]] as const,
  ),
]

test('a clean run passes crash points of every kind', () => {
  for (const points of [places.journal, places.ssh, places.proxmox, places.kube]) expect(points).not.toEqual([])
})

describe('a runner that crashes between steps', () => {
  test.each(crashes)('resumes after a crash before the journal records %s', async (...place) => {
    await using site = await sweepEnvironment()
    await expect(site.run({ onEntry: traceCrashPoints(place).onEntry })).rejects.toThrow(Crash)
    await site.finish()
    expect(await site.state()).toEqual(COMPLETE_CLUSTER)
  })
})

describe('a run recovers from a lost SSH, Proxmox or Kubernetes API response', () => {
  test.each(losses)('to %s', async (_, lost) => {
    await using site = await sweepEnvironment()
    const { scripts, writes, missed } = traceCrashPoints(...lost)
    site.setFaults({
      hosts: { connectionResetAfter: scripts },
      proxmox: { timeoutAfterEffect: writes },
      kube: { timeoutAfterEffect: writes },
    })
    await site.finish()
    expect(missed()).toBe(false)
    expect(await site.state()).toEqual(COMPLETE_CLUSTER)
  })
})

test('every step is idempotent', async () => {
  await using site = await sweepEnvironment()
  const outcome = await site.run({ actions: twice(actions) })
  expect(outcome).toEqual({ outcome: 'succeeded' })
  expect(await site.state()).toEqual(COMPLETE_CLUSTER)
  expect(await site.run()).toEqual({ outcome: 'succeeded' })
  expect(await site.state()).toEqual(COMPLETE_CLUSTER)
})

/** Wraps actions so that each applies twice, as after a lost response. */
function twice(table: Actions<Lan>): Actions<Lan> {
  const doubled = Object.entries(table).map(([kind, action]) => {
    const once = action as unknown as Action<StepKind, Lan>
    const again: Action<StepKind, Lan> = {
      timeoutMs: once.timeoutMs,
      check: (...input) => once.check(...input),
      async apply(...input) {
        await once.apply(...input)
        await once.apply(...input)
      },
    }
    return [kind, again] as const
  })
  // The compiler cannot see that the kinds are the same ones.
  return Object.fromEntries(doubled) as unknown as Actions<Lan>
}
