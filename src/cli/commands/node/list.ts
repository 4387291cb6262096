import {
  fileKeystore,
  isInMaintenance,
  type ListedNode,
  listNodes,
  type RunnerConfig,
  withExistingCluster,
} from '../../../../runner/index.ts'
import { count } from '../../../core/base/count.ts'
import type { ProblemFields } from '../../../core/base/problem.ts'
import { visible } from '../../../core/report/escape.ts'
import { terminalProblems } from '../../../core/report/terminal.ts'
import type { CommandSpec } from '../../command.ts'
import { asProblem } from '../../output/failure.ts'
import { table } from '../../output/table.ts'
import { maintenanceText } from '../../status/maintenance.ts'
import { openWorkspace, type ParsedCluster, readClusters } from '../../workspace/clusters.ts'
import { requireRunnerConfig } from '../../workspace/runner-file.ts'

interface ClusterNodes {
  readonly cluster: string
  readonly nodes?: readonly ListedNode[]
  readonly problems: readonly ProblemFields[]
}

export const nodeList: CommandSpec<unknown> = {
  arguments: '[cluster...]',
  argumentText: 'Cluster names (default: all clusters)',
  details:
    'Reads only the Kubernetes API, so it also works for imported clusters. A machine of the cluster file that is not a node has the status `NotJoined`. CPU and memory are percentages, and need metrics-server.',
  output:
    "{ clusters: { cluster: string, nodes?: { name, role, status, ready: boolean, version, address, cordonedBy: 'slipway' | 'user' | null, cpu?: number, memory?: number }[], problems: Problem[] }[] }",
  exits: { 0: 'the nodes of all clusters were listed', 1: 'error' },
  async run({ args, globals, terminal, invocation, print, printError, json }) {
    const workspace = await openWorkspace(globals, terminal)
    const parsed = await readClusters(workspace, args)
    const config = await requireRunnerConfig(workspace.copy.root, globals, terminal)
    // Part of a paused cluster may be running, so it is still read.
    const paused = parsed
      .map(({ cluster }) => cluster)
      .filter((name) => isInMaintenance(fileKeystore(config.state), name))
    for (const cluster of paused) printError(maintenanceText(cluster, undefined, invocation))
    const clusters = await Promise.all(parsed.map((cluster) => readClusterNodes(cluster, config)))
    print(clusters.map((one) => nodesText(one, invocation, paused.includes(one.cluster))).join('\n'))
    json({ clusters })
    return clusters.some(({ nodes }) => nodes === undefined) ? 1 : 0
  },
}

/** A cluster that cannot be read does not hide the others. */
async function readClusterNodes(
  { cluster, spec, problems }: ParsedCluster,
  config: RunnerConfig,
): Promise<ClusterNodes> {
  if (spec === undefined) return { cluster, problems }
  try {
    return { cluster, nodes: await withExistingCluster(config, spec, listNodes), problems: [] }
  } catch (error) {
    return { cluster, problems: [asProblem(error)] }
  }
}

function nodesText({ cluster, nodes, problems }: ClusterNodes, invocation: string, isPaused: boolean): string {
  if (nodes === undefined) return `${cluster}:\n${terminalProblems(problems)}`
  const percent = (value: number | undefined): string => (value === undefined ? '-' : `${value}%`)
  const notReady = nodes.filter(({ ready }) => !ready).length
  return [
    `${cluster}: ${count(nodes.length, 'node')}${notReady === 0 ? '' : `, ${notReady} not ready`}\n`,
    table([
      ['node', 'role', 'status', 'version', 'address', 'cpu', 'memory'],
      ...nodes.map(({ name, role, status, version, address, cpu, memory }) =>
        [name, role, status, version, address, percent(cpu), percent(memory)].map((cell) => cell || '-'),
      ),
    ]),
    ...nodes
      .filter(({ cordonedBy }) => cordonedBy === 'slipway' && !isPaused)
      .map(
        ({ name }) =>
          `! Slipway cordoned ${visible(name)} for a change that is running or was interrupted\n  → If it was interrupted, run its command again, or: ${invocation} apply ${cluster}\n`,
      ),
  ].join('')
}
