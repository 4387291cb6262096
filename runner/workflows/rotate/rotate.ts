import { CREDENTIAL_ACTIONS, type CredentialAction } from '../../../src/core/rotation/credential.ts'
import { IDENTITY_ACTIONS, type IdentityAction } from '../../../src/core/rotation/age-key.ts'
import type { RotationTaskRequest, RotationResult } from '../../../src/core/model/wire.ts'
import type { GitMirror } from '../../clients/git-mirror.ts'
import type { Lan } from '../../lan/lan.ts'
import { rotateCredential } from './rotate-credential.ts'
import { rotateDeployKey } from './rotate-deploy-key.ts'
import { rotateIdentity } from './rotate-identity.ts'

/** What a rotation action needs in addition to the LAN. */
export interface RotationContext {
  /** The runner's own copy of the repository. */
  readonly mirror: GitMirror
  readonly signal: AbortSignal
}

/** Performs one action of any kind of rotation. @throws Problem if the rotation cannot continue. */
export function rotate(request: RotationTaskRequest, context: RotationContext, lan: Lan): Promise<RotationResult> {
  const { id, act, fingerprint, stamp, old, fresh, commit, component = '' } = request
  const { mirror, signal } = context
  if (isIdentityAction(act))
    return rotateIdentity(
      {
        act,
        id,
        ...(old === undefined ? {} : { old }),
        ...(fresh === undefined ? {} : { fresh }),
        ...(commit === undefined ? {} : { commit }),
        mirror,
        signal,
      },
      lan,
    )
  if (isCredentialAction(act))
    return rotateCredential({ act, id, component, ...(commit === undefined ? {} : { commit }), mirror, signal }, lan)
  return rotateDeployKey(
    {
      act,
      id,
      ...(fingerprint === undefined ? {} : { fingerprint }),
      ...(stamp === undefined ? {} : { stamp }),
      ...(request.manual && { manual: true }),
      signal,
    },
    lan,
  )
}

function isIdentityAction(act: RotationTaskRequest['act']): act is IdentityAction {
  return IDENTITY_ACTIONS.some((known) => known === act)
}

function isCredentialAction(act: RotationTaskRequest['act']): act is CredentialAction {
  return CREDENTIAL_ACTIONS.some((known) => known === act)
}
