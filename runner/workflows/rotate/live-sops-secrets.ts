import { Problem } from '../../../src/core/base/problem.ts'
import { SOPS_OPERATOR } from '../../../src/core/gitops/sops-operator.ts'
import { decryptionSymptom, dependentsOf } from '../../../src/core/health/sops-secret.ts'
import type { KubeObject } from '../../../src/core/model/component.ts'
import { listSopsSecrets, sopsOperators } from '../../cluster/read-sops-secrets.ts'
import type { ClusterLan } from '../../lan/lan.ts'

/** SopsSecrets listed in one message. */
const MAX_LISTED = 5

export const KEY_IN_USE = 'rotation.key-in-use'

/** The SopsSecrets that the cluster's age identities are for. Flux stores no ciphertext in the cluster. */
export async function liveSopsSecrets(lan: ClusterLan): Promise<readonly KubeObject[]> {
  return lan.spec.gitops.engine === 'flux' ? [] : listSopsSecrets(await lan.kube())
}

/**
 * Makes the kubelet update the operator's mounted identities now, which it does when a pod's annotation changes. Otherwise
 * it takes up to 90 seconds, and the operator cannot decrypt what is merged sooner.
 */
export async function refreshOperatorIdentities(lan: ClusterLan, recipient: string): Promise<void> {
  if (lan.spec.gitops.engine === 'flux') return
  const kube = await lan.kube()
  const { namespace } = SOPS_OPERATOR
  const patch = { metadata: { annotations: { 'slipway.dev/age-recipient': recipient } } }
  for (const { metadata } of await kube.list('v1', 'Pod', { namespace }))
    await kube.patch({ apiVersion: 'v1', kind: 'Pod', namespace, name: metadata.name }, patch)
}

/**
 * Why the SopsSecrets in the cluster do not allow the old identity to be removed. The repository cannot tell: an object
 * may be left over from a deleted file, or come from elsewhere.
 */
export async function sopsSecretObstacle(
  lan: ClusterLan,
  { old, fresh }: { readonly old: string; readonly fresh: string },
): Promise<Problem | undefined> {
  const secrets = await liveSopsSecrets(lan)
  if (secrets.length === 0) return undefined
  const dependents = dependentsOf(old, fresh, secrets)
  const more = dependents.length > MAX_LISTED ? ` and ${dependents.length - MAX_LISTED} more` : ''
  if (dependents.length > 0)
    return new Problem({
      code: KEY_IN_USE,
      what: `${lan.spec.name} still needs its old age key for ${dependents.slice(0, MAX_LISTED).join(', ')}${more}`,
      remedy: `The cluster has both keys. If an object's file was deleted, restore the file, or delete the object with kubectl, which also deletes its Secrets. If it comes from elsewhere, encrypt it to ${fresh} and apply it again.`,
      retry: 'later',
    })
  const symptom = decryptionSymptom(fresh, secrets, await sopsOperators(await lan.kube()))
  if (symptom === undefined) return undefined
  return new Problem({
    code: 'rotation.not-applied',
    what: `${symptom.object}: ${symptom.reason}`,
    remedy: 'The cluster has both keys. Check that sops-secrets-operator is running, and read its log.',
    retry: 'later',
  })
}
