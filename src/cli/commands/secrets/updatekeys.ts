import { abbreviateRecipient } from '../../../secrets/sops/recipient.ts'
import { updateKeys } from '../../../secrets/sops/encrypted-file.ts'
import { Problem } from '../../../core/base/problem.ts'
import type { CommandSpec } from '../../command.ts'
import { SOPS_EXITS } from '../../secrets/exit-status.ts'
import { processFiles, READ_OPTIONS, expandDirectories, type FileFlags } from '../../secrets/process-files.ts'
import { workingDirectory } from '../../secrets/working-directory.ts'

export const secretsUpdatekeys: CommandSpec<FileFlags & { readonly yes?: true }> = {
  arguments: '<file...>',
  argumentText: 'Encrypted files, or directories to search for them',
  options: [['-y, --yes', 'Write files without asking for confirmation'], ...READ_OPTIONS],
  details:
    'Run this after adding or removing a recipient. A removed recipient may have saved the data key, so also run `slipway secrets reencrypt -i` and rotate the secrets.',
  output: '{ files: { file: string, outcome: string }[], problems: Problem[] }',
  exits: { ...SOPS_EXITS, 61: '`.sops.yaml` not found', 111: 'no creation rule matches the file' },
  async run(call) {
    const { options, terminal } = call
    return processFiles(
      { ...call, args: expandDirectories(workingDirectory(call), call.args) },
      'replace',
      async (file, keys) => {
        const rule = keys.configs.rule(file.name)
        if (rule === undefined)
          throw new Problem({
            code: 'sops.no-config',
            what: 'no .sops.yaml with creation rules applies to the file',
            where: file.shown,
            remedy: 'Run slipway secrets init to create one.',
            retry: 'never',
          })
        const { changed, content, added, removed } = await updateKeys(file.content, {
          file: file.shown,
          format: file.format,
          indent: file.indent,
          ...keys.decryption,
          keyGroups: rule.keyGroups,
          shamirThreshold: rule.shamirThreshold,
          otherKinds: rule.otherKinds,
        })
        if (!changed) return { outcome: 'has these recipients already', message: 'unchanged', content, changed }
        const what = [
          ...added.map((one) => `+ ${abbreviateRecipient(one)}`),
          ...removed.map((one) => `- ${abbreviateRecipient(one)}`),
        ].join(', ')
        const confirmed =
          options.yes === true ||
          !terminal.interactive ||
          /^y(?:es)?$/i.test((await terminal.ask(`${file.shown}: ${what}\nWrite it? [y/N] `)).trim())
        if (!confirmed) return { outcome: 'left as it was', message: 'skipped', content, changed: false }
        return {
          outcome: `sealed anew: ${what === '' ? 'other groups of keys' : what}`,
          message: `recipients updated: ${what === '' ? 'key groups changed' : what}`,
          content,
          changed,
        }
      },
    )
  },
}
