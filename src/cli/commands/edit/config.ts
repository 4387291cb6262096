import { stringify } from 'yaml'
import { Problem } from '../../../core/base/problem.ts'
import { valueAt } from '../../../core/base/records.ts'
import { setValueInBlocks } from '../../../core/parser/edit/block-style.ts'
import { separateMachine } from '../../../core/parser/edit/machine-ranges.ts'
import { keySegments, resolveKey } from '../../../core/parser/edit/key-path.ts'
import { parseYaml, textAt } from '../../../core/parser/edit/splice.ts'
import { isOverLimit } from '../../../core/spec/source-text.ts'
import type { CommandSpec } from '../../command.ts'
import { openWorkspace, readClusters } from '../../workspace/clusters.ts'
import { EDIT_COMMAND, editCluster, type EditOptions } from '../../workspace/edit-cluster.ts'
import { withOwnEntry } from '../../../core/parser/edit/own-entry.ts'
import { anyClusterDocument } from '../../../core/spec/cluster-document.ts'
import { componentRegistry } from '../../../../templates/components/index.ts'

const SCHEMA = anyClusterDocument(componentRegistry.schema)
const KEYS =
  'A key is a dotted path below `spec`, such as `kubernetes.version` or `machines.w-1.labels.example.org/tier`. A list item is selected by its name or index. Put other keys that contain dots in brackets: `values[grafana.ini]`.'

export const configGet: CommandSpec<unknown> = {
  arguments: '<cluster> <key>',
  argumentText: ['Cluster name', 'A dotted path below `spec`, such as `kubernetes.version`'],
  details: `${KEYS} Prints the value as written, and for a machine in a range its own value; the defaults are in the [spec reference](spec.md).`,
  output: '{ cluster: string, key: string, value: unknown }',
  exits: { 0: 'success', 1: 'error, or the key is not set' },
  async run({ args: [name = '', key = ''], globals, terminal, print, json }) {
    const [found] = await readClusters(await openWorkspace(globals, terminal), [name])
    const { cluster = name, file = '', text = '' } = found ?? {}
    const refused = found?.problems.find(isOverLimit)
    if (refused !== undefined) throw new Problem(refused)
    const whole = parseYaml(text)?.data
    const data = withOwnEntry(whole, key) ?? whole
    const path = resolveKey(data, key, SCHEMA)
    const value = valueAt(data, ...path)
    if (value === undefined)
      throw new Problem({
        code: 'cli.key',
        what: data === undefined ? `${file} is not plain YAML` : `${path.join('.')} is not set in ${file}`,
        remedy:
          data === undefined
            ? `Run: slipway validate ${cluster}`
            : 'Check the spelling. A field that is not set has the default from the spec reference.',
        retry: 'never',
      })
    // A range's list or sequence, such as `411..`, is not the value of one machine.
    const written = value === valueAt(whole, ...path) ? textAt(text, path) : undefined
    print(written === undefined ? stringify(value) : `${written}\n`)
    // In a cluster file, 1.30 is a version and not the number 1.3.
    json({ cluster, key, value: typeof value === 'number' && written?.includes('.') === true ? written : value })
    return 0
  },
}

export const configSet: CommandSpec<EditOptions> = {
  ...EDIT_COMMAND,
  arguments: '<cluster> <key> <value>',
  argumentText: ['Cluster name', 'A dotted path below `spec`, such as `machines.w-1.memory`', 'A YAML value'],
  details: `${KEYS} The value is YAML, such as \`8\`, \`true\`, \`[a, b]\` or \`{ size: 20Gi }\`. Comments and layout are kept, but a line that grows too long becomes a block. Changing one machine of a range such as \`w-{1..3}\` gives it an entry of its own. The file is left unchanged if the result is invalid.`,
  run(call) {
    const [, key = '', value = ''] = call.args
    return editCluster(call, ({ text }) => ({ text: withSetting(text, key, value) }))
  },
}

function withSetting(text: string, key: string, value: string): string {
  const isInRange = withOwnEntry(parseYaml(text)?.data, key) !== undefined
  const [, , machine = ''] = keySegments(key)
  const base = isInRange ? separateMachine(text, machine) : text
  const edited = setValueInBlocks(base, resolveKey(parseYaml(base)?.data, key, SCHEMA), value)
  // A range is not split for a value that the machine has already.
  return edited === base ? text : edited
}
