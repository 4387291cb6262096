import { parseClusterSpec } from '../../../blueprint/spec.ts'
import { canonical } from '../../../core/base/canonical.ts'
import { listNames } from '../../../core/base/name-list.ts'
import { Problem } from '../../../core/base/problem.ts'
import { writtenValue } from '../../../core/parser/edit/key-path.ts'
import { MACHINES } from '../../../core/parser/edit/machine-ranges.ts'
import { parseYaml } from '../../../core/parser/edit/splice.ts'
import { builtSpec } from '../../../core/spec/built-spec.ts'
import type { Call } from '../../call.ts'
import { NO_ORIGIN, type ParsedCluster } from '../../workspace/clusters.ts'
import { editCluster, type EditOptions } from '../../workspace/edit-cluster.ts'

/**
 * Like {@link editCluster}, for an edit that adds or removes machines. It rejects a result in which another machine
 * differs: a shifted id or address in a range would rebuild that machine.
 */
export function editMachines(call: Call<EditOptions>, edit: Parameters<typeof editCluster>[1]): Promise<number> {
  return editCluster(call, async (cluster, workspace) => {
    const before = cluster.spec && builtSpec(cluster.spec).machines
    // The parser also accepts text that is not YAML as it stands, such as a file in a Markdown fence.
    if (before !== undefined && !Array.isArray(writtenValue(parseYaml(cluster.text)?.data, ...MACHINES)))
      throw needsEditor(`cannot edit ${cluster.file}, because \`spec.machines\` is not a plain YAML list`)
    const result = await edit(cluster, workspace)
    const after = reparse(cluster, result.text).spec?.machines ?? []
    const changed = after.filter((one) =>
      before?.some((old) => old.name === one.name && canonical(old) !== canonical(one)),
    )
    if (changed.length === 0) return result
    throw needsEditor(`this edit of ${cluster.file} would also change ${listNames(changed.map(({ name }) => name))}`)
  })
}

function needsEditor(what: string): Problem {
  return new Problem({
    code: 'cli.edit',
    what,
    remedy: 'Make this change in an editor. The file is unchanged.',
    retry: 'never',
  })
}

export function reparse({ file }: ParsedCluster, text: string): ReturnType<typeof parseClusterSpec> {
  return parseClusterSpec(text, file, { repository: NO_ORIGIN })
}
