import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { Problem } from '../../core/base/problem.ts'
import { isSchemaOfOurs } from '../../core/parser/json-schema.ts'
import { schemaFiles } from '../../blueprint/schemas.ts'
import { findRepositoryRoot, writablePath } from '../../forge/local/working-copy.ts'
import { resolveWorkingDirectory } from '../workspace/clusters.ts'
import type { CommandSpec } from '../command.ts'

export const schema: CommandSpec<unknown> = {
  details:
    'Writes `schema/cluster.schema.json` and `schema/policy.schema.json`, which `slipway init` also creates and tells Git to ignore. Run it in a new clone, and after upgrading Slipway. Editors that use yaml-language-server find a schema through the first line of a file: `# yaml-language-server: $schema=../../schema/cluster.schema.json`. Slipway itself never reads these files.',
  output: '{ files: { path: string, changed: boolean }[] }',
  exits: { 0: 'the schemas are up to date', 1: 'error; nothing was written' },
  async run({ globals, terminal, print, json }) {
    const { root } = await findRepositoryRoot(resolveWorkingDirectory(globals, terminal))
    const files = [...schemaFiles()].map(([path, text]) => {
      const target = writablePath(root, path)
      const before = existsSync(target) ? readFileSync(target, 'utf8') : undefined
      if (before !== undefined && !isSchemaOfOurs(before))
        throw new Problem({
          code: 'cli.schema',
          what: `${path} is not a Slipway schema and was not overwritten`,
          where: target,
          remedy: 'Move it elsewhere, then run this again.',
          retry: 'never',
        })
      return { path, target, text, changed: before !== text }
    })
    for (const { path, target, text } of files.filter(({ changed }) => changed)) {
      mkdirSync(dirname(target), { recursive: true })
      writeFileSync(target, text)
      print(`  ~ ${path}\n`)
    }
    print('✔ The schemas are up to date.\n')
    json({ files: files.map(({ path, changed }) => ({ path, changed })) })
    return 0
  },
}
