import { readJsonValue } from '../../../secrets/sops/formats/json.ts'
import { Problem } from '../../../core/base/problem.ts'
import { sopsSecretProblems } from '../../../secrets/check/sops-secret.ts'
import { writePlain } from '../../../secrets/sops/formats/index.ts'
import { parseKeyPath, withNode, withoutNode } from '../../../secrets/sops/key-path.ts'
import { locateForWriting } from '../../../secrets/sops/locate.ts'
import { assertEncryptedAt } from '../../../secrets/sops/selection-check.ts'
import { changeTree } from '../../../secrets/sops/encrypted-file.ts'
import { get, type Mapping, type Node } from '../../../secrets/sops/tree.ts'
import type { CommandSpec } from '../../command.ts'
import { SOPS_EXITS } from '../../secrets/exit-status.ts'
import { processFiles, READ_OPTIONS, optionError, type FileFlags } from '../../secrets/process-files.ts'

interface SetFlags extends FileFlags {
  readonly asJson?: true
  readonly generate?: string
}

/** Bounds for `--generate`, in bytes. 32 is enough for any key. */
const MIN_GENERATED = 16
const MAX_GENERATED = 1024

export const secretsSet: CommandSpec<SetFlags> = {
  arguments: '<file> <path>',
  argumentText: ['An encrypted file', 'A key path: `\'["stringData"]["password"]\'` or `stringData.password`'],
  options: [
    ['--as-json', 'Parse the value as JSON instead of using it as a string'],
    ['--generate <bytes>', 'Generate a random value of this many bytes, in base64url, without printing it'],
    ...READ_OPTIONS.filter(([flags]) => !flags.startsWith('--filename')),
  ],
  details:
    'The command prompts for the value without echoing it, or reads it from standard input and strips one trailing newline. It does not accept the value as an argument, because other users of the machine can see arguments. In a SopsSecret, `stringData.password` means the template that has this key, or the only one; `spec.secretTemplates[1].stringData.password` names another.',
  output: '{ files: { file: string, outcome: string }[], problems: Problem[] }',
  exits: SOPS_EXITS,
  async run(call) {
    const [file = '', pathText = ''] = call.args
    const path = parseKeyPath(pathText, { file })
    const value = await valueOf(call)
    return processFiles({ ...call, args: [file] }, 'replace', async (encrypted, keys) => {
      const where = { file }
      const { changed, content } = await changeTree(
        encrypted.content,
        (documents, selection) => {
          const { document, path: target, overriddenBy } = locateForWriting(documents, path, where)
          const before = documents[document]
          if (before === undefined) return []
          const cleared = (overriddenBy && withoutNode(before, overriddenBy, where)) ?? before
          const tree = withNode(cleared, target, value, where)
          assertEncryptedAt(tree, target, value, selection, where)
          assertStillDeliverable(file, before, tree)
          return documents.with(document, tree)
        },
        {
          file,
          format: encrypted.format,
          indent: encrypted.indent,
          ...keys.decryption,
          now: new Date(),
        },
      )
      return {
        outcome: changed ? `${path.join('.')} is set` : 'has that value already',
        message: changed ? `set ${path.join('.')}` : 'unchanged',
        content,
        changed,
      }
    })
  },
}

/** Only a new problem counts, so that a SopsSecret with several can be fixed one value at a time. */
function assertStillDeliverable(file: string, before: Mapping, after: Mapping): void {
  if (get(after, 'spec') === undefined) return
  const problemsOf = (tree: Mapping) =>
    sopsSecretProblems(file, new TextDecoder().decode(writePlain([tree], 'yaml', {}, { file })), 'plaintext')
  const known = new Set(problemsOf(before).map(({ what }) => what))
  const added = problemsOf(after).find(({ what }) => !known.has(what))
  if (added !== undefined) throw new Problem(added)
}

async function valueOf({ options, terminal }: Parameters<typeof secretsSet.run>[0]): Promise<Node> {
  if (options.generate !== undefined) {
    const length = Number(options.generate)
    if (!Number.isInteger(length) || length < MIN_GENERATED || length > MAX_GENERATED)
      throw optionError(
        `invalid --generate value "${options.generate}"`,
        `Use ${MIN_GENERATED} to ${MAX_GENERATED} bytes; 32 suits most purposes.`,
      )
    return { kind: 'str', value: Buffer.from(crypto.getRandomValues(new Uint8Array(length))).toString('base64url') }
  }
  const text = terminal.interactive
    ? await terminal.askSecret('Value (not shown): ')
    : new TextDecoder('utf-8', { fatal: false, ignoreBOM: true })
        .decode(await terminal.inputBytes())
        .replace(/\r?\n$/, '')
  if (text === '') throw optionError('the value is empty', 'Type it at the prompt, or pipe it to standard input.')
  return options.asJson === true ? readJsonValue(text, { file: 'the value' }) : { kind: 'str', value: text }
}
