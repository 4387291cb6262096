import { Problem } from '../../src/core/model/problem.ts'
import type { ActionContext } from '../executor/action.ts'
import type { Lan } from '../clients/lan.ts'
import { distributionOf } from '../distributions/registry.ts'

/** A large machine takes minutes for its boot, and etcd reads its log after that. */
export const REBOOTED_WITHIN_MS = 10 * 60_000

/**
 * The gate before a machine is rebooted: where it is one of several control planes of the cluster, the others have to be
 * well, since etcd goes on without it meanwhile.
 * @returns waits until etcd is whole again; to be called after the reboot. `undefined` when no other one counts on it.
 * @throws Problem `etcd.quorum`, `etcd.silent`
 */
export async function rebootGate(
  machine: string,
  lan: Lan,
  context: ActionContext,
): Promise<(() => Promise<void>) | undefined> {
  const planes = lan.spec.machines.filter(({ role }) => role === 'control-plane')
  if (planes.length < 2 || !planes.some(({ name }) => name === machine)) return undefined
  if (!(await mayBeMember(machine, lan))) return undefined
  const { etcd } = distributionOf(lan.spec)
  await etcd.assertQuorumWithout(machine, lan, context)
  return () => etcd.awaitHealthy(lan, context, REBOOTED_WITHIN_MS)
}

/** Whether it is a node. An API that does not answer may have lost its quorum already. */
async function mayBeMember(name: string, lan: Lan): Promise<boolean> {
  if (lan.keys.kubeconfig() === undefined) return false
  const kube = await lan.kube()
  return await kube.get({ apiVersion: 'v1', kind: 'Node', name }).then(
    (node) => node !== undefined,
    (error: unknown) => {
      if (error instanceof Problem) return true
      throw error
    },
  )
}
