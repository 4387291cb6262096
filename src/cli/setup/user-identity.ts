import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import type { NamedRecipient } from '../../../templates/starters/repository.ts'
import { Problem } from '../../core/base/problem.ts'
import { readFromDisk } from '../../forge/local/working-copy.ts'
import { identityFile, isExposed, Keyring } from '../secrets/identities.ts'
import { ensureIdentity, RECIPIENT_NAME, recipientsOf } from '../secrets/own-identity.ts'
import { RECOVERY_FILE, recipientsIn } from '../secrets/recovery-key.ts'
import type { SetupContext } from './site.ts'
import { ignoreLocally } from './write-runner-file.ts'

/**
 * The user's own age recipient, so that they can read their Secrets once the recovery key is in a safe. It is an
 * identity that sops finds already, or a new one. `undefined` if none can be stored.
 * @param recovery - These do not count, even if their identity is at hand today.
 */
export async function userRecipient(
  { call: { terminal }, dialog, root }: SetupContext,
  recovery: readonly string[],
): Promise<NamedRecipient | undefined> {
  const { environment, cwd } = terminal
  const login = environment['USER'] ?? environment['LOGNAME'] ?? ''
  const name = RECIPIENT_NAME.test(login) ? login : 'me'
  const named = environment['SOPS_AGE_KEY_FILE'] ? resolve(cwd, environment['SOPS_AGE_KEY_FILE']) : undefined
  const usual = identityFile(environment)
  for (const file of [named, usual])
    if (file !== undefined && isExposed(file)) dialog.warn(`Other users can read ${file}. Run chmod 600 on it.`)
  const present = (await recipientsOf(new Keyring(terminal).identities)).find((one) => !recovery.includes(one))
  if (present !== undefined) {
    dialog.done(`Secrets will be encrypted to your existing age identity, ${present}`)
    return { name, recipient: present }
  }
  // An existing file that the variable names may be the recovery key, which is about to leave this machine.
  const file = named !== undefined && !existsSync(named) ? named : usual
  if (file === undefined) return undefined
  try {
    const { recipient } = await ensureIdentity(file, { except: recovery })
    await ignoreLocally(root, file)
    dialog.done(`Created your age identity in ${file}. It decrypts your Secrets, so keep it private.`)
    return { name, recipient }
  } catch (error) {
    const isSystemError = error instanceof Error && 'syscall' in error
    if (!(error instanceof Problem) && !isSystemError) throw error
    dialog.warn(`Cannot add an age identity to ${file}: ${error instanceof Problem ? error.what : error.message}`)
    return undefined
  }
}

/** Tells the user to move the recovery key away, and what to do first if it is the only key that they have. */
export async function warnAboutRecoveryKey({ call, dialog, root }: SetupContext): Promise<void> {
  const file = join(root, RECOVERY_FILE)
  if (!existsSync(file)) return
  dialog.warn(`${RECOVERY_FILE} decrypts all secrets and backups. Move it to a safe place off this machine.`)
  const recovery = await recipientsIn(file)
  const config = readFromDisk(root, '.sops.yaml') ?? ''
  const own = await recipientsOf(new Keyring(call.terminal).identities)
  if (!own.some((one) => !recovery.includes(one) && config.includes(one)))
    dialog.warn(
      `No key of your own is in .sops.yaml. To read Secrets without the recovery key, first run: ${call.invocation} secrets init`,
    )
}
