import { componentsOf } from '../../templates/components/index.ts'
import type { Component } from '../core/model/component.ts'
import { type PlacedCredential, encryptedSecretFile } from '../core/encrypted-secret.ts'
import type { ClusterSpec } from '../core/spec/cluster-spec.ts'

/** Credentials that a component of a cluster declares, each with the sealed file where it stands. */
export function credentialsOf(
  spec: ClusterSpec,
  component: string,
): readonly (PlacedCredential & { readonly file: string; readonly component: Component })[] {
  return componentsOf(spec)
    .filter(({ name }) => name === component)
    .flatMap((one) =>
      (one.credentials ?? []).map((credential) => ({
        ...credential,
        namespace: one.namespace,
        file: encryptedSecretFile(spec, { ...credential, namespace: one.namespace }),
        component: one,
      })),
    )
}

/** Whether only a person can replace it: one that was asked for, or that is read by pods of which nothing is known here. */
export function needsManualRotation({
  keys,
  component: { source },
}: ReturnType<typeof credentialsOf>[number]): boolean {
  const knowsReaders = source.from === 'objects' && source.objects.some(({ kind }) => kind === 'Deployment')
  return !knowsReaders || keys.some(({ from }) => from === 'asked')
}
