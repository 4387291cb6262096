import { expect, test } from 'vitest'
import { blueprint } from '../../../../src/blueprint/blueprint.ts'
import type { RunnerPolicy } from '../../../../src/core/model/runner-policy.ts'
import { createPlanContext } from '../../../../src/core/planner/create-context.ts'
import { type ClaimMove, planClaimMove } from '../../../../src/core/planner/moves/claim-move.ts'
import { planDenials } from '../../../../src/core/policy/runner-denials.ts'
import { headline } from '../../../../src/core/report/plan-summary.ts'
import { homeSpec } from '../plan-spec.ts'
import { pod, running, volume } from './cluster.ts'

const home = homeSpec()
const DRAINED = { 'w-1': { drained: true, unschedulable: true } } as const

/** The claims `data` and `wal` belong to one pod. */
async function stepsOf(request: Partial<ClaimMove>, [data = 'w-1', wal = 'w-1']: string[] = [], nodes = {}) {
  const objects = [volume('data', data), volume('wal', wal), volume('other', 'w-1'), pod('db', ['data', 'wal'])]
  const context = createPlanContext(home, blueprint(home), await running(home, { objects, nodes }))
  const { steps } = planClaimMove(context, { claim: 'apps/data', to: undefined, interrupted: undefined, ...request })
  return steps.map(({ id, step }) => (step.kind === 'move-volume' ? `${step.claim} to ${step.to.node}` : id))
}

test("moves all volumes of the claim's pods, and then uncordons their node", async () => {
  expect(await stepsOf({})).toEqual(['apps/data to w-2', 'apps/wal to w-2', 'uncordon-node/w-1'])
  expect(await stepsOf({ to: 'w-1' })).toEqual([])
})

test('a second run completes an interrupted move, and moves nothing back', async () => {
  const again = { interrupted: 'w-1' }
  expect(await stepsOf(again, ['w-2', 'w-1'], DRAINED)).toEqual(['apps/wal to w-2', 'uncordon-node/w-1'])
  expect(await stepsOf(again, ['w-2', 'w-2'], DRAINED)).toEqual(['uncordon-node/w-1'])
  expect(await stepsOf({ to: 'w-2' }, ['w-2', 'w-1'])).toEqual(['apps/wal to w-2', 'uncordon-node/w-1'])
})

test.each([
  ['an unknown claim', { claim: 'data' }, {}, 'volume.not-found'],
  ['an unknown node', { to: 'w-9' }, {}, 'cli.option'],
  ['a node that the pod cannot run on', { to: 'cp-1' }, {}, 'plan.volume-no-destination'],
  ['a node that another change has drained', {}, DRAINED, 'volume.moving'],
  ['a node that is down', {}, { 'w-1': { ready: false } }, 'plan.volumes-unreachable'],
  ['another move than the interrupted one', { interrupted: 'w-2', to: 'cp-1' }, {}, 'volume.moving'],
])('rejects %s', async (_, request, nodes, code) => {
  await expect(stepsOf(request, [], nodes)).rejects.toMatchObject({ code })
})

test('`allow.hosts` must cover both ends of a move', async () => {
  const facts = await running(home, { objects: [volume('data', 'w-1')] })
  const request = { claim: 'apps/data', to: 'w-2', interrupted: undefined }
  const plan = planClaimMove(createPlanContext(home, blueprint(home), facts), request)
  const allow = { steps: 'all', impact: 'drain', hosts: [], destroys: 0 }
  const policy = { clusters: ['*'], connections: {}, allow } as unknown as RunnerPolicy
  const workers = home.machines.filter(({ role }) => role === 'worker')
  expect(planDenials(plan, facts, undefined, policy)).toMatchObject(
    workers.map(({ address }) => ({ setting: 'allow.hosts', value: address })),
  )
})

test('reports neither a drain nor the nodes that were not asked for', async () => {
  const context = createPlanContext(home, blueprint(home), await running(home, { objects: [volume('data', 'w-1')] }))
  const moveTo = (to: string) => planClaimMove(context, { claim: 'apps/data', to, interrupted: undefined })
  expect(headline(moveTo('w-2'))).toBe('1 volume moves, nothing is destroyed')
  expect(() => moveTo('cp-1')).toThrow(/from w-1: cp-1 has the taint [^,]+$/)
})
