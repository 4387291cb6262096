import { rotateFile } from '../../../secrets/sops/encrypted-file.ts'
import type { CommandSpec } from '../../command.ts'
import { SOPS_EXITS } from '../../secrets/exit-status.ts'
import { commaList } from '../../secrets/recipients.ts'
import {
  processFiles,
  READ_OPTIONS,
  expandDirectories,
  WRITE_OPTIONS,
  type FileFlags,
} from '../../secrets/process-files.ts'
import { workingDirectory } from '../../secrets/working-directory.ts'

interface RotateFlags extends FileFlags {
  readonly addAge?: string
  readonly rmAge?: string
}

export const secretsRotate: CommandSpec<RotateFlags> = {
  arguments: '<file...>',
  argumentText: 'Encrypted files, or directories to search for them',
  options: [
    ['--add-age <recipients>', 'Comma-separated recipients to add'],
    ['--rm-age <recipients>', 'Comma-separated recipients to remove'],
    ...WRITE_OPTIONS.filter(([flags]) => !flags.startsWith('--output-type')),
    ...READ_OPTIONS,
  ],
  details:
    'A removed recipient cannot decrypt later versions of a file. It can still decrypt the old versions in Git history, so rotate the secrets themselves too. To replace the age key of a cluster, use `slipway keys rotate --age-key`.',
  output: '{ files: { file: string, outcome: string, text?: string }[], problems: Problem[] }',
  exits: SOPS_EXITS,
  run: (call) =>
    processFiles(
      { ...call, args: expandDirectories(workingDirectory(call), call.args) },
      'print',
      async (file, keys) => ({
        outcome: 'has a new data key',
        message: 'data key rotated',
        changed: true,
        content: await rotateFile(file.content, {
          file: file.shown,
          format: file.format,
          indent: file.indent,
          ...keys.decryption,
          now: new Date(),
          add: commaList(call.options.addAge),
          remove: commaList(call.options.rmAge),
        }),
      }),
    ),
}
