import { readFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { findRepositoryRoot } from '../../forge/local/working-copy.ts'
import { ageRecipient } from '../../secrets/age.ts'
import { parseIdentities } from '../../secrets/sops/recipient.ts'
import { shellQuote } from '../call.ts'
import type { Call } from '../call.ts'
import { workingDirectory } from './working-directory.ts'

/** Where `slipway init` stores the private recovery key until the user moves it somewhere safe. Git ignores it. */
export const RECOVERY_FILE = '.slipway/recovery.agekey'

/**
 * The command that uses the recovery key to re-encrypt all files to the recipients now in `.sops.yaml`. The key is
 * never used automatically: it belongs in a safe, so nothing may depend on it being here.
 * @returns undefined if the key is absent or matches none of the recipients.
 */
export async function recoveryCommand(
  call: Pick<Call<unknown>, 'globals' | 'terminal' | 'invocation'>,
  recipients: readonly string[],
): Promise<string | undefined> {
  const directory = workingDirectory(call)
  const { root } = await findRepositoryRoot(directory)
  const file = join(root, RECOVERY_FILE)
  if (!(await recipientsIn(file)).some((one) => recipients.includes(one))) return undefined
  // The variable's path is relative to the shell's directory, while arguments are relative to -C.
  const key = relative(call.terminal.cwd, file)
  return `SOPS_AGE_KEY_FILE=${shellQuote(key)} ${call.invocation} secrets updatekeys -y ${shellQuote(relative(directory, root) || '.')}`
}

/** The recipients of the identities in a key file. */
export async function recipientsIn(file: string): Promise<readonly string[]> {
  try {
    return await Promise.all(parseIdentities(readFileSync(file, 'utf8'), { file }).map(ageRecipient))
  } catch {
    // The file is missing or is not a key, so there is nothing to suggest.
    return []
  }
}
