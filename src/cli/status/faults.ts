import type { RunnerConfig } from '../../../runner/index.ts'
import type { EngineStatus } from '../../core/model/facts.ts'
import type { Fault } from '../../core/model/rollout.ts'
import type { ClusterSpec } from '../../core/spec/cluster-spec.ts'
import { redact } from '../../secrets/redact.ts'
import { asProblem } from '../output/failure.ts'

/** With the cluster's own message, which only a terminal may show. */
export function describeFault({ object, reason, container, message }: Fault): string {
  return `${object}: ${reason}${container ? ` in container ${container}` : ''}${message ? `: ${message}` : ''}`
}

/** A line for each failing unit besides the one that `reported` names. They are an extra, so a failure to read them is a line too. */
export async function failingUnitLines(
  config: RunnerConfig,
  spec: ClusterSpec,
  reported: EngineStatus,
): Promise<readonly string[]> {
  const { readFailingUnits, withLan } = await import('../../../runner/index.ts')
  try {
    const faults = await withLan(config, spec, { fence: 0 }, async (lan) => readFailingUnits(lan, await lan.kube()))
    return faults.filter(({ object }) => object !== reported.object).map(({ message = '' }) => redact(message))
  } catch (error) {
    return [`Failing releases are not shown: ${asProblem(error).what}`]
  }
}
