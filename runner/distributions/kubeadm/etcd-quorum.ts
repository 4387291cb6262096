import * as z from 'zod'
import { tryJson } from '../../../src/core/base/json.ts'
import { ownerMark } from '../../../src/core/model/owner-mark.ts'
import { Problem } from '../../../src/core/base/problem.ts'
import type { Machine } from '../../../src/core/spec/cluster-spec.ts'
import { redact } from '../../../src/secrets/redact.ts'
import type { ActionContext } from '../../executor/action.ts'
import { tryScript } from '../../host/run-script.ts'
import { allControlPlanes } from '../../lan/control-planes.ts'
import type { Lan } from '../../lan/lan.ts'
import { awaitQuorum, QUORUM_TIMEOUT_MS, withoutMachines } from '../../cluster/quorum-gate.ts'
import { targetOf } from '../../host/ssh-target.ts'
import { shellScript } from '../../host/shell-script.ts'

/** etcdctl times out on a member after five seconds. This covers four queries to seven members. */
const QUERY_TIMEOUT_MS = 180_000
/** A restarted member is usually back in seconds, but replaying its log can take two minutes on a slow disk. */
const HEALTHY_WITHIN_MS = 4 * 60_000

const ETCD_STATUS = shellScript('distributions/kubeadm/scripts/etcd/status.sh')
const REMOVE_MEMBER = shellScript('distributions/kubeadm/scripts/etcd/remove-member.sh')

export interface EtcdMember {
  /** Hexadecimal, as `etcdctl member remove` takes it. */
  readonly id: string
  /** The node name. Empty for a member that was added but never started. */
  readonly name: string
  readonly learner: boolean
  readonly healthy: boolean
  /** The leader and Raft term that this member reports. Absent if it did not respond. */
  readonly leader?: string
  readonly term?: string
}

export interface EtcdState {
  readonly members: readonly EtcdMember[]
  /** `NOSPACE`, `CORRUPT` */
  readonly alarms: readonly string[]
}

const Members = z.looseObject({
  members: z.array(
    z.looseObject({
      ID: z.string(),
      name: z.string().default(''),
      clientURLs: z.array(z.string()).default([]),
      isLearner: z.boolean().default(false),
    }),
  ),
})
const Health = z.array(z.looseObject({ endpoint: z.string(), health: z.boolean() }))
const Status = z.array(
  z.looseObject({
    Endpoint: z.string(),
    // etcd omits zero values.
    Status: z.looseObject({ leader: z.string().default('0'), raftTerm: z.string().default('0') }),
  }),
)

/** Reads etcd's state from the first control plane that responds. The machine named `last` is tried last. */
export async function etcdState(lan: Lan, context: ActionContext, last?: string): Promise<EtcdState> {
  const failures: string[] = []
  const deferred = allControlPlanes(lan).filter(({ name }) => name === last)
  for (const machine of [...controlPlanes(lan, last), ...deferred]) {
    const result = await tryScript(lan, targetOf(machine, lan), ETCD_STATUS, {
      timeoutMs: QUERY_TIMEOUT_MS,
      signal: context.signal,
      tolerate: 'all',
    })
    const state = readState(result.stdout)
    if (state !== undefined) return state
    failures.push(`${machine.name} (${redact(result.stderr.trim()) || 'no response'})`)
  }
  throw new Problem({
    code: 'etcd.silent',
    what: `no control plane reported the state of etcd: ${failures.join(', ')}`,
    remedy: 'Check that etcd runs on one of them (`journalctl -u kubelet`).',
    next: 'apply',
    retry: 'later',
  })
}

/**
 * Waits until all other members are healthy, before a control plane goes down. The health of `leaving` itself is
 * ignored, so that an interrupted change can resume.
 * @throws Problem `etcd.quorum` listing every blocker, or `etcd.silent`.
 */
export async function assertQuorum(lan: Lan, context: ActionContext, leaving: string): Promise<EtcdState> {
  return await awaitQuorum(
    {
      query: () => etcdState(lan, context, leaving),
      blockers: (state) => quorumBlockers(state, leaving),
      consequence: `${leaving} was not changed`,
      command: (state) => etcdctlCommand(lan, 'endpoint health --cluster', state, leaving),
      withinMs: QUORUM_TIMEOUT_MS,
    },
    lan,
    context,
  )
}

/**
 * Checks, before and after a member is removed, that the remaining members keep quorum without it.
 * @throws Problem `etcd.quorum` listing every blocker, or `etcd.silent`.
 */
export async function assertRemainingQuorum(lan: Lan, context: ActionContext, leaving: string): Promise<EtcdState> {
  return await awaitQuorum(
    {
      query: () => etcdState(lan, context, leaving),
      blockers: (state) => removalBlockers(state, leaving),
      consequence: 'the run stopped',
      command: (state) => etcdctlCommand(lan, 'endpoint health --cluster', state, leaving),
      withinMs: QUORUM_TIMEOUT_MS,
    },
    lan,
    context,
  )
}

/** Waits until one member is healthy, which implies quorum. Used when other members may still be down. */
export async function awaitMember(lan: Lan, context: ActionContext, name: string): Promise<void> {
  await awaitQuorum(
    {
      query: () => etcdState(lan, context),
      blockers: ({ members }) =>
        members.some((member) => member.name === name && member.healthy) ? [] : [`member ${name} is not healthy`],
      consequence: 'the run stopped',
      command: (state) => etcdctlCommand(lan, 'endpoint health --cluster', state),
      withinMs: HEALTHY_WITHIN_MS,
    },
    lan,
    context,
  )
}

/** Waits until every member is healthy, none is a learner, and all follow the same leader. */
export async function awaitHealthy(lan: Lan, context: ActionContext, withinMs = HEALTHY_WITHIN_MS): Promise<void> {
  await awaitQuorum(
    {
      query: () => etcdState(lan, context),
      blockers: quorumBlockers,
      consequence: 'the run stopped',
      command: (state) => etcdctlCommand(lan, 'endpoint health --cluster', state),
      withinMs,
    },
    lan,
    context,
  )
}

export async function memberNames(
  off: readonly string[],
  lan: Lan,
  context: ActionContext,
): Promise<readonly string[]> {
  return (await etcdState(withoutMachines(lan, off), context)).members.map(({ name, id }) => name || id)
}

export async function faultsWithout(
  absent: readonly string[],
  lan: Lan,
  context: ActionContext,
): Promise<readonly string[]> {
  const { members, alarms } = await etcdState(withoutMachines(lan, absent), context)
  return quorumBlockers({ members: members.filter(({ name }) => !absent.includes(name)), alarms })
}

/**
 * Removes an etcd member through one of the remaining control planes.
 * @throws Problem `etcd.member-remove` with etcd's error message.
 */
export async function removeMember(lan: Lan, context: ActionContext, member: EtcdMember): Promise<void> {
  const failures: string[] = []
  for (const machine of controlPlanes(lan, member.name)) {
    const result = await tryScript(lan, targetOf(machine, lan), REMOVE_MEMBER, {
      timeoutMs: QUERY_TIMEOUT_MS,
      signal: context.signal,
      mark: ownerMark(lan.spec, machine.name),
      parameters: { MEMBER: member.id },
      tolerate: 'all',
    })
    if (result.exit === 0) return
    failures.push(`${machine.name}: ${redact(result.stderr.trim())}`)
  }
  throw new Problem({
    code: 'etcd.member-remove',
    what: `cannot remove etcd member ${member.name}: ${failures.join(' · ')}`,
    remedy: `List the members with \`${etcdctlCommand(lan, 'member list', undefined, member.name)}\`.`,
    retry: 'later',
  })
}

/**
 * An etcdctl command that the user can run with kubectl, in the pod of a healthy remaining member. It must stay short:
 * pull request comments truncate a remedy at 300 characters.
 */
function etcdctlCommand(lan: Lan, subcommand: string, state: EtcdState | undefined, leaving?: string): string {
  const candidates = controlPlanes(lan, leaving).map(({ name }) => name)
  const healthyNames = state?.members.filter(({ healthy }) => healthy).map(({ name }) => name)
  const node = candidates.find((name) => healthyNames?.includes(name)) ?? candidates[0] ?? leaving
  const pki = '/etc/kubernetes/pki/etcd'
  return `kubectl -n kube-system exec etcd-${node} -- etcdctl --endpoints https://127.0.0.1:2379 --cacert ${pki}/ca.crt --cert ${pki}/server.crt --key ${pki}/server.key ${subcommand}`
}

/** The reasons why `leaving` cannot go down safely. Empty if there are none. */
export function quorumBlockers({ members, alarms }: EtcdState, leaving?: string): readonly string[] {
  const others = members.filter(({ name }) => name !== leaving)
  const healthy = others.filter((member) => member.healthy && !member.learner)
  const responding = healthy.filter(({ leader }) => leader !== undefined)
  const leaders = new Set(responding.map(({ leader, term }) => `${leader} in term ${term}`))
  return [
    ...others.filter((member) => !member.healthy).map(({ name, id }) => `member ${name || id} is not healthy`),
    ...others.filter(({ learner }) => learner).map(({ name, id }) => `member ${name || id} is still a learner`),
    ...(leaders.size > 1 ? [`members follow different leaders (${[...leaders].join('; ')})`] : []),
    ...responding.filter(({ leader }) => leader === '0').map(({ name }) => `${name} has no leader`),
    ...alarms.map((alarm) => `alarm ${alarm}`),
  ]
}

/**
 * The reasons why `leaving` cannot be removed. A dead member counts against quorum until it is removed, so a second
 * dead member does not block its removal, provided that the healthy members are a majority without it.
 */
export function removalBlockers(state: EtcdState, leaving: string): readonly string[] {
  const others = state.members.filter(({ name, learner }) => name !== leaving && !learner)
  const healthyOthers = others.filter(({ healthy }) => healthy)
  const isRunning = state.members.some(({ name, healthy }) => name === leaving && healthy)
  if (isRunning || healthyOthers.length * 2 <= others.length) return quorumBlockers(state, leaving)
  return quorumBlockers({ ...state, members: healthyOthers })
}

function controlPlanes(lan: Lan, except: string | undefined): readonly Machine[] {
  return allControlPlanes(lan).filter(({ name }) => name !== except)
}

/** Returns `undefined` if etcd did not list its members, or the output ends before the alarms. */
function readState(stdout: string): EtcdState | undefined {
  const field = (name: string): string => new RegExp(`^${name}=(.*)$`, 'm').exec(stdout)?.[1] ?? ''
  const list = Members.safeParse(parseJson(field('members')))
  if (!list.success || !/^alarms=/m.test(stdout)) return undefined
  const health = Health.safeParse(parseJson(field('health')))
  const status = Status.safeParse(parseJson(field('status')))
  const up = new Set((health.data ?? []).flatMap((one) => (one.health ? [one.endpoint] : [])))
  const statuses = new Map((status.data ?? []).map((one) => [one.Endpoint, one.Status]))
  return {
    members: list.data.members.map(({ ID, name, clientURLs, isLearner }) => {
      const { leader, raftTerm } = clientURLs.map((url) => statuses.get(url)).find((one) => one !== undefined) ?? {}
      return {
        id: BigInt(ID).toString(16),
        name,
        learner: isLearner,
        healthy: clientURLs.some((url) => up.has(url)),
        ...(leader === undefined || raftTerm === undefined ? {} : { leader, term: raftTerm }),
      }
    }),
    alarms: [...field('alarms').matchAll(/alarm:([A-Z]+)/g)].flatMap(([, alarm]) =>
      alarm === undefined ? [] : [alarm],
    ),
  }
}

/** Parses numbers as strings, because etcd's 64-bit IDs would lose precision. */
function parseJson(text: string): unknown {
  return tryJson(text.replace(/([:[,])(\d+)(?=[,}\]])/g, '$1"$2"'))
}
