import { componentsOf } from '../../templates/components/index.ts'
import type { Component } from '../core/model/component.ts'
import { type PlacedCredential, encryptedSecretFile } from '../core/encrypted-secret.ts'
import type { ClusterSpec } from '../core/spec/cluster-spec.ts'

/** The credentials that a component declares, each with the path of its encrypted file. */
export function credentialsOf(
  spec: ClusterSpec,
  component: string,
): readonly (PlacedCredential & { readonly file: string; readonly component: Component })[] {
  return componentsOf(spec)
    .filter(({ name }) => name === component)
    .flatMap((owner) =>
      (owner.credentials ?? []).map((credential) => ({
        ...credential,
        namespace: owner.namespace,
        file: encryptedSecretFile(spec, { ...credential, namespace: owner.namespace }),
        component: owner,
      })),
    )
}

/** True if Slipway cannot rotate the credential: the user supplied it, or the pods that read it are unknown. */
export function needsManualRotation({
  keys,
  component: { source },
}: ReturnType<typeof credentialsOf>[number]): boolean {
  const hasKnownConsumers = source.from === 'objects' && source.objects.some(({ kind }) => kind === 'Deployment')
  return !hasKnownConsumers || keys.some(({ from }) => from === 'asked')
}
