import type { KubeObject } from './model/component.ts'
import { shortMessage, statusOf, text } from './model/conditions.ts'
import type { DecryptionStatus } from './model/gitops-engine.ts'

/**
 * Engines that do not decrypt SOPS files themselves leave it to sops-secrets-operator, which turns a `SopsSecret` of the
 * repository into Secrets. What its chart and the runner that gives it the identity have to agree on is here.
 * @see https://github.com/isindir/sops-secrets-operator
 */
export const SOPS_OPERATOR = {
  namespace: 'sops-secrets-operator',
  /** Secret with the age identities, mounted as a folder. */
  secret: 'sops-age',
  folder: '/etc/sops-age',
  file: 'keys.txt',
} as const

/**
 * The age identities as the operator reads them, with the namespace that they stand in.
 * @param identities - `AGE-SECRET-KEY-1…` lines; several while one is being replaced.
 */
export function sopsOperatorIdentity(identities: string): readonly KubeObject[] {
  const { namespace, secret, file } = SOPS_OPERATOR
  return [
    { apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace } },
    {
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: { name: secret, namespace },
      type: 'Opaque',
      stringData: { [file]: `${identities}\n` },
    },
  ]
}

/** What the operator turns into Secrets. */
export const SOPS_OPERATOR_KIND = { apiVersion: 'isindir.github.com/v1alpha3', kind: 'SopsSecret' } as const

/** How the operator says that it has opened a `SopsSecret`: one word, and anything else when it could not. */
export const sopsOperatorDecryptor = {
  ...SOPS_OPERATOR_KIND,
  read(object: KubeObject): DecryptionStatus {
    const said = text(statusOf(object)['message'])
    return said === 'Healthy' ? { decrypted: true } : { decrypted: false, ...(said && { message: shortMessage(said) }) }
  },
} as const
