import { CREDENTIAL_ACTIONS, type CredentialAction } from '../../../src/core/rotation/credential.ts'
import { IDENTITY_ACTIONS, type IdentityAction } from '../../../src/core/rotation/age-key.ts'
import type { RotationTaskRequest, RotationResult } from '../../../src/core/model/wire.ts'
import type { GitMirror } from '../../agent/git-mirror.ts'
import type { Lan } from '../../clients/lan.ts'
import { rotateCredential } from './rotate-credential.ts'
import { rotateDeployKey } from './rotate-deploy-key.ts'
import { rotateIdentity } from './rotate-identity.ts'

/** What an act of a rotation needs beside the LAN. */
export interface RotationContext {
  /** The runner's own copy of the repository. */
  readonly mirror: GitMirror
  readonly signal: AbortSignal
}

/** Performs one act, of whichever key. @throws Problem that says what keeps it from going on */
export function rotate(order: RotationTaskRequest, hands: RotationContext, lan: Lan): Promise<RotationResult> {
  const { id, act, fingerprint, stamp, old, fresh, commit, component = '' } = order
  const { mirror, signal } = hands
  if (isIdentityAct(act))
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
  if (isCredentialAct(act))
    return rotateCredential({ act, id, component, ...(commit === undefined ? {} : { commit }), mirror, signal }, lan)
  return rotateDeployKey(
    {
      act,
      id,
      ...(fingerprint === undefined ? {} : { fingerprint }),
      ...(stamp === undefined ? {} : { stamp }),
      signal,
    },
    lan,
  )
}

function isIdentityAct(act: RotationTaskRequest['act']): act is IdentityAction {
  return IDENTITY_ACTIONS.some((known) => known === act)
}

function isCredentialAct(act: RotationTaskRequest['act']): act is CredentialAction {
  return CREDENTIAL_ACTIONS.some((known) => known === act)
}
