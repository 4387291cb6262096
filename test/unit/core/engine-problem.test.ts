import { expect, test } from 'vitest'
import { engineProblem, publicMessage } from '../../../src/core/gitops/engine-problem.ts'

/** Messages as the controllers write them. */
test.each([
  [
    "kustomize build failed: accumulating resources: accumulation err='accumulating resources from 'db.sops.yaml': open /tmp/kustomization-1/clusters/home/apps/db.sops.yaml: no such file or directory'",
    /is not in the repository\. Add it and merge/,
  ],
  [
    "decryption failed for 'Secret.v1.[noGrp]/app': failed to decrypt and format 'demo/app' Secret data: cannot get sops data key",
    /not encrypted to this cluster's recipient/,
  ],
  [
    'Secret/demo/app is SOPS encrypted, configuring decryption is required for this secret to be reconciled',
    /Set gitops\.secrets\.sops/,
  ],
  [
    "unable to list remote for 'ssh://git@git.example/you/home.git': ssh: handshake failed: ssh: unable to authenticate, attempted methods [none publickey], no supported methods remain",
    /\/slipway rotate keys home`/,
  ],
  ['Secret/valkey/valkey dry-run failed (NotFound): namespaces "valkey" not found', /Add it to your manifests/],
  ['ConfigMap/demo/sops-notes dry-run failed: .data.rev: expected string', /Fix the manifest/],
])('the engine error "%.60s…" gets its remedy', (message, remedy) => {
  expect(engineProblem('flux', { state: 'failed', message }, 'home')?.remedy).toMatch(remedy)
})

test.each([{ reason: 'OperatorNotRunning' }, { message: 'SopsSecret apps/db: OperatorNotRunning' }])(
  'knows of a stopped operator from the field, and from the facts of an earlier release: %j',
  (fields) => {
    expect(engineProblem('argocd', { state: 'failed', ...fields }, 'home')?.remedy).toContain('sops-secrets-operator')
  },
)

test('publishes a message only if it is marked as quotable, however it reads', () => {
  const message = 'GitRepository flux-system: hunter2'
  expect(publicMessage({ message, quotable: true })).toBe(message)
  expect(publicMessage({ message })).not.toContain('hunter2')
  expect(publicMessage({ message, object: 'Bundle a', reason: 'Invalid' })).toMatch(/^Bundle a: Invalid; [^2]*$/)
})
