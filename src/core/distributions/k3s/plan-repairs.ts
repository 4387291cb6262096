import { getOwn } from '../../base/records.ts'
import { apiOutage } from '../../model/facts/observations.ts'
import type { PlanContext } from '../../planning/context.ts'
import type { PlanDraft } from '../../planning/draft.ts'
import { planTailnet } from './plan-tailnet.ts'
import { ifPresent } from '../../base/observed.ts'

/** Brings nodes back into their tailnet, and starts stopped servers. Neither interrupts anything that works. */
export function planRepairs(context: PlanContext, draft: PlanDraft): void {
  const nodes = apiOutage(context.facts)?.lastSeen?.kubernetes.nodes ?? {}
  const machines = context.machines.filter(({ host }) => host.state === 'present')
  planTailnet({ ...context, machines }, draft)
  for (const { machine, target, mark, host } of machines) {
    // A server whose etcd member was removed would join etcd again.
    if (ifPresent(host)?.k3sStopped !== true || getOwn(nodes, machine.name)?.leaving === true) continue
    draft.add({
      id: `start-k3s/${machine.name}`,
      step: { kind: 'start-k3s', target, mark },
      machine: machine.name,
      impact: 'nothing',
      summary: 'K3s is stopped, and is started',
      uses: [`etcd:${context.spec.name}`],
    })
  }
}
