import { appendFileSync, existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { findRepositoryRoot } from '../../../forge/local/working-copy.ts'
import { parseConfigFile } from '../../../secrets/sops/index.ts'
import type { CommandSpec } from '../../command.ts'
import { identityFile } from '../../secrets/identities.ts'
import { ensureIdentity, RECIPIENT_NAME, restrictIdentityFile } from '../../secrets/own-identity.ts'
import { recoveryCommand } from '../../secrets/recovery-key.ts'
import { optionError } from '../../secrets/process-files.ts'
import { workingDirectory } from '../../secrets/working-directory.ts'
import { writeFileAtomic } from '../../workspace/file-io.ts'

interface InitFlags {
  readonly postQuantum?: true
  readonly name?: string
  readonly recovery?: string
}

export const secretsInit: CommandSpec<InitFlags> = {
  options: [
    ['--name <name>', 'Your name in `.sops.yaml` (default: your user name)'],
    ['--recovery <recipient>', 'An additional recipient whose identity is stored offline'],
    ['--post-quantum', 'Generate a hybrid identity (ML-KEM-768 with X25519); requires sops 3.12 or later'],
  ],
  details:
    'The identity is written with mode 0600 to where `sops` looks for it: `$XDG_CONFIG_HOME/sops/age/keys.txt`, or SOPS_AGE_KEY_FILE. An existing identity is reused. An existing `.sops.yaml` is never changed: if it does not list you or the recovery recipient, the command prints the line to add.',
  output:
    '{ identityFile: string, made: boolean, recipient: string, config: string, written: boolean, named: boolean }',
  exits: { 0: 'success', 1: 'an error occurred' },
  async run(call) {
    const { options, terminal, globals, print, printError, json } = call
    const { environment } = terminal
    const named = environment['SOPS_AGE_KEY_FILE'] ?? ''
    const file = named === '' ? identityFile(environment) : named
    if (file === undefined)
      throw optionError('cannot store an identity: there is no home directory', 'Set HOME or SOPS_AGE_KEY_FILE.')
    const recovery = options.recovery
    if (recovery !== undefined && !/^age1[02-9ac-hj-np-z]{20,}$/.test(recovery))
      // Do not quote the value: users sometimes pass the secret identity by mistake.
      throw optionError(
        'the value of --recovery is not an age recipient',
        'Pass the public key, which starts with age1.',
      )
    const { recipient, made } = await ensureIdentity(file, { hybrid: options.postQuantum === true })
    const exposure = restrictIdentityFile(file)
    if (exposure !== undefined) printError(`! ${exposure}\n`)
    print(`${made ? '+' : '·'} ${file}${made ? '' : ' (unchanged)'}\n  your recipient: ${recipient}\n`)

    const copy = await findRepositoryRoot(workingDirectory({ globals, terminal }))
    const path = join(copy.root, '.sops.yaml')
    const who = options.name ?? environment['USER'] ?? environment['LOGNAME'] ?? 'me'
    if (!RECIPIENT_NAME.test(who))
      throw optionError(
        'the name is not valid for a comment in .sops.yaml',
        'Pass --name with up to 40 letters, digits, spaces or the characters _.@-',
      )
    const present = existsSync(path)
    if (!present) writeFileAtomic(path, Buffer.from(newConfig(who, recipient, recovery)))
    const text = readFileSync(path, 'utf8')
    const { config } = parseConfigFile('.sops.yaml', text)
    const recipients = config.rules?.flatMap((rule) => rule.keyGroups.flat()) ?? []
    const isRecipient = (one: string): boolean => recipients.includes(one)
    const isNamed = isRecipient(recipient)
    print(`${present ? '·' : '+'} ${path}${present ? ' (unchanged)' : ''}\n`)
    if (copy.underGit) ignoreIdentities(join(copy.root, '.gitignore'))
    if (!isNamed)
      print(joinInstructions(addInstructions(text, recipient, who), await recoveryCommand(call, recipients)))
    if (recovery !== undefined && !isRecipient(recovery))
      print(recoveryInstructions(addInstructions(text, recovery, 'recovery')))
    if (made) print(backupReminder(file))
    if (!present && recovery === undefined)
      print(
        '\n! Only you can decrypt the files in this repository. Add a recovery recipient and store its identity offline.\n',
      )
    json({ identityFile: file, made, recipient, config: path, written: !present, named: isNamed })
    return 0
  },
}

function newConfig(who: string, recipient: string, recovery: string | undefined): string {
  const group = [
    `          - ${recipient} # ${who}`,
    ...(recovery === undefined ? [] : [`          - ${recovery} # recovery`]),
  ]
  const rule = (path: string, more: readonly string[]): readonly string[] => [
    `  - path_regex: ${path}`,
    ...more,
    '    key_groups:',
    '      - age:',
    ...group,
  ]
  return `${[
    '# Who can decrypt which files. After a change, run: slipway secrets updatekeys .',
    'creation_rules:',
    '  # Kubernetes manifests: only Secret values are encrypted, so the rest can be reviewed and built.',
    ...rule(String.raw`\.sops\.ya?ml$`, ['    encrypted_regex: ^(data|stringData)$']),
    '  # Any other file in a secrets directory: all values are encrypted.',
    ...rule(String.raw`(^|/)secrets/`, []),
  ].join('\n')}\n`
}

const IGNORED = ['keys.txt', '*.agekey']

function ignoreIdentities(path: string): void {
  const before = existsSync(path) ? readFileSync(path, 'utf8') : ''
  const present = new Set(before.split(/\r?\n/).map((line) => line.trim()))
  const missing = IGNORED.filter((line) => !present.has(line))
  if (missing.length > 0)
    appendFileSync(path, `${before === '' || before.endsWith('\n') ? '' : '\n'}${missing.join('\n')}\n`)
}

/**
 * Instructions for adding a recipient in the style that `.sops.yaml` already uses: a list or a comma-separated string.
 */
function addInstructions(config: string, recipient: string, who: string): string {
  return /^ *(?:- )?age: *[^ #\n]/m.test(config)
    ? `Add this to the end of each age: in .sops.yaml:   ,${recipient}`
    : `Add this to the rules in .sops.yaml:   - ${recipient} # ${who}`
}

/** @param recovery - The command to run if the recovery key is available. */
function joinInstructions(add: string, recovery: string | undefined): string {
  return [
    '',
    'You are not a recipient yet. On a branch:',
    `  1. ${add}`,
    recovery === undefined
      ? '  2. Fetch your recovery key and run: SOPS_AGE_KEY_FILE=RECOVERY_KEY slipway secrets updatekeys .\n     In a team, an existing recipient can run that command with their own key.'
      : `  2. Grant yourself access with the recovery key: ${recovery}`,
    '',
  ].join('\n')
}

function recoveryInstructions(add: string): string {
  return [
    '',
    'The recovery recipient cannot decrypt anything yet:',
    `  1. ${add}`,
    '  2. Update the existing files: slipway secrets updatekeys .',
    '',
  ].join('\n')
}

function backupReminder(file: string): string {
  return [
    '',
    `Back up ${file} now. It cannot be recreated, and without it you cannot decrypt your files.`,
    '  - Store its AGE-SECRET-KEY line in a password manager, or on paper in a safe.',
    '  - Never put it in this repository, a chat or an email.',
    '',
  ].join('\n')
}
