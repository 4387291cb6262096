import { sshFingerprint } from '../../../src/secrets/ssh-key.ts'
import type { Action } from '../../executor/action.ts'
import type { Lan } from '../../clients/lan.ts'
import { awaitAccess } from './await-access.ts'

const TIMEOUT_MS = 180_000

/** Registers the deploy key and verifies it with a fetch before the cluster depends on it. */
export const registerDeployKey: Action<'register-deploy-key', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check(_step, lan) {
    const registered = lan.keys.registeredKey()
    if (registered === undefined) return 'needed'
    return registered === (await sshFingerprint((await lan.keys.deployKey()).publicKey)) ? 'done' : 'needed'
  },
  async apply(step, lan, context) {
    const { publicKey } = await lan.keys.deployKeyToRegister()
    const fingerprint = await sshFingerprint(publicKey)
    // The fingerprint in the title distinguishes two keys of one cluster.
    await lan.forge.registerDeployKey(
      `${step.title} ${fingerprint.slice('SHA256:'.length, 'SHA256:'.length + 8)}`,
      publicKey,
    )
    await awaitAccess(lan, undefined, context)
    lan.keys.recordRegisteredKey(fingerprint)
  },
}
