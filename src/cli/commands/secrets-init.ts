import { appendFileSync, chmodSync, existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { Problem } from '../../core/problem.ts'
import { openFolder } from '../../forge/local/working-copy.ts'
import { ageRecipient, newAgeKey, newHybridAgeKey } from '../../secrets/age.ts'
import { parseIdentities, placedConfig } from '../../secrets/sops/index.ts'
import type { CommandSpec } from '../command.ts'
import { identityFile, isExposed } from '../secrets/identities.ts'
import { recoveryCommand } from '../secrets/recovery-key.ts'
import { wrongOption, workFolderOf } from '../secrets/sealed-files.ts'
import { writeWhole } from '../secrets/whole-file.ts'

interface InitFlags {
  readonly postQuantum?: true
  readonly name?: string
  readonly recovery?: string
}

export const secretsInit: CommandSpec<InitFlags> = {
  options: [
    ['--name <name>', 'what to call you in `.sops.yaml`; default: your account'],
    ['--recovery <recipient>', 'another recipient, whose identity lies in a safe'],
    ['--post-quantum', 'make a hybrid identity (ML-KEM-768 with X25519), which sops 3.12 and newer open'],
  ],
  details:
    'The identity goes where `sops` looks for it: `$XDG_CONFIG_HOME/sops/age/keys.txt`, or SOPS_AGE_KEY_FILE, readable by you alone. One that is there is kept. A `.sops.yaml` that is there is never changed: when it does not name you or the recovery recipient, the line to add is shown.',
  output:
    '{ identityFile: string, made: boolean, recipient: string, config: string, written: boolean, named: boolean }',
  exits: { 0: 'done', 1: 'a problem' },
  async run(call) {
    const { options, terminal, globals, say, note, json } = call
    const { environment } = terminal
    const named = environment['SOPS_AGE_KEY_FILE'] ?? ''
    const file = named === '' ? identityFile(environment) : named
    if (file === undefined)
      throw wrongOption('there is no home folder to keep an identity in', 'Set HOME or SOPS_AGE_KEY_FILE.')
    const recovery = options.recovery
    if (recovery !== undefined && !/^age1[02-9ac-hj-np-z]{20,}$/.test(recovery))
      // Not quoted: people mix up the two halves, and the other one is a secret.
      throw wrongOption('the value of --recovery is no age recipient', 'Give the public half, which begins with age1.')
    const { recipient, made } = await identityIn(file, options.postQuantum === true)
    if (isExposed(file)) {
      chmodSync(file, 0o600)
      note(
        `! ${file} could be read by others on this machine. It is for you alone now; if others use it, make a new identity.\n`,
      )
    }
    say(`${made ? '+' : '·'} ${file}${made ? '' : ' (kept as it was)'}\n  your recipient: ${recipient}\n`)

    const copy = await openFolder(workFolderOf({ globals, terminal }))
    const path = join(copy.root, '.sops.yaml')
    const who = options.name ?? environment['USER'] ?? environment['LOGNAME'] ?? 'me'
    if (!/^[\w.@ -]{1,40}$/.test(who))
      throw wrongOption('the name has characters that do not fit in a comment', 'Use --name.')
    const present = existsSync(path)
    if (!present) writeWhole(path, Buffer.from(newConfig(who, recipient, recovery)))
    const text = readFileSync(path, 'utf8')
    const { config } = placedConfig('.sops.yaml', text)
    const recipients = config.rules?.flatMap((rule) => rule.keyGroups.flat()) ?? []
    const isRecipient = (one: string): boolean => recipients.includes(one)
    const isNamed = isRecipient(recipient)
    say(`${present ? '·' : '+'} ${path}${present ? ' (kept as it was)' : ''}\n`)
    if (copy.underGit) ignoreIdentities(join(copy.root, '.gitignore'))
    if (!isNamed) say(joining(adding(text, recipient, who), await recoveryCommand(call, recipients)))
    if (recovery !== undefined && !isRecipient(recovery)) say(recovering(adding(text, recovery, 'recovery')))
    if (made) say(backup(file))
    if (!present && recovery === undefined)
      say('\n! Nobody but you can open what is sealed here. Name a second recipient, on paper in a safe.\n')
    json({ identityFile: file, made, recipient, config: path, written: !present, named: isNamed })
    return 0
  },
}

/** The person's recipient; a pair is made when there is none yet. */
async function identityIn(
  file: string,
  hybrid: boolean,
): Promise<{ readonly recipient: string; readonly made: boolean }> {
  if (existsSync(file)) {
    if (!statSync(file).isFile())
      throw new Problem({
        code: 'secrets.identity',
        what: 'this is no file',
        where: file,
        remedy: 'Move it away.',
        retry: 'never',
      })
    const first = parseIdentities(readFileSync(file, 'utf8'), { file }).find((identity) =>
      identity.toUpperCase().startsWith('AGE-SECRET-KEY-'),
    )
    if (first !== undefined) return { recipient: await ageRecipient(first), made: false }
  }
  const pair = hybrid ? await newHybridAgeKey() : await newAgeKey()
  mkdirSync(dirname(file), { recursive: true, mode: 0o700 })
  const text = `# public key: ${pair.recipient}\n${pair.identity}\n`
  // A file without an identity may hold a person's remarks.
  if (existsSync(file)) appendFileSync(file, text)
  else writeFileSync(file, text, { flag: 'wx', mode: 0o600 })
  chmodSync(file, 0o600)
  return { recipient: pair.recipient, made: true }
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
    '# Who can open what. After a change: slipway secrets updatekeys .',
    'creation_rules:',
    '  # Kubernetes manifests: only what a Secret hides is encrypted, so that the rest can be read and built.',
    ...rule(String.raw`\.sops\.ya?ml$`, ['    encrypted_regex: ^(data|stringData)$']),
    '  # Anything else in a folder called secrets, as a whole.',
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

/** How a recipient comes into a `.sops.yaml`, in the form that its rules have: one a line, or one text with commas. */
function adding(config: string, recipient: string, who: string): string {
  return /^ *(?:- )?age: *[^ #\n]/m.test(config)
    ? `Add this to the end of each age: in .sops.yaml:   ,${recipient}`
    : `Add this to the rules in .sops.yaml:   - ${recipient} # ${who}`
}

/** @param recovery - Command for whoever has the recovery key at hand. */
function joining(add: string, recovery: string | undefined): string {
  return [
    '',
    'You are not among the recipients yet. On a branch:',
    `  1. ${add}`,
    recovery === undefined
      ? '  2. Ask somebody who is among them to run on that branch: slipway secrets updatekeys .'
      : `  2. Let yourself in with the recovery key: ${recovery}`,
    '',
  ].join('\n')
}

function recovering(add: string): string {
  return [
    '',
    'The recovery recipient cannot open anything yet:',
    `  1. ${add}`,
    '  2. Seal what is there to it, too: slipway secrets updatekeys .',
    '',
  ].join('\n')
}

function backup(file: string): string {
  return [
    '',
    `Back up ${file} now: who loses it can open nothing, and nobody can make it again.`,
    '  - Put its AGE-SECRET-KEY line into a password manager, or on paper in a safe.',
    '  - Never into this repository, a chat or a mail.',
    '',
  ].join('\n')
}
