import { listNames } from '../../core/base/name-list.ts'
import { Problem } from '../../core/base/problem.ts'
import { builtSpec } from '../../core/spec/built-spec.ts'
import type { BuiltSpec, Machine } from '../../core/spec/cluster-spec.ts'
import { readCluster, readClusters, type Workspace } from './clusters.ts'

/**
 * Finds a machine by its name, in one cluster or in the whole repository.
 * @throws Problem `cli.machine`, `cli.spec`, `spec.needs-machines`
 */
export async function findMachine(
  workspace: Workspace,
  name: string,
  cluster: string | undefined,
): Promise<{ readonly spec: BuiltSpec; readonly machine: Machine }> {
  const parsed = await readClusters(workspace, cluster === undefined ? [] : [cluster])
  // An invalid file may have a machine of this name too, so it is reported and not skipped.
  const specs = await Promise.all(parsed.map(async (one) => one.spec ?? readCluster(workspace, one.cluster)))
  const built = specs.filter(({ imported }) => imported === undefined)
  const all = (built.length === 0 ? specs : built)
    .map(builtSpec)
    .flatMap((spec) => spec.machines.map((machine) => ({ spec, machine })))
  const matches = all.filter(({ machine }) => machine.name === name.toLowerCase())
  const [found, second] = matches
  if (found !== undefined && second === undefined) return found
  const hint =
    cluster === undefined && built.some((spec) => spec.name === name)
      ? `"${name}" is a cluster; name only the machine. `
      : ''
  throw new Problem({
    code: 'cli.machine',
    ...(found === undefined
      ? {
          what: `there is no machine "${name}" in ${listNames(built.map((spec) => spec.name))}`,
          remedy: `${hint}The machines are ${listNames([...new Set(all.map(({ machine }) => machine.name))])}.`,
        }
      : {
          what: `several clusters have a machine "${name}": ${listNames(matches.map(({ spec }) => spec.name))}`,
          remedy: 'Name one with --cluster.',
        }),
    retry: 'never',
  })
}
