import type { EngineStatus } from './model/facts.ts'
import type { ProblemFields } from './model/problem.ts'
import type { EngineName } from './spec/cluster-spec.ts'

export const ENGINE_TITLES: Readonly<Record<EngineName, string>> = { flux: 'Flux', argocd: 'Argo CD', fleet: 'Fleet' }

/** What the controllers say, by what a person can do about it. The first that fits counts. */
const REMEDIES: readonly (readonly [RegExp, (cluster: string) => string])[] = [
  [
    /key mismatch|knownhosts|host key/i,
    () =>
      "The forge's SSH host key is not the one expected. If it was really changed, update the known hosts; otherwise find out who answers.",
  ],
  [
    /unable to authenticate|permission denied|publickey/i,
    (cluster) =>
      `The deploy key is not accepted: it may be gone from the forge. Comment \`/slipway rotate keys ${cluster}\`, or run \`slipway keys rotate ${cluster}\`, to give the cluster a new one.`,
  ],
  [/path not found|no such file/i, () => 'A folder or file that the bundle names is not in the repository: merge it.'],
  [
    /namespaces? "[^"]+" not found/i,
    () =>
      'Nothing makes this namespace: describe it among your manifests, or take out what stands in it, such as the sealed Secret of a component that is gone.',
  ],
  [
    /configuring decryption is required/i,
    () =>
      'What applies this file opens none: set gitops.secrets.sops, or spec.decryption of a Kustomization of your own.',
  ],
  [
    /decryption (?:failed|error)|failed to decrypt|sops data key|identity did not match/i,
    () => "A sealed file is not sealed to this cluster's recipient: see .sops.yaml and seal it again.",
  ],
]

/**
 * An engine's failure with the remedy that its words call for; `undefined` while it has not failed.
 * @param cluster - Its name, for the commands in the remedy.
 */
export function engineProblem(
  engine: EngineName,
  status: EngineStatus | undefined,
  cluster: string,
): ProblemFields | undefined {
  if (status?.state !== 'failed') return undefined
  const message = status.message ?? ''
  return {
    code: 'gitops.failed',
    what: `${ENGINE_TITLES[engine]} cannot apply the repository: ${message}`,
    remedy:
      REMEDIES.find(([pattern]) => pattern.test(message))?.[1](cluster) ??
      'Mend the manifest that it names in a new pull.',
    retry: 'later',
  }
}
