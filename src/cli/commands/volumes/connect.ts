import { type ClusterLan, type RunnerConfig, withExistingCluster } from '../../../../runner/index.ts'
import { builtSpec } from '../../../core/spec/built-spec.ts'
import type { BuiltSpec } from '../../../core/spec/cluster-spec.ts'
import type { Call } from '../../call.ts'
import { openWorkspace, readCluster } from '../../workspace/clusters.ts'
import { requireRunnerConfig } from '../../workspace/runner-file.ts'

type Work<T> = (lan: ClusterLan, config: RunnerConfig) => Promise<T>

/** Runs `work` on the cluster that the command's first argument names. */
export async function withNamedCluster<T>({ args, globals, terminal }: Call<unknown>, work: Work<T>): Promise<T> {
  const workspace = await openWorkspace(globals, terminal)
  const spec = await readCluster(workspace, args[0] ?? '')
  const config = await requireRunnerConfig(workspace.copy.root, globals, terminal)
  return withExistingCluster(config, spec, (lan) => work(lan, config))
}

/** What a command needs to change the machines of the cluster that its first argument names. */
export async function namedBuiltCluster({
  args,
  globals,
  terminal,
}: Call<unknown>): Promise<{ config: RunnerConfig; spec: BuiltSpec; signal: () => AbortSignal }> {
  const workspace = await openWorkspace(globals, terminal)
  const spec = builtSpec(await readCluster(workspace, args[0] ?? ''))
  const config = await requireRunnerConfig(workspace.copy.root, globals, terminal)
  // Reading `interrupted` takes over Ctrl-C, so defer it until after the prompt.
  return { config, spec, signal: () => terminal.interrupted }
}
