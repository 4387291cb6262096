import { extractFile } from '../../secrets/sops/extract.ts'
import { parseKeyPath } from '../../secrets/sops/key-path.ts'
import { decryptFile } from '../../secrets/sops/sealed-file.ts'
import type { CommandSpec } from '../command.ts'
import { SOPS_EXITS } from '../secrets/exit-status.ts'
import { onFiles, READ_OPTIONS, WRITE_OPTIONS, type FileFlags } from '../secrets/sealed-files.ts'

interface DecryptFlags extends FileFlags {
  readonly extract?: string
  readonly ignoreMac?: true
}

export const secretsDecrypt: CommandSpec<DecryptFlags> = {
  arguments: '<file...>',
  argumentText: 'sealed files; `-` is standard input',
  options: [
    ['--extract <path>', 'print one value or branch only: `\'["stringData"]["password"]\'` or `stringData.password`'],
    ['--ignore-mac', 'open a file although its MAC is missing or wrong; each value is checked all the same'],
    ...WRITE_OPTIONS,
    ...READ_OPTIONS,
  ],
  details:
    'Identities come from SOPS_AGE_KEY, SOPS_AGE_KEY_FILE, SOPS_AGE_SSH_PRIVATE_KEY_FILE or `~/.ssh/id_ed25519`, and the default file of SOPS. Of several YAML files one stream of documents is made.',
  output: '{ files: { file: string, outcome: string, text?: string }[], problems: Problem[] }',
  exits: SOPS_EXITS,
  run: (call) =>
    onFiles(call, 'print', async (file, keys) => {
      const { options } = call
      const given = {
        file: file.shown,
        format: file.format,
        outputFormat: file.outputFormat,
        indent: file.indent,
        identities: keys.identities,
      }
      const content =
        options.extract === undefined
          ? await decryptFile(file.content, { ...given, ignoreMac: options.ignoreMac })
          : await extractFile(file.content, parseKeyPath(options.extract, { file: '--extract' }), given)
      return { outcome: 'opened', changed: true, secret: true, content }
    }),
}
