import type { Command } from '../../core/policy/comment-command.ts'
import { Problem } from '../../core/base/problem.ts'
import { inlineCode, plainText } from '../../core/report/escape.ts'
import { describeIdentityRotation } from '../../core/report/rotation/age-key.ts'
import { pullRequestPrefix } from '../../core/report/pull-request-prefix.ts'
import { describeRotation } from '../../core/report/rotation/deploy-key.ts'
import { shortFingerprint, revocationImpact } from '../../core/rotation/deploy-key.ts'
import { REMOVE_KEY } from '../../core/rotation/manual-deploy-key.ts'
import type { RepoRef } from '../../ports/forge.ts'
import type { App } from '../app.ts'
import { requestTerm } from '../forge-terms.ts'
import { keyToRevoke, revokeDeployKey } from './revoke-deploy-key.ts'
import { requestRotation, rotationOf } from './deploy-key.ts'
import { requestCredentialRotation } from './credential.ts'
import { requestIdentityRotation, identityRotationOf } from './age-key.ts'

/** Starts rotating a cluster's deploy key and returns the reply. */
export async function rotateKeys(
  app: App,
  repo: RepoRef,
  pull: number,
  cluster: string,
  login: string,
): Promise<string> {
  return replyFor(cluster, async () => {
    await requestRotation(app, repo, cluster, { kind: 'person', login, pull })
    const document = await rotationOf(app, repo, cluster)
    return document ? describeRotation(document.rotation) : 'there is no rotation yet.'
  })
}

/** Starts rotating a cluster's age key and returns the reply. */
export async function rotateSecrets(
  app: App,
  repo: RepoRef,
  pull: number,
  cluster: string,
  login: string,
  remove?: string,
): Promise<string> {
  return replyFor(cluster, async () => {
    await requestIdentityRotation(app, repo, cluster, { kind: 'person', login, pull }, remove)
    const document = await identityRotationOf(app, repo, cluster)
    return document
      ? describeIdentityRotation(document.rotation, pullRequestPrefix(repo.forge))
      : 'there is no rotation yet.'
  })
}

/** Starts rotating a component's credential and returns the reply. */
export async function rotateComponent(
  app: App,
  repo: RepoRef,
  pull: number,
  cluster: string,
  component: string,
  login: string,
): Promise<string> {
  return replyFor(cluster, async () => {
    const outcome = await requestCredentialRotation(app, repo, cluster, component, { kind: 'person', login, pull })
    return outcome === 'started'
      ? `Slipway will open a ${requestTerm(repo)} with a new credential for ${inlineCode(component)}.`
      : `the credential of ${inlineCode(component)} was already being rotated.`
  })
}

/**
 * Explains the impact of revoking a deploy key, and revokes it once a user confirms with its short fingerprint. Any
 * authorized user may confirm, because a leak cannot wait for the one who asked. The fingerprint guards against the
 * wrong key, and the policy, checked for both comments, against the wrong user.
 */
export async function revokeKeys(
  app: App,
  repo: RepoRef,
  pull: number,
  { cluster, confirm }: Extract<Command, { kind: 'revoke' }>,
  login: string,
): Promise<string> {
  return replyFor(cluster, async () => {
    const fingerprint = await keyToRevoke(app, repo, cluster)
    const code = shortFingerprint(fingerprint)
    if (confirm === undefined)
      return [
        'revoking its deploy key now has these effects:\n',
        ...revocationImpact(cluster).map((line) => `- ${plainText(line)}`),
        `\nComment \`/slipway revoke keys ${cluster} ${code}\` to confirm. \`/slipway rotate keys ${cluster}\` replaces the key without an interruption.`,
      ].join('\n')
    if (confirm !== code)
      return `${inlineCode(confirm)} does not match its current key, so nothing was revoked. Comment \`/slipway revoke keys ${cluster}\` to see the current key.`
    const revoked = await revokeDeployKey(app, repo, cluster, fingerprint, { kind: 'compromise', login, pull })
    if (revoked.gone) return 'its deploy key was revoked. The run comment shows its replacement.'
    if (revoked.problem?.code === REMOVE_KEY)
      return `**its key still works**: ${plainText(revoked.problem.what)}. ${plainText(revoked.problem.remedy ?? '')}`
    const { what, remedy } = revoked.problem ?? { what: 'the removal has not been attempted yet' }
    return `**its key still works** because it could not be removed: ${plainText(what)}. The app will retry.${remedy === undefined ? '' : ` ${plainText(remedy)}`}`
  })
}

async function replyFor(cluster: string, work: () => Promise<string>): Promise<string> {
  try {
    return `${inlineCode(cluster)}: ${await work()}`
  } catch (error) {
    if (!(error instanceof Problem)) throw error
    const remedy = error.remedy === undefined ? '' : ` ${plainText(error.remedy)}`
    return `${inlineCode(cluster)}: ${plainText(error.what)}.${remedy}`
  }
}
