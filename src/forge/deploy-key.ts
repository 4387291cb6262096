import { Problem } from '../core/model/problem.ts'
import { sameSshKey } from '../secrets/ssh-key.ts'
import type { DeployKey } from '../ports/forge.ts'

/** The listed key that has this id and this very public key: an id alone could be somebody else's by now. */
export function heldBy(
  listed: readonly DeployKey[],
  key: { readonly id: string; readonly publicKey: string },
): DeployKey | undefined {
  return listed.find(({ id, publicKey }) => id === key.id && sameSshKey(publicKey, key.publicKey))
}

/**
 * Removes what a look finds, and looks again: an answer that was lost may have had its effect, and one that came may
 * not have had it.
 * @throws Problem `forge.deploy-key-stays`, or what the forge says.
 */
export async function removed(
  look: () => Promise<DeployKey | undefined>,
  remove: () => Promise<void>,
): Promise<'removed' | 'absent'> {
  if ((await look()) === undefined) return 'absent'
  let refusal: unknown
  try {
    await remove()
  } catch (error) {
    refusal = error
  }
  const left = await look()
  if (left === undefined) return 'removed'
  if (refusal !== undefined) throw refusal
  throw new Problem({
    code: 'forge.deploy-key-stays',
    what: `the forge still lists deploy key "${left.title}" after it was removed`,
    remedy: 'Remove it at the forge by hand; it is looked for again.',
    retry: 'later',
  })
}
