import { isIP } from 'node:net'
import { Problem, type ProblemFields } from '../../../src/core/base/problem.ts'
import type { Step } from '../../../src/core/model/step.ts'
import { type ClusterEndpoint, formatEndpoint } from '../../../src/core/model/steps/endpoint.ts'
import type { SshTarget } from '../../../src/core/model/steps/host.ts'
import { endpointUrl } from '../../clients/kubeconfig.ts'
import { pending, waitFor } from '../../clients/wait-for.ts'
import type { Action, ActionContext } from '../../executor/action.ts'
import { outputField, readScript } from '../../host/run-script.ts'
import { shellScript } from '../../host/shell-script.ts'
import type { Lan } from '../../lan/lan.ts'

/** Covers kube-vip's election and the health checks of a load balancer. */
const RESPONDS_WITHIN_MS = 2 * 60_000
const PROBE_TIMEOUT_MS = 60_000

const PROBE = shellScript('cluster/endpoint/scripts/probe.sh')

const REMEDIES = {
  'kube-vip': 'Check the log of kube-vip in kube-system, and that the address is on the LAN of the control planes.',
  external:
    'Make the load balancer forward TCP to port 6443 of the control planes that run now, without terminating TLS.',
  'control-plane': 'Check that the address leads to the control plane, and that no firewall blocks its port.',
} as const

type Fault = Pick<ProblemFields, 'what'> & { readonly remedy: string }

export const awaitEndpoint: Action<'await-endpoint', Lan> = {
  timeoutMs: 10 * 60_000,
  check: async (step, lan, context) => ((await firstFault(step, lan, context)) === undefined ? 'done' : 'needed'),
  async apply(step, lan, context) {
    await waitFor(lan.clock, { ...context, withinMs: RESPONDS_WITHIN_MS }, async () => {
      const fault = await firstFault(step, lan, context)
      if (fault === undefined) return undefined
      return pending(`waiting for the API at ${formatEndpoint(step.endpoint)}`, {
        code: 'kube.endpoint-unreachable',
        what: fault.what,
        where: 'spec.endpoint',
        remedy: `${fault.remedy} The old endpoint still works, so you can also change or revert \`endpoint\`.`,
        next: 'apply',
      })
    })
  },
}

/** Why the runner does not reach this cluster's API at the endpoint, or `undefined` if it does. */
export async function apiErrorAt(endpoint: ClusterEndpoint, lan: Lan): Promise<string | undefined> {
  try {
    await (await lan.kube(endpointUrl(endpoint))).version()
    return undefined
  } catch (error) {
    if (error instanceof Problem) return error.what
    throw error
  }
}

async function firstFault(step: Step<'await-endpoint'>, lan: Lan, context: ActionContext): Promise<Fault | undefined> {
  const faults = await Promise.all(step.hosts.map((target) => faultOnHost(step, target, lan, context)))
  const onHost = faults.find((fault) => fault !== undefined)
  if (onHost !== undefined) return onHost
  const error = await apiErrorAt(step.endpoint, lan)
  if (error === undefined) return undefined
  return {
    what: `the nodes reach the API at ${formatEndpoint(step.endpoint)}, but the runner does not: ${error}`,
    remedy: "Check the runner's DNS, routes and firewall.",
  }
}

async function faultOnHost(
  { endpoint, retiring }: Step<'await-endpoint'>,
  target: SshTarget,
  lan: Lan,
  { signal }: ActionContext,
): Promise<Fault | undefined> {
  const { host } = endpoint
  const stdout = await readScript(lan, target, PROBE, {
    timeoutMs: PROBE_TIMEOUT_MS,
    signal,
    parameters: { KUBECTL: lan.distribution.nodes.kubectl, HOST: host, SERVER: endpointUrl(endpoint) },
  })
  const addresses = [...stdout.matchAll(/^address=(\S+)$/gm)].map(([, address]) => address)
  const retired = retiring.find((address) => addresses.includes(address))
  if (retired !== undefined)
    return {
      what: `${host} resolves to ${retired} on ${target.machine}, and that address stops serving the API in this plan`,
      remedy: `Point ${host} at an address that stays.`,
    }
  if (outputField(stdout, 'responds') === 'yes') return undefined
  if (isIP(host) === 0 && addresses.length === 0)
    return {
      what: `${host} does not resolve on ${target.machine}`,
      remedy: 'Add the name to a DNS server that the nodes use and that does not run in this cluster.',
    }
  return {
    what: `${target.machine} does not reach the API at ${formatEndpoint(endpoint)}: ${outputField(stdout, 'error')}`,
    remedy: REMEDIES[lan.spec.endpoint.keptBy],
  }
}
