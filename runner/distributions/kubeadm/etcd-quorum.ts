import * as z from 'zod'
import { ownerMark } from '../../../src/core/model/owner-mark.ts'
import { Problem } from '../../../src/core/model/problem.ts'
import type { Machine } from '../../../src/core/spec/cluster-spec.ts'
import { redact } from '../../../src/secrets/redact.ts'
import type { ActionContext } from '../../executor/action.ts'
import type { Lan } from '../../clients/lan.ts'
import { awaitQuorum, QUORUM_TIMEOUT_MS } from '../../cluster/quorum-gate.ts'
import { targetOf } from '../../host/ssh-target.ts'
import { shellScript } from '../../host/shell-script.ts'

/** etcdctl gives up on a member after five seconds; seven members and four questions. */
const ASK_TIMEOUT_MS = 180_000
/** A member that was started anew is back within seconds; on a slow disk it reads its log for a minute or two. */
const HEALTHY_WITHIN_MS = 4 * 60_000

const ETCD_STATUS = shellScript('distributions/kubeadm/scripts/etcd-status.sh')
const REMOVE_MEMBER = shellScript('distributions/kubeadm/scripts/remove-etcd-member.sh')

export interface EtcdMember {
  /** Hexadecimal, as `etcdctl member remove` takes it. */
  readonly id: string
  /** Node name; empty for one that was added and never started. */
  readonly name: string
  readonly learner: boolean
  readonly healthy: boolean
  /** Whom it takes for the leader, and in which term; absent when it did not answer. */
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
    // etcd leaves out what is zero.
    Status: z.looseObject({ leader: z.string().default('0'), raftTerm: z.string().default('0') }),
  }),
)

/** What etcd says of itself; asks the control planes of the spec in turn until one of them knows, `last` after the others. */
export async function etcdState(lan: Lan, context: ActionContext, last?: string): Promise<EtcdState> {
  const silent: string[] = []
  const own = lan.spec.machines.filter(({ role, name }) => role === 'control-plane' && name === last)
  for (const machine of [...controlPlanes(lan, last), ...own]) {
    const result = await lan.remote
      .run(targetOf(machine, lan), ETCD_STATUS, {}, { timeoutMs: ASK_TIMEOUT_MS, signal: context.signal })
      .catch((error: unknown) => {
        if (error instanceof Problem) return error
        throw error
      })
    const state = result instanceof Problem ? undefined : readState(result.stdout)
    if (state !== undefined) return state
    silent.push(
      `${machine.name} (${result instanceof Problem ? result.what : redact(result.stderr.trim()) || 'no answer'})`,
    )
  }
  throw new Problem({
    code: 'etcd.silent',
    what: `no control plane could say how etcd is: ${silent.join(', ')}`,
    remedy: 'See that etcd runs on one of them (`journalctl -u kubelet`), then comment `/slipway apply`.',
    retry: 'later',
  })
}

/**
 * The gate before a control plane is taken away for a while or for good: whatever is wrong with another member must be
 * well first, and one that restarts is waited for. What `leaving` itself looks like does not matter, so that a change that
 * was cut off can go on.
 * @throws Problem `etcd.quorum` naming everything that is wrong, `etcd.silent`.
 */
export async function assertQuorum(lan: Lan, context: ActionContext, leaving: string): Promise<EtcdState> {
  return await awaitQuorum(
    {
      ask: () => etcdState(lan, context, leaving),
      troubles: (state) => quorumBlockers(state, leaving),
      consequence: `${leaving} is not touched`,
      command: (state) => byHand(lan, 'endpoint health --cluster', state, leaving),
      withinMs: QUORUM_TIMEOUT_MS,
    },
    lan,
    context,
  )
}

/**
 * The gate before a member leaves etcd for good, and behind it: those that stay have to do without it.
 * @throws Problem `etcd.quorum` naming everything that is wrong, `etcd.silent`.
 */
export async function assertRemainingQuorum(lan: Lan, context: ActionContext, leaving: string): Promise<EtcdState> {
  return await awaitQuorum(
    {
      ask: () => etcdState(lan, context, leaving),
      troubles: (state) => removalBlockers(state, leaving),
      consequence: 'nothing further is touched',
      command: (state) => byHand(lan, 'endpoint health --cluster', state, leaving),
      withinMs: QUORUM_TIMEOUT_MS,
    },
    lan,
    context,
  )
}

/** Behind a change where others may be away: this member is healthy, which it is only together with most of them. */
export async function awaitMember(lan: Lan, context: ActionContext, name: string): Promise<void> {
  await awaitQuorum(
    {
      ask: () => etcdState(lan, context),
      troubles: ({ members }) =>
        members.some((member) => member.name === name && member.healthy) ? [] : [`member ${name} is not healthy`],
      consequence: 'nothing further is touched',
      command: (state) => byHand(lan, 'endpoint health --cluster', state),
      withinMs: HEALTHY_WITHIN_MS,
    },
    lan,
    context,
  )
}

/** The gate behind a change: every member is healthy, none is a learner, all follow one leader. */
export async function awaitHealthy(lan: Lan, context: ActionContext, withinMs = HEALTHY_WITHIN_MS): Promise<void> {
  await awaitQuorum(
    {
      ask: () => etcdState(lan, context),
      troubles: quorumBlockers,
      consequence: 'nothing further is touched',
      command: (state) => byHand(lan, 'endpoint health --cluster', state),
      withinMs,
    },
    lan,
    context,
  )
}

/**
 * Takes a member out of etcd, asked of a control plane that stays.
 * @throws Problem `etcd.member-remove` with etcd's own words.
 */
export async function removeMember(lan: Lan, context: ActionContext, member: EtcdMember): Promise<void> {
  const said: string[] = []
  for (const machine of controlPlanes(lan, member.name)) {
    const result = await lan.remote
      .run(
        targetOf(machine, lan),
        REMOVE_MEMBER,
        { FENCE: String(lan.fence), MARK: ownerMark(lan.spec, machine.name), MEMBER: member.id },
        { timeoutMs: ASK_TIMEOUT_MS, signal: context.signal },
      )
      .catch((error: unknown) => {
        if (error instanceof Problem) return error
        throw error
      })
    if (!(result instanceof Problem) && result.exit === 0) return
    said.push(`${machine.name}: ${result instanceof Problem ? result.what : redact(result.stderr.trim())}`)
  }
  throw new Problem({
    code: 'etcd.member-remove',
    what: `etcd did not let go of its member ${member.name}: ${said.join(' · ')}`,
    remedy: `Mend that first: \`${byHand(lan, 'member list', undefined, member.name)}\` shows its members.`,
    retry: 'later',
  })
}

/**
 * How a person asks etcd from where there is kubectl: in the pod of a member that is well and stays. With a sentence around it
 * just short enough for a comment, which cuts what is longer than 300 characters.
 */
function byHand(lan: Lan, question: string, state: EtcdState | undefined, leaving?: string): string {
  const planes = controlPlanes(lan, leaving).map(({ name }) => name)
  const well = state?.members.filter(({ healthy }) => healthy).map(({ name }) => name)
  const node = planes.find((name) => well?.includes(name)) ?? planes[0] ?? leaving
  const pki = '/etc/kubernetes/pki/etcd'
  return `kubectl -n kube-system exec etcd-${node} -- etcdctl --endpoints https://127.0.0.1:2379 --cacert ${pki}/ca.crt --cert ${pki}/server.crt --key ${pki}/server.key ${question}`
}

/** What keeps etcd from doing without `leaving`, in words; empty when nothing does. */
export function quorumBlockers({ members, alarms }: EtcdState, leaving?: string): readonly string[] {
  const others = members.filter(({ name }) => name !== leaving)
  const healthy = others.filter((member) => member.healthy && !member.learner)
  const answered = healthy.filter(({ leader }) => leader !== undefined)
  const leaders = new Set(answered.map(({ leader, term }) => `${leader} in term ${term}`))
  return [
    ...others.filter((member) => !member.healthy).map(({ name, id }) => `member ${name || id} is not healthy`),
    ...others.filter(({ learner }) => learner).map(({ name, id }) => `member ${name || id} is still a learner`),
    ...(leaders.size > 1 ? [`its members follow different leaders (${[...leaders].join('; ')})`] : []),
    ...answered.filter(({ leader }) => leader === '0').map(({ name }) => `${name} knows no leader`),
    ...alarms.map((alarm) => `alarm ${alarm}`),
  ]
}

/**
 * What keeps etcd from letting go of `leaving` for good. A dead member counts against the quorum until it is out, so another dead
 * one does not keep it in, as long as those that answer are a majority without it.
 */
export function removalBlockers(state: EtcdState, leaving: string): readonly string[] {
  const others = state.members.filter(({ name, learner }) => name !== leaving && !learner)
  const answering = others.filter(({ healthy }) => healthy)
  const runs = state.members.some(({ name, healthy }) => name === leaving && healthy)
  if (runs || answering.length * 2 <= others.length) return quorumBlockers(state, leaving)
  return quorumBlockers({ ...state, members: answering })
}

function controlPlanes(lan: Lan, except: string | undefined): readonly Machine[] {
  return lan.spec.machines.filter(({ role, name }) => role === 'control-plane' && name !== except)
}

/** `undefined` when etcd did not say who its members are. */
function readState(stdout: string): EtcdState | undefined {
  const said = (name: string): string => new RegExp(`^${name}=(.*)$`, 'm').exec(stdout)?.[1] ?? ''
  const list = Members.safeParse(json(said('members')))
  if (!list.success) return undefined
  const health = Health.safeParse(json(said('health')))
  const status = Status.safeParse(json(said('status')))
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
    alarms: [...said('alarms').matchAll(/alarm:([A-Z]+)/g)].flatMap(([, alarm]) =>
      alarm === undefined ? [] : [alarm],
    ),
  }
}

/** etcd's ids are 64 bits and would lose digits as numbers, so numbers become text. */
function json(text: string): unknown {
  try {
    return JSON.parse(text.replace(/([:[,])(\d+)(?=[,}\]])/g, '$1"$2"'))
  } catch {
    return undefined
  }
}
