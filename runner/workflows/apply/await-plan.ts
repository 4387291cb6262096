import { planWithFacts } from '../../../src/blueprint/versions.ts'
import { formatDuration } from '../../../src/core/base/duration.ts'
import type { Facts } from '../../../src/core/model/facts.ts'
import { API_UNREACHABLE } from '../../../src/core/model/plan.ts'
import type { ClusterSpec } from '../../../src/core/spec/cluster-spec.ts'
import type { Clock } from '../../../src/ports/clock.ts'
import { pending, waitFor } from '../../clients/wait-for.ts'
import { hostOutage, observeHost } from '../../../src/core/model/facts/observations.ts'

/** Enough for a small machine to boot and start its API server. A step retries an unreachable machine for as long. */
const BOOT_WITHIN_MS = 5 * 60_000
const INSPECTION_INTERVAL_MS = 5_000

type Planned = ReturnType<typeof planWithFacts> & { readonly facts: Facts }

interface Inspection {
  readonly clock: Clock
  readonly gather: () => Promise<Facts>
  /** Without it, the first plan is returned. */
  readonly waiting: ((text: string) => void) | undefined
}

/** Plans a spec. If nothing can be done only because the API or a node is unreachable, gives it time to boot and plans again. */
export async function awaitPlan(spec: ClusterSpec, { clock, gather, waiting }: Inspection): Promise<Planned> {
  const inspect = async (): Promise<Planned> => {
    const facts = await gather()
    return { ...planWithFacts(spec, facts), facts }
  }
  if (waiting === undefined) return await inspect()
  const options = { withinMs: BOOT_WITHIN_MS, intervalMs: INSPECTION_INTERVAL_MS, progress: waiting, orElse: inspect }
  return await waitFor(clock, options, async () => {
    const planned = await inspect()
    const awaited = mayBeBooting(planned)
    return awaited === undefined ? planned : pending(`waiting up to ${formatDuration(BOOT_WITHIN_MS)} for ${awaited}`)
  })
}

function mayBeBooting({ plan, problems, facts }: Planned): string | undefined {
  if (problems.some(({ code }) => code === API_UNREACHABLE)) return 'the Kubernetes API'
  if (plan?.steps.length !== 0) return undefined
  // A host that refuses the login or sudo has booted.
  const silent = plan.unreachableHosts?.find(({ machine }) => {
    const { loginRefused, sudoProblem } = hostOutage(observeHost(facts, machine)) ?? {}
    return (loginRefused ?? sudoProblem) === undefined
  })
  return silent && `${silent.machine} to accept SSH`
}
