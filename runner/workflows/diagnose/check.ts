import type { GitopsFacts, HostFacts, NodeFacts } from '../../../src/core/model/facts.ts'
import type { Finding } from '../../../src/core/health/finding.ts'
import { Problem } from '../../../src/core/base/problem.ts'
import type { Machine } from '../../../src/core/spec/cluster-spec.ts'
import type { ClusterLan, Lan } from '../../lan/lan.ts'
import { targetOf } from '../../host/ssh-target.ts'
import type { CheckContext } from '../verify/check.ts'
import { readScript } from '../../host/run-script.ts'

const SCRIPT_TIMEOUT_MS = 30_000
const PARALLEL_HOSTS = 16

/** A machine of the spec that is reachable over SSH and has joined the cluster. */
export interface Member {
  readonly machine: Machine
  readonly host: HostFacts
  /** Absent if the API is unreachable. */
  readonly node: NodeFacts | undefined
}

export interface Diagnosis<L extends ClusterLan = Lan> {
  readonly lan: L
  readonly members: readonly Member[]
  /** Absent if the API is unreachable. Checks of hosts still run then, because they can show the cause. */
  readonly api: CheckContext | undefined
  readonly gitops: GitopsFacts | undefined
}

/** A read-only check of a running cluster. It returns no findings if there is nothing for it to check. */
export type Check<L extends ClusterLan = Lan> = (diagnosis: Diagnosis<L>) => Promise<readonly Finding[]>

/** Runs a read-only script on a machine and returns its output. */
export async function inspectHost(
  lan: Lan,
  machine: Machine,
  script: string,
  parameters: Readonly<Record<string, string>>,
): Promise<string> {
  return await readScript(lan, targetOf(machine, lan), script, {
    timeoutMs: SCRIPT_TIMEOUT_MS,
    parameters,
    failure: {
      operation: `inspecting ${machine.name}`,
      code: 'doctor.inspect',
      remedy: 'Fix the reported error on the machine.',
    },
  })
}

export async function mapHosts<T, R>(items: readonly T[], work: (item: T) => Promise<R>): Promise<readonly R[]> {
  const results: R[] = []
  for (let at = 0; at < items.length; at += PARALLEL_HOSTS)
    results.push(...(await Promise.all(items.slice(at, at + PARALLEL_HOSTS).map(work))))
  return results
}

/** Turns an error into a finding, so that one failure does not end the other checks. */
export function failedCheck(
  about: string,
  error: unknown,
  fallbackRemedy: string = 'Fix the error, then run `slipway doctor` again.',
): Finding {
  if (!(error instanceof Problem)) throw error
  const { what, remedy = fallbackRemedy } = error
  return { about, state: 'problem', what, remedy }
}

/** Collects the faults of each member. If there are none, the one finding says `passed`. */
export async function checkMembers(
  about: string,
  members: readonly Member[],
  passed: string,
  faultsOf: (member: Member) => Promise<readonly Omit<Finding, 'about'>[]>,
): Promise<readonly Finding[]> {
  if (members.length === 0) return []
  const faults = await mapHosts(members, (member) => faultsOf(member).catch((error) => [failedCheck(about, error)]))
  const findings = faults.flat().map((fault) => ({ ...fault, about }))
  return findings.length > 0 ? findings : [{ about, state: 'fine', what: passed }]
}
