import { describe, expect, test } from 'vitest'
import {
  etcdState,
  removeMember,
  removalBlockers,
  quorumBlockers,
  type EtcdMember,
} from '../../../../../runner/distributions/kubeadm/etcd-quorum.ts'
import type { RemoteResult } from '../../../../../runner/clients/remote.ts'
import { Problem } from '../../../../../src/core/base/problem.ts'
import { homeSpec, vm } from '../../../core/plan-spec.ts'
import type { Lan } from '../../../../../runner/lan/lan.ts'

const member = (name: string, change: Partial<EtcdMember> = {}): EtcdMember => ({
  id: 'a27f6b1a6ac0c31d',
  name,
  learner: false,
  healthy: true,
  leader: '11708184057801053081',
  term: '2',
  ...change,
})

describe('quorumBlockers', () => {
  const calm = { members: [member('cp-1'), member('cp-2'), member('cp-3')], alarms: [] }

  test('finds none if all other members are healthy', () => {
    expect(quorumBlockers(calm, 'cp-1')).toEqual([])
    expect(quorumBlockers(calm)).toEqual([])
    const { leader: _, term: __, ...silent } = member('cp-1', { healthy: false })
    expect(quorumBlockers({ ...calm, members: [silent, ...calm.members.slice(1)] }, 'cp-1')).toEqual([])
  })

  test.each([
    ['an unhealthy member', [member('cp-1'), member('cp-2', { healthy: false })], [], 'member cp-2 is not healthy'],
    [
      'a member that was added but never started',
      [member('cp-1'), member('', { healthy: false })],
      [],
      'member a27f6b1a6ac0c31d is not healthy',
    ],
    ['a learner', [member('cp-1'), member('cp-2', { learner: true })], [], 'member cp-2 is still a learner'],
    [
      'two leaders',
      [member('cp-2'), member('cp-3', { leader: '7', term: '3' })],
      [],
      'members follow different leaders (11708184057801053081 in term 2; 7 in term 3)',
    ],
    ['no leader', [member('cp-1'), member('cp-2', { leader: '0' })], [], 'cp-2 has no leader'],
    ['an alarm', [member('cp-1')], ['NOSPACE'], 'alarm NOSPACE'],
  ] as const)('%s', (_, members, alarms, words) => {
    expect(quorumBlockers({ members, alarms }, 'cp-1')).toEqual([words])
  })
})

test('allows removing one of two dead members if the healthy ones are a majority', () => {
  const dead = (name: string): EtcdMember => ({ id: name, name, learner: false, healthy: false })
  const five = { members: [member('cp-1'), member('cp-2'), member('cp-3'), dead('cp-4'), dead('cp-5')], alarms: [] }
  expect(removalBlockers(five, 'cp-4')).toEqual([])
  expect(removalBlockers({ ...five, alarms: ['NOSPACE'] }, 'cp-4')).toEqual(['alarm NOSPACE'])
  // A running member is still needed, and so is each of the last two.
  expect(removalBlockers(five, 'cp-1')).toEqual(['member cp-4 is not healthy', 'member cp-5 is not healthy'])
  const three = { members: [member('cp-1'), dead('cp-2'), dead('cp-3')], alarms: [] }
  expect(removalBlockers(three, 'cp-3')).toEqual(['member cp-2 is not healthy'])
})

describe("reading etcdctl's output", () => {
  const spec = homeSpec({
    machines: [1, 2].map((n) => vm(`cp-${n}`, { role: 'control-plane', vmid: 400 + n, address: `10.4.0.1${n}` })),
  })
  const context = { progress: () => undefined, signal: new AbortController().signal, deadline: 0 }
  /** A LAN on which each host returns a fixed result. */
  const answering = (answers: Readonly<Record<string, RemoteResult | Problem>>): Lan =>
    ({
      spec,
      remote: {
        run: async ({ machine }: { readonly machine: string }) => {
          const answer = answers[machine]!
          if (answer instanceof Problem) throw answer
          return answer
        },
      },
    }) as unknown as Lan
  const said = (stdout: string): RemoteResult => ({ exit: 0, stdout, stderr: '' })
  // Recorded from etcd 3.6.8, including etcdctl's output for an unreachable endpoint.
  const ANSWER = `members={"header":{"cluster_id":5023442599383484787,"member_id":11708184057801053081,"raft_term":2},"members":[{"ID":11708184057801053081,"name":"cp-1","peerURLs":["https://10.4.0.11:2380"],"clientURLs":["https://10.4.0.11:2379"]},{"ID":255,"name":"cp-2","peerURLs":["https://10.4.0.12:2380"],"clientURLs":["https://10.4.0.12:2379"],"isLearner":true}]}
health=[{"endpoint":"https://10.4.0.11:2379","health":true,"took":"6.004596ms"},{"endpoint":"https://10.4.0.12:2379","health":false,"took":"5.001s","error":"context deadline exceeded"}]
status=[{"Endpoint":"https://10.4.0.11:2379","Status":{"header":{"cluster_id":5023442599383484787,"member_id":11708184057801053081,"revision":2110,"raft_term":2},"version":"3.6.8","dbSize":3051520,"leader":11708184057801053081,"raftIndex":2461,"raftTerm":2,"raftAppliedIndex":2461}}]
alarms=memberID:11708184057801053081 alarm:NOSPACE 
`

  test('preserves 64-bit member IDs', async () => {
    const state = await etcdState(answering({ 'cp-1': said(ANSWER) }), context)
    expect(state).toEqual({
      members: [
        {
          id: 'a27bd35e321f9399',
          name: 'cp-1',
          learner: false,
          healthy: true,
          leader: '11708184057801053081',
          term: '2',
        },
        { id: 'ff', name: 'cp-2', learner: true, healthy: false },
      ],
      alarms: ['NOSPACE'],
    })
    expect(BigInt(`0x${state.members[0]!.id}`)).toBe(11708184057801053081n)
  })

  test('does not take output that ends early for a cluster without alarms', async () => {
    const cut = said(ANSWER.slice(0, ANSWER.indexOf('alarms=')))
    expect((await etcdState(answering({ 'cp-1': cut, 'cp-2': said(ANSWER) }), context)).alarms).toEqual(['NOSPACE'])
  })

  test('skips an unreachable control plane, and queries the affected one last', async () => {
    const away = new Problem({ code: 'ssh.unreachable', what: 'no route', retry: 'now' })
    expect((await etcdState(answering({ 'cp-1': away, 'cp-2': said(ANSWER) }), context)).members).toHaveLength(2)
    const nobody = { exit: 94, stdout: '', stderr: 'etcd is not running on this host\n' }
    await expect(etcdState(answering({ 'cp-1': said(ANSWER), 'cp-2': nobody }), context, 'cp-1')).resolves.toBeDefined()
    await expect(etcdState(answering({ 'cp-1': away, 'cp-2': nobody }), context)).rejects.toMatchObject({
      code: 'etcd.silent',
      what: 'no control plane reported the state of etcd: cp-1 (no route), cp-2 (etcd is not running on this host)',
    })
  })

  test('suggests a kubectl command if a member cannot be removed', async () => {
    const refusing = answering({ 'cp-2': { exit: 1, stdout: '', stderr: 'Error: etcdserver: unhealthy cluster\n' } })
    await expect(removeMember(refusing, context, member('cp-1'))).rejects.toMatchObject({
      code: 'etcd.member-remove',
      remedy: expect.stringMatching(/`kubectl -n kube-system exec etcd-cp-2 -- etcdctl .*\.key member list`/),
    })
  })
})
