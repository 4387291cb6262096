import { rotateFile } from '../../secrets/sops/sealed-file.ts'
import type { CommandSpec } from '../command.ts'
import { SOPS_EXITS } from '../secrets/exit-status.ts'
import { commaList } from '../secrets/recipients.ts'
import {
  onFiles,
  READ_OPTIONS,
  withFolders,
  workFolderOf,
  WRITE_OPTIONS,
  type FileFlags,
} from '../secrets/sealed-files.ts'

interface RotateFlags extends FileFlags {
  readonly addAge?: string
  readonly rmAge?: string
}

export const secretsRotate: CommandSpec<RotateFlags> = {
  arguments: '<file...>',
  argumentText: 'sealed files; a folder stands for every sealed file below it',
  options: [
    ['--add-age <recipients>', 'seal to these as well'],
    ['--rm-age <recipients>', 'seal to these no more'],
    ...WRITE_OPTIONS.filter(([flags]) => !flags.startsWith('--output-type')),
    ...READ_OPTIONS,
  ],
  details:
    'A recipient that is gone reads nothing that is written from then on. It may have kept what it read before, and Git keeps the old files: change those secrets themselves.',
  output: '{ files: { file: string, outcome: string, text?: string }[], problems: Problem[] }',
  exits: SOPS_EXITS,
  run: (call) =>
    onFiles({ ...call, names: withFolders(workFolderOf(call), call.names) }, 'print', async (file, keys) => ({
      outcome: 'has a new data key',
      changed: true,
      content: await rotateFile(file.content, {
        file: file.shown,
        format: file.format,
        indent: file.indent,
        identities: keys.identities,
        now: new Date(),
        add: commaList(call.options.addAge),
        remove: commaList(call.options.rmAge),
      }),
    })),
}
