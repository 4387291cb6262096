import type { Component } from '../../src/core/model/component.ts'
import { SOPS_OPERATOR } from '../../src/core/sops-operator.ts'

/** The chart's release for Kubernetes 1.35 and 1.36 (operator 0.21). */
const VERSION = '0.28.0'

/**
 * Decrypts in the cluster where the engine cannot. The runner owns it: its definition has to be there before an engine
 * applies the first `SopsSecret`, and the identity comes from the runner as well.
 */
export function sopsOperator(): Component {
  const { namespace, secret, folder, file } = SOPS_OPERATOR
  return {
    name: 'sops-secrets-operator',
    namespace,
    source: {
      from: 'chart',
      repository: 'https://isindir.github.io/sops-secrets-operator/',
      chart: 'sops-secrets-operator',
      version: VERSION,
      values: {
        secretsAsFiles: [{ name: 'age-identity', mountPath: folder, secretName: secret }],
        extraEnv: [{ name: 'SOPS_AGE_KEY_FILE', value: `${folder}/${file}` }],
        securityContext: { enabled: true },
      },
    },
    waitsFor: [],
    owner: 'runner',
    stateful: false,
    secrets: [secret],
  }
}
