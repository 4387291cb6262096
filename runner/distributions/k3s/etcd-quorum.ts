import * as z from 'zod'
import { tryJson } from '../../../src/core/base/json.ts'
import { conditionOf } from '../../../src/core/model/conditions.ts'
import { Problem } from '../../../src/core/base/problem.ts'
import type { Machine } from '../../../src/core/spec/cluster-spec.ts'
import { redact } from '../../../src/secrets/redact.ts'
import type { ActionContext } from '../../executor/action.ts'
import { outputField, tryScript } from '../../host/run-script.ts'
import { allControlPlanes } from '../../lan/control-planes.ts'
import type { Lan } from '../../lan/lan.ts'
import { targetOf } from '../../host/ssh-target.ts'
import { awaitQuorum, QUORUM_TIMEOUT_MS, withoutMachines } from '../../cluster/quorum-gate.ts'
import { shellScript } from '../../host/shell-script.ts'

const QUERY_TIMEOUT_MS = 60_000
/** A restarting server first replays its log and imports its images. */
const HEALTHY_WITHIN_MS = 5 * 60_000
const STATUS_COMMAND = 'k3s kubectl get nodes'
/** The Node condition that is true once the server's etcd member votes and is no longer a learner. */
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

/** A server's Node status, combined with its own health check. */
interface K3sServer {
  readonly name: string
  readonly ready: boolean
  /** `undefined` with SQLite, which has no members. */
  readonly votes?: boolean
  /**
   * Why its etcd health check failed. `undefined` if it passed, or if the server is not in the spec and was not
   * queried.
   */
  readonly failure?: string
}

/**
 * Queries the cluster's servers, except `leaving`. If no other server can list the Nodes, `leaving` and those that left the
 * spec are asked, because the others may not have joined yet. Returns an empty list if the spec has no other server.
 * @throws Problem `etcd.silent` if no server can list the Nodes.
 */
export async function k3sServers(lan: Lan, context: ActionContext, leaving?: string): Promise<readonly K3sServer[]> {
  const others = lan.spec.machines.filter(({ role, name }) => role === 'control-plane' && name !== leaving)
  if (others.length === 0) return []
  const responses = await Promise.all(others.map((machine) => query(machine, lan, context)))
  let nodes = responses.find((response) => response.nodes !== undefined)?.nodes
  for (const machine of allControlPlanes(lan).filter((one) => !others.includes(one)))
    nodes ??= (await query(machine, lan, context)).nodes
  if (nodes === undefined)
    throw new Problem({
      code: 'etcd.silent',
      what: `no server reported the state of etcd: ${responses.map(({ name, failure }) => `${name} (${failure ?? 'no response'})`).join(', ')}`,
      remedy: 'Check that K3s runs on one of them (`systemctl status k3s`).',
      next: 'apply',
      retry: 'later',
    })
  return nodes
    .filter(({ name }) => name !== leaving)
    .map((node) => {
      const failure = responses.find(({ name }) => name === node.name)?.failure
      return { ...node, ...(failure === undefined ? {} : { failure }) }
    })
}

/**
 * Waits until all other servers are healthy, before a server goes down. The health of `leaving` itself is ignored, so
 * that an interrupted change can resume.
 * @throws Problem `etcd.quorum` listing every blocker, or `etcd.silent`.
 */
export async function assertServersHealthy(
  lan: Lan,
  context: ActionContext,
  leaving: string,
): Promise<readonly K3sServer[]> {
  return await awaitQuorum(
    {
      query: () => k3sServers(lan, context, leaving),
      blockers: (servers) => servers.flatMap(blockers),
      consequence: `${leaving} was not changed`,
      command: () => STATUS_COMMAND,
      withinMs: QUORUM_TIMEOUT_MS,
    },
    lan,
    context,
  )
}

/**
 * Checks quorum before and after a server is removed. A lost server counts against quorum until it is removed, so a
 * second lost server does not block its removal, provided that the healthy servers are a majority without it.
 * @throws Problem `etcd.quorum` listing every blocker, or `etcd.silent`.
 */
export async function assertRemainingServersHealthy(
  lan: Lan,
  context: ActionContext,
  leaving: string,
): Promise<readonly K3sServer[]> {
  const node = await (await lan.kube()).get({ apiVersion: 'v1', kind: 'Node', name: leaving })
  const isRunning = conditionOf(node, 'Ready')?.status === 'True'
  return await awaitQuorum(
    {
      query: () => k3sServers(lan, context, leaving),
      blockers: (servers) => {
        const healthy = servers.filter((server) => blockers(server).length === 0)
        return !isRunning && healthy.length * 2 > servers.length ? [] : servers.flatMap(blockers)
      },
      consequence: 'the run stopped',
      command: () => STATUS_COMMAND,
      withinMs: QUORUM_TIMEOUT_MS,
    },
    lan,
    context,
  )
}

/**
 * Waits until every server is Ready, is a voter and can read from its own etcd member.
 * @param except - A machine that is about to join.
 */
export async function awaitServers(
  lan: Lan,
  context: ActionContext,
  except?: string,
  withinMs = HEALTHY_WITHIN_MS,
): Promise<void> {
  await awaitQuorum(
    {
      query: () => k3sServers(lan, context, except),
      blockers: (servers) => servers.flatMap(blockers),
      consequence: 'the run stopped',
      command: () => STATUS_COMMAND,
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
  return (await k3sServers(withoutMachines(lan, off), context)).map(({ name }) => name)
}

export async function faultsWithout(
  absent: readonly string[],
  lan: Lan,
  context: ActionContext,
): Promise<readonly string[]> {
  const servers = await k3sServers(withoutMachines(lan, absent), context)
  return servers.filter(({ name }) => !absent.includes(name)).flatMap(blockers)
}

function blockers({ name, ready, votes, failure }: K3sServer): readonly string[] {
  return [
    ...(failure === undefined ? [] : [`${name} cannot read from etcd: ${failure}`]),
    ...(ready ? [] : [`${name} is not Ready`]),
    ...(votes === false ? [`the etcd member of ${name} is still a learner`] : []),
  ]
}

interface ServerResponse {
  readonly name: string
  readonly failure?: string
  readonly nodes?: readonly K3sServer[]
}

async function query(machine: Machine, lan: Lan, context: ActionContext): Promise<ServerResponse> {
  const { name } = machine
  const result = await tryScript(lan, targetOf(machine, lan), ETCD_STATUS, {
    timeoutMs: QUERY_TIMEOUT_MS,
    signal: context.signal,
    tolerate: 'all',
  })
  if (result.problem !== undefined) return { name, failure: result.problem.what }
  const field = (key: string): string => outputField(result.stdout, key)
  const list = Nodes.safeParse(tryJson(field('nodes')))
  return {
    name,
    ...(field('etcd') === 'ok' ? {} : { failure: redact(field('etcd')) || 'no response' }),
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
