import { Problem } from '../../src/core/model/problem.ts'
import type { Step } from '../../src/core/model/step.ts'
import type { Lan } from '../clients/lan.ts'

/**
 * The last look before a cluster is started: another one beside it would take its credentials in the keystore away, and in
 * the place of a lost one workers would be emptied that a backup could have brought back.
 * @param begun - The machine carries the cluster's mark: what was begun there goes on.
 * @throws Problem `kube.cluster-answers` when the API answers that the keystore's credentials are for, `kube.cluster-lost`
 *   when it is silent and the plan knew of no loss.
 */
export async function assertNoExistingCluster(
  { target: { machine }, anew }: Step<'init-control-plane' | 'init-k3s'>,
  begun: boolean,
  lan: Lan,
): Promise<void> {
  if (lan.keys.kubeconfig() === undefined) return
  const kube = await lan.kube()
  try {
    await kube.version()
  } catch (error) {
    if (!(error instanceof Problem)) throw error
    if (anew === true || begun) return
    throw new Problem(
      {
        code: 'kube.cluster-lost',
        what: `there was a cluster ${lan.spec.name}, its API does not answer, and ${machine} has nothing of it`,
        where: machine,
        remedy: `Restore a backup (\`slipway backup restore ${lan.spec.name}\`). Or comment \`/slipway plan\`: the plan of an empty cluster is shown, and waits for your word.`,
        retry: 'later',
      },
      { cause: error },
    )
  }
  throw new Problem({
    code: 'kube.cluster-answers',
    what: `a new cluster was to be started on ${machine}, and ${lan.spec.name} is there and answers`,
    where: machine,
    remedy: 'Comment `/slipway plan`: the plan as it is needed now is shown, and waits for your word.',
    retry: 'later',
  })
}
