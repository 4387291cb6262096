import { parseKeyPath, withoutNode } from '../../../secrets/sops/key-path.ts'
import { locate } from '../../../secrets/sops/locate.ts'
import { sopsError } from '../../../secrets/sops/error.ts'
import { changeTree } from '../../../secrets/sops/encrypted-file.ts'
import type { CommandSpec } from '../../command.ts'
import { SOPS_EXITS } from '../../secrets/exit-status.ts'
import { processFiles, READ_OPTIONS, type FileFlags } from '../../secrets/process-files.ts'

interface UnsetFlags extends FileFlags {
  readonly idempotent?: true
}

export const secretsUnset: CommandSpec<UnsetFlags> = {
  arguments: '<file> <path>',
  argumentText: ['An encrypted file', 'A key path: `\'["stringData"]["password"]\'` or `stringData.password`'],
  options: [
    ['--idempotent', 'Succeed without changes if the path does not exist'],
    ...READ_OPTIONS.filter(([flags]) => !flags.startsWith('--filename')),
  ],
  details:
    'Like `sops unset`, this rewrites the file in place. Comments are preserved. List indexes count only items, whereas `sops` also counts the comments between them.',
  output: '{ files: { file: string, outcome: string }[], problems: Problem[] }',
  exits: SOPS_EXITS,
  async run(call) {
    const [file = '', pathText = ''] = call.args
    const where = { file }
    const path = parseKeyPath(pathText, where)
    return processFiles({ ...call, args: [file] }, 'replace', async (encrypted, keys) => {
      const { changed, content } = await changeTree(
        encrypted.content,
        (documents) => {
          const found = locate(documents, path, where)
          const document = documents[found.document]
          const without = document && withoutNode(document, found.path, where)
          if (without !== undefined) return documents.with(found.document, without)
          if (call.options.idempotent === true) return documents
          throw sopsError(
            'no-value',
            'there is no value at this path',
            { ...where, path: path.map(String) },
            'List the keys with `slipway secrets decrypt`, or pass --idempotent.',
          )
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
        outcome: changed ? `${path.join('.')} is gone` : 'has no such value',
        message: changed ? `removed ${path.join('.')}` : 'unchanged',
        content,
        changed,
      }
    })
  },
}
