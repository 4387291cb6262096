import * as z from 'zod'
import { conditionOf } from '../../../src/core/model/conditions.ts'
import { Problem } from '../../../src/core/model/problem.ts'
import type { Machine } from '../../../src/core/spec/cluster-spec.ts'
import { redact } from '../../../src/secrets/redact.ts'
import type { ActionContext } from '../../executor/action.ts'
import type { Lan } from '../../clients/lan.ts'
import { targetOf } from '../../host/ssh-target.ts'
import { awaitQuorum, QUORUM_TIMEOUT_MS } from '../../cluster/quorum-gate.ts'
import { shellScript } from '../../host/shell-script.ts'

const ASK_TIMEOUT_MS = 60_000
/** A server that starts anew reads its log and its images first. */
const HEALTHY_WITHIN_MS = 5 * 60_000
const LOOK = 'k3s kubectl get nodes'
/** Says on a Node of K3s whether its etcd member votes; learners do not yet. */
const VOTER = 'EtcdIsVoter'

const ETCD_STATUS = shellScript('distributions/k3s/scripts/etcd-status.sh')

const Nodes = z.looseObject({
  items: z.array(
    z.looseObject({
      metadata: z.looseObject({ name: z.string() }),
      status: z.looseObject({
        conditions: z.array(z.looseObject({ type: z.string(), status: z.string() })).default([]),
      }),
    }),
  ),
})

/** A server as the cluster lists it, and as it answers itself. */
interface K3sServer {
  readonly name: string
  readonly ready: boolean
  /** `undefined` with SQLite, which has no members. */
  readonly votes?: boolean
  /** What is wrong with its own answer; `undefined` when it answers, or is not in the spec and so not asked. */
  readonly silent?: string
}

/**
 * Servers of the cluster without `leaving`, asked one by one. Who there is, `leaving` says where nobody else does: the others
 * of the spec may be yet to come.
 * @throws Problem `etcd.silent` when none of the spec's servers says who there is. A spec with no other has none.
 */
export async function k3sServers(lan: Lan, context: ActionContext, leaving?: string): Promise<readonly K3sServer[]> {
  const planes = lan.spec.machines.filter(({ role }) => role === 'control-plane')
  const asked = planes.filter(({ name }) => name !== leaving)
  if (asked.length === 0) return []
  const answers = await Promise.all(asked.map((machine) => ask(machine, lan, context)))
  const itself = planes.find(({ name }) => name === leaving)
  const nodes =
    answers.map((answer) => answer.nodes).find((list) => list !== undefined) ??
    (itself === undefined ? undefined : (await ask(itself, lan, context)).nodes)
  if (nodes === undefined)
    throw new Problem({
      code: 'etcd.silent',
      what: `no server could say how etcd is: ${answers.map(({ name, silent }) => `${name} (${silent ?? 'no answer'})`).join(', ')}`,
      remedy: 'See that K3s runs on one of them (`systemctl status k3s`), then comment `/slipway apply`.',
      retry: 'later',
    })
  return nodes
    .filter(({ name }) => name !== leaving)
    .map((node) => {
      const silent = answers.find(({ name }) => name === node.name)?.silent
      return { ...node, ...(silent === undefined ? {} : { silent }) }
    })
}

/**
 * The gate before a server is taken away for a while or for good: whatever is wrong with another one must be well first,
 * and one that restarts is waited for. What `leaving` itself looks like does not matter, so that a change that was cut off
 * can go on.
 * @throws Problem `etcd.quorum` naming everything that is wrong, `etcd.silent`.
 */
export async function assertServersHealthy(
  lan: Lan,
  context: ActionContext,
  leaving: string,
): Promise<readonly K3sServer[]> {
  return await awaitQuorum(
    {
      ask: () => k3sServers(lan, context, leaving),
      troubles: (servers) => servers.flatMap(troubles),
      consequence: `${leaving} is not touched`,
      command: () => LOOK,
      withinMs: QUORUM_TIMEOUT_MS,
    },
    lan,
    context,
  )
}

/**
 * The gate before a server leaves etcd for good, and behind it. One that is lost counts against the quorum until it is out, so another
 * lost one does not keep it in, as long as those that are well are a majority without it.
 * @throws Problem `etcd.quorum` naming everything that is wrong, `etcd.silent`.
 */
export async function assertRemainingServersHealthy(
  lan: Lan,
  context: ActionContext,
  leaving: string,
): Promise<readonly K3sServer[]> {
  const node = await (await lan.kube()).get({ apiVersion: 'v1', kind: 'Node', name: leaving })
  const runs = conditionOf(node, 'Ready')?.status === 'True'
  return await awaitQuorum(
    {
      ask: () => k3sServers(lan, context, leaving),
      troubles: (servers) => {
        const well = servers.filter((server) => troubles(server).length === 0)
        return !runs && well.length * 2 > servers.length ? [] : servers.flatMap(troubles)
      },
      consequence: 'nothing further is touched',
      command: () => LOOK,
      withinMs: QUORUM_TIMEOUT_MS,
    },
    lan,
    context,
  )
}

/**
 * The gate behind a change: every server is Ready, votes and reads from its own member.
 * @param except - A machine that is about to come.
 */
export async function awaitServers(
  lan: Lan,
  context: ActionContext,
  except?: string,
  withinMs = HEALTHY_WITHIN_MS,
): Promise<void> {
  await awaitQuorum(
    {
      ask: () => k3sServers(lan, context, except),
      troubles: (servers) => servers.flatMap(troubles),
      consequence: 'nothing further is touched',
      command: () => LOOK,
      withinMs,
    },
    lan,
    context,
  )
}

function troubles({ name, ready, votes, silent }: K3sServer): readonly string[] {
  return [
    ...(silent === undefined ? [] : [`${name} does not read from its etcd: ${silent}`]),
    ...(ready ? [] : [`${name} is not Ready`]),
    ...(votes === false ? [`the etcd member of ${name} does not vote yet`] : []),
  ]
}

interface Answer {
  readonly name: string
  readonly silent?: string
  readonly nodes?: readonly K3sServer[]
}

async function ask(machine: Machine, lan: Lan, context: ActionContext): Promise<Answer> {
  const { name } = machine
  const result = await lan.remote
    .run(targetOf(machine, lan), ETCD_STATUS, {}, { timeoutMs: ASK_TIMEOUT_MS, signal: context.signal })
    .catch((error: unknown) => {
      if (error instanceof Problem) return error
      throw error
    })
  if (result instanceof Problem) return { name, silent: result.what }
  const said = (field: string): string => new RegExp(`^${field}=(.*)$`, 'm').exec(result.stdout)?.[1] ?? ''
  const list = Nodes.safeParse(json(said('nodes')))
  return {
    name,
    ...(said('etcd') === 'ok' ? {} : { silent: redact(said('etcd')) || 'no answer' }),
    ...(list.success ? { nodes: list.data.items.map(readNode) } : {}),
  }
}

function readNode({ metadata, status }: z.infer<typeof Nodes>['items'][number]): K3sServer {
  const condition = (type: string) => status.conditions.find((one) => one.type === type)?.status
  const voter = condition(VOTER)
  return {
    name: metadata.name,
    ready: condition('Ready') === 'True',
    ...(voter === undefined ? {} : { votes: voter === 'True' }),
  }
}

function json(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}
