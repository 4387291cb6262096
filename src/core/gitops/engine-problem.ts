import type { EngineStatus } from '../model/facts.ts'
import type { ProblemFields } from '../base/problem.ts'
import type { EngineName } from '../spec/cluster-spec.ts'

export const ENGINE_TITLES: Readonly<Record<EngineName, string>> = { flux: 'Flux', argocd: 'Argo CD', fleet: 'Fleet' }

/** Remedies by controller message. The first match wins. */
const REMEDIES: readonly (readonly [RegExp, (cluster: string) => string])[] = [
  [
    /key mismatch|knownhosts|host key/i,
    () =>
      "The Git server's SSH host key does not match. If the key really changed, update the known hosts. Otherwise find out which server is responding.",
  ],
  [
    /unable to authenticate|permission denied|publickey/i,
    (cluster) =>
      `The deploy key was rejected and may have been removed from the repository. Comment \`/slipway rotate keys ${cluster}\`, or run \`slipway keys rotate ${cluster}\`, to give the cluster a new one.`,
  ],
  [
    /path not found|path does not exist|no such file/i,
    (cluster) =>
      `A directory or file is not in the repository. Add it and merge. If it belongs to the bundle, \`slipway render ${cluster}\` writes it.`,
  ],
  [
    /namespaces? "[^"]+" not found/i,
    () =>
      'The namespace does not exist. Add it to your manifests, or delete the objects that use it, such as the encrypted Secret of a removed component.',
  ],
  [
    /configuring decryption is required/i,
    () =>
      'Decryption is not enabled for this file. Set gitops.secrets.sops, or spec.decryption if your own Kustomization applies it.',
  ],
  [
    /decryption (?:failed|error)|failed to decrypt|sops data key|identity did not match/i,
    () => "A file is not encrypted to this cluster's recipient. Check .sops.yaml and re-encrypt the file.",
  ],
]

/**
 * The engine's failure with a remedy that matches its message, or `undefined` if it has not failed.
 * @param cluster - The cluster's name, for commands in the remedy.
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
    what: cannotApply(engine, message),
    remedy: remedyFor(status, cluster),
    retry: 'later',
  }
}

function remedyFor({ reason, message = '' }: EngineStatus, cluster: string): string {
  // The facts of earlier releases have the reason only in their message.
  if ((reason ?? /^SopsSecret \S+: (\w+)/.exec(message)?.[1]) === 'OperatorNotRunning')
    return 'sops-secrets-operator is not running. Check its Deployment and its pod.'
  return (
    REMEDIES.find(([pattern]) => pattern.test(message))?.[1](cluster) ??
    'Fix the manifest named in the error and merge the change.'
  )
}

/** An engine's message for a comment. An error from applying can quote a Secret, so only its object and reason remain. */
export function publicMessage({ object, reason, message, quotable }: Omit<EngineStatus, 'state'>): string {
  if (quotable === true && message !== undefined) return message
  const subject = [object, reason].filter((part) => part !== undefined).join(': ')
  return `${subject === '' ? '' : `${subject}; `}\`slipway status\` shows the message`
}

/** {@link engineProblem} for a comment. */
export function publicEngineProblem(
  engine: EngineName,
  status: EngineStatus | undefined,
  cluster: string,
): ProblemFields | undefined {
  const problem = engineProblem(engine, status, cluster)
  return problem && { ...problem, what: cannotApply(engine, publicMessage(status ?? {})) }
}

function cannotApply(engine: EngineName, message: string): string {
  return `${ENGINE_TITLES[engine]} cannot apply the repository: ${message}`
}
