import { encryptFile } from '../../secrets/sops/sealed-file.ts'
import type { CommandSpec } from '../command.ts'
import { SOPS_EXITS } from '../secrets/exit-status.ts'
import { RECIPIENT_OPTIONS, sealingOf, type RecipientFlags } from '../secrets/recipients.ts'
import { onFiles, READ_OPTIONS, WRITE_OPTIONS, type FileFlags } from '../secrets/sealed-files.ts'

export const secretsEncrypt: CommandSpec<FileFlags & RecipientFlags> = {
  arguments: '<file...>',
  argumentText: 'files in clear; `-` is standard input',
  options: [...WRITE_OPTIONS, ...READ_OPTIONS, ...RECIPIENT_OPTIONS],
  output: '{ files: { file: string, outcome: string, text?: string }[], problems: Problem[] }',
  exits: { ...SOPS_EXITS, 61: 'no such `.sops.yaml`', 111: 'nobody to seal to', 203: 'sealed already' },
  run: (call) =>
    onFiles(call, 'print', async (file, keys) => ({
      outcome: 'sealed',
      changed: true,
      content: await encryptFile(file.content, {
        file: file.shown,
        format: file.format,
        outputFormat: file.outputFormat,
        indent: file.indent,
        now: new Date(),
        mustHide: true,
        ...sealingOf(call.options, call.terminal.environment, file, keys),
      }),
    })),
}
