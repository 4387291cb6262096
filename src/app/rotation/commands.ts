import type { Command } from '../../core/policy/comment-command.ts'
import { Problem } from '../../core/model/problem.ts'
import { inlineCode, plainText } from '../../core/report/escape.ts'
import { describeIdentityRotation } from '../../core/report/age-key-rotation.ts'
import { pullRequestPrefix } from '../../core/report/pull-request-prefix.ts'
import { describeRotation } from '../../core/report/deploy-key-rotation.ts'
import { shortFingerprint, revocationImpact } from '../../core/rotation/deploy-key.ts'
import type { RepoRef } from '../../ports/forge.ts'
import type { App } from '../app.ts'
import { revokeDeployKey } from './revoke-deploy-key.ts'
import { requestRotation, keyInUse, rotationOf } from './deploy-key.ts'
import { requestCredentialRotation } from './credential.ts'
import { requestIdentityRotation, identityRotationOf } from './age-key.ts'

/** Starts the replacement of a cluster's deploy key, and says how it stands. */
export async function rotateKeys(
  app: App,
  repo: RepoRef,
  pull: number,
  cluster: string,
  login: string,
): Promise<string> {
  return told(cluster, async () => {
    await requestRotation(app, repo, cluster, { kind: 'person', login, pull })
    const document = await rotationOf(app, repo, cluster)
    return document ? describeRotation(document.rotation) : 'nothing was asked of it yet.'
  })
}

/** Starts the replacement of a cluster's age identity, and says how it stands. */
export async function rotateSecrets(
  app: App,
  repo: RepoRef,
  pull: number,
  cluster: string,
  login: string,
): Promise<string> {
  return told(cluster, async () => {
    await requestIdentityRotation(app, repo, cluster, { kind: 'person', login, pull })
    const document = await identityRotationOf(app, repo, cluster)
    return document
      ? describeIdentityRotation(document.rotation, pullRequestPrefix(repo.forge))
      : 'nothing was asked of it yet.'
  })
}

/** Starts the replacement of a component's credential. */
export async function rotateComponent(
  app: App,
  repo: RepoRef,
  pull: number,
  cluster: string,
  component: string,
  login: string,
): Promise<string> {
  return told(cluster, async () => {
    const asked = await requestCredentialRotation(app, repo, cluster, component, { kind: 'person', login, pull })
    return asked === 'started'
      ? `a new credential for ${inlineCode(component)} comes as a pull.`
      : `the credential of ${inlineCode(component)} is being replaced already.`
  })
}

/**
 * Says what taking a key away breaks, and does it when somebody repeats the key's own letters. That may be another person
 * than the one who asked: whoever may do it may also do it at once, and a leak does not wait for who has gone to bed. The
 * letters guard against the wrong key, the policy against the wrong person, at each of the two comments.
 */
export async function revokeKeys(
  app: App,
  repo: RepoRef,
  pull: number,
  { cluster, confirm }: Extract<Command, { kind: 'revoke' }>,
  login: string,
): Promise<string> {
  return told(cluster, async () => {
    const { fingerprint } = await keyInUse(app, repo, cluster)
    const code = shortFingerprint(fingerprint)
    if (confirm === undefined)
      return [
        'taking its deploy key away at once has these effects:\n',
        ...revocationImpact(cluster).map((line) => `- ${plainText(line)}`),
        `\nComment \`/slipway revoke keys ${cluster} ${code}\` to do it. \`/slipway rotate keys ${cluster}\` replaces the key without a gap.`,
      ].join('\n')
    if (confirm !== code)
      return `${inlineCode(confirm)} is not the key that it uses now, so nothing was done. Comment \`/slipway revoke keys ${cluster}\` to see which is.`
    const revoked = await revokeDeployKey(app, repo, cluster, fingerprint, { kind: 'compromise', login, pull })
    if (revoked.gone) return 'its key is taken away, and replaced.'
    const { what, remedy } = revoked.problem ?? { what: 'the app has not come to it' }
    return `**its key still works**, since it could not be removed: ${plainText(what)}. The app tries again by itself.${remedy === undefined ? '' : ` ${plainText(remedy)}`}`
  })
}

async function told(cluster: string, work: () => Promise<string>): Promise<string> {
  try {
    return `${inlineCode(cluster)}: ${await work()}`
  } catch (error) {
    if (!(error instanceof Problem)) throw error
    const remedy = error.remedy === undefined ? '' : ` ${plainText(error.remedy)}`
    return `${inlineCode(cluster)}: ${plainText(error.what)}.${remedy}`
  }
}
