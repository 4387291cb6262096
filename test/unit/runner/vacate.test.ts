import { expect, test } from 'vitest'
import type { ActionContext } from '../../../runner/executor/action.ts'
import type { Session } from '../../../runner/workflows/maintenance/session.ts'
import { placementDoubt, type Surveyed } from '../../../runner/workflows/maintenance/survey.ts'
import { assertQuorumRemains, drainNodes } from '../../../runner/workflows/maintenance/vacate.ts'

const vm = (name: string, node: string, isRunning = true): Surveyed =>
  ({ name, role: 'control-plane', node, state: { kind: 'vm', power: { node, isRunning } } }) as Surveyed
const unread = (name: string, node?: string): Surveyed =>
  ({ name, role: 'control-plane', node, state: { kind: 'unknown' } }) as Surveyed

function empty(node: string, all: readonly Surveyed[], members: readonly string[]): Promise<void> {
  const etcd = { members: async () => members, faultsWithout: async () => [] }
  const session = { lan: { spec: { name: 'home' }, distribution: { etcd } } } as unknown as Session
  const leaving = all.filter((one) => one.node === node)
  return assertQuorumRemains(session, leaving, all, {} as ActionContext)
}

test("quorum goes by etcd's members", async () => {
  const all = [vm('cp-1', 'pve1'), vm('cp-2', 'pve2'), vm('cp-3', 'pve3'), vm('cp-4', 'pve3')]
  const four = all.map(({ name }) => name)
  await expect(empty('pve3', all, four)).rejects.toMatchObject({ what: expect.stringContaining('2 of 4') })
  await expect(empty('pve1', all, four)).resolves.toBeUndefined()
  await expect(empty('pve3', all, four.slice(0, 3))).resolves.toBeUndefined()
})

test('a member that is off does not count towards the majority', async () => {
  const all = [vm('cp-1', 'pve1'), vm('cp-2', 'pve2'), vm('cp-3', 'pve3', false)]
  await expect(empty('pve1', all, ['cp-1', 'cp-2', 'cp-3'])).rejects.toMatchObject({ code: 'maintenance.quorum' })
})

test('a member that was not found could be on any Proxmox node', async () => {
  const members = ['cp-1', 'cp-2', 'cp-3']
  const found = [vm('cp-1', 'pve1'), vm('cp-2', 'pve2')]
  await expect(empty('pve1', found, members)).rejects.toMatchObject({ code: 'maintenance.quorum' })
  await expect(empty('pve4', [...found, unread('cp-3')], members)).rejects.toMatchObject({ code: 'maintenance.quorum' })
})

test('a Proxmox node that is offline casts no doubt on the others', () => {
  const found = { machines: [vm('cp-1', 'pve1'), unread('cp-2', 'pve2')], gaps: [{ what: 'VM 409', node: 'pve2' }] }
  const isInDoubt = (node?: string) => placementDoubt(found, node) !== undefined
  expect([isInDoubt('pve1'), isInDoubt('pve2'), isInDoubt()]).toEqual([false, true, true])
  expect(placementDoubt({ machines: [unread('cp-2')], gaps: [] }, 'pve1')?.what).toContain('cp-2')
})

test('the last schedulable node stays if an earlier call has cordoned another', async () => {
  const node = (name: string, unschedulable: boolean) => ({
    metadata: { name },
    spec: { unschedulable },
    status: { conditions: [{ type: 'Ready', status: 'True' }] },
  })
  const kube = { list: async () => [node('w-1', true), node('w-2', false), node('w-3', false)] }
  const session = { lan: { spec: { name: 'home' }, kube: async () => kube } } as unknown as Session
  const context = { progress: () => undefined } as unknown as ActionContext
  const drain = (earlier: readonly string[]) =>
    drainNodes(session, ['w-2'], ['w-3'], { earlier, record: () => expect.unreachable() }, context)
  await expect(drain(['w-1'])).rejects.toMatchObject({ code: 'maintenance.not-drained' })
  await expect(drain([])).resolves.toBeUndefined()
})
