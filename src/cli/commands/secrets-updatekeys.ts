import { brief } from '../../secrets/sops/recipient.ts'
import { updateKeys } from '../../secrets/sops/sealed-file.ts'
import { Problem } from '../../core/problem.ts'
import type { CommandSpec } from '../command.ts'
import { SOPS_EXITS } from '../secrets/exit-status.ts'
import { onFiles, READ_OPTIONS, withFolders, workFolderOf, type FileFlags } from '../secrets/sealed-files.ts'

export const secretsUpdatekeys: CommandSpec<FileFlags & { readonly yes?: true }> = {
  arguments: '<file...>',
  argumentText: 'sealed files; a folder stands for every sealed file below it',
  options: [['-y, --yes', 'do not ask before a file is written'], ...READ_OPTIONS],
  details:
    'Use it when somebody comes or goes. Who goes may have kept the data key: run `slipway secrets rotate -i` as well, and change the secrets.',
  output: '{ files: { file: string, outcome: string }[], problems: Problem[] }',
  exits: { ...SOPS_EXITS, 61: 'no such `.sops.yaml`', 111: 'no rule for the file' },
  async run(call) {
    const { options, terminal } = call
    return onFiles({ ...call, names: withFolders(workFolderOf(call), call.names) }, 'replace', async (file, keys) => {
      const rule = keys.configs.rule(file.name)
      if (rule === undefined)
        throw new Problem({
          code: 'sops.no-config',
          what: 'there is no .sops.yaml with creation rules above the file',
          where: file.shown,
          remedy: 'Start with slipway secrets init.',
          retry: 'never',
        })
      const { changed, content, added, removed } = await updateKeys(file.content, {
        file: file.shown,
        format: file.format,
        indent: file.indent,
        identities: keys.identities,
        keyGroups: rule.keyGroups,
        shamirThreshold: rule.shamirThreshold,
        otherKinds: rule.otherKinds,
      })
      if (!changed) return { outcome: 'has these recipients already', content, changed }
      const what = [...added.map((one) => `+ ${brief(one)}`), ...removed.map((one) => `- ${brief(one)}`)].join(', ')
      const asked =
        options.yes === true ||
        !terminal.interactive ||
        /^y(?:es)?$/i.test((await terminal.ask(`${file.shown}: ${what}\nWrite it? [y/N] `)).trim())
      if (!asked) return { outcome: 'left as it was', content, changed: false }
      return { outcome: `sealed anew: ${what === '' ? 'other groups of keys' : what}`, content, changed }
    })
  },
}
