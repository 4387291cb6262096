import { writeFileSync, renameSync, rmSync } from 'node:fs'
import { resolve } from 'node:path'
import type { RunnerConfig } from '../../../runner/config.ts'
import { fileKeystore } from '../../../runner/state/keystore.ts'
import { clusterDirectory } from '../../../runner/state/file-keys.ts'
import { Problem } from '../../core/model/problem.ts'
import { findRepositoryRoot, openWorkingCopy } from '../../forge/local/working-copy.ts'
import { enrolledFor, noCredentials, repositoriesOf } from '../../../runner/state/stored-clusters.ts'
import { workFolder } from '../workspace/clusters.ts'
import type { CommandSpec } from '../command.ts'
import { needRunnerConfig } from '../workspace/runner-file.ts'

export const kubeconfig: CommandSpec<{ readonly output?: string; readonly force?: boolean }> = {
  arguments: '<cluster>',
  argumentText: 'name of the cluster',
  options: [
    ['-o, --output <file>', 'write a file that only you can read, instead of standard output'],
    ['--force', 'replace the file when it is there'],
  ],
  details:
    'Runs where the cluster was made: on the runner, or where `slipway apply` ran. Whoever has this text has the whole cluster.',
  output: '{ cluster: string, file?: string, kubeconfig?: string }',
  exits: { 0: 'printed or written', 1: 'a problem' },
  async run({ options, names, globals, terminal, say, note, json }) {
    const cluster = names[0] ?? ''
    const { root } = await findRepositoryRoot(workFolder(globals, terminal))
    const text = await keptKubeconfig(await needRunnerConfig(root, globals, terminal), cluster, root)
    if (options.output === undefined) {
      say(text)
      json({ cluster, kubeconfig: text })
      return 0
    }
    const file = resolve(terminal.folder, options.output)
    writePrivate(file, text, options.force === true)
    note(`✔ ${file}\n\nNext: kubectl --kubeconfig ${file} get nodes\n`)
    json({ cluster, file })
    return 0
  },
}

/** Of the repositories that this keystore works for: where several have a cluster of this name, of the one at `root`. */
async function keptKubeconfig(config: RunnerConfig, cluster: string, root: string): Promise<string> {
  const keys = fileKeystore(config.state)
  const found = new Map<string, string>()
  // The name of a cluster is a folder's name; what is none has no file either.
  if (/^[a-z0-9-]{1,63}$/.test(cluster))
    for (const repository of repositoriesOf(keys)) {
      const text = keys.read(`${clusterDirectory(repository, cluster)}/kubeconfig`)
      if (text !== undefined) found.set(repository, text)
    }
  const [text] = found.values()
  if (text === undefined) throw noCredentials(keys, cluster)
  if (new Set(found.values()).size === 1) return text
  const { origin } = await openWorkingCopy(root)
  if (origin !== undefined) {
    const own = found.get(enrolledFor(keys, origin.sshUrl))
    if (own !== undefined) return own
  }
  throw new Problem({
    code: 'kube.ambiguous',
    what: `several repositories have a cluster "${cluster}" here`,
    remedy: `Run this in a clone of the one that is meant, or see ${keys.folder}/clusters for each.`,
    retry: 'never',
  })
}

function writePrivate(file: string, text: string, force: boolean): void {
  const staged = `${file}.${process.pid}.new`
  try {
    writeFileSync(force ? staged : file, text, { flag: 'wx', mode: 0o600 })
    if (force) renameSync(staged, file)
  } catch (cause) {
    if (force) rmSync(staged, { force: true })
    const present = cause instanceof Error && 'code' in cause && cause.code === 'EEXIST'
    throw new Problem(
      {
        code: 'cli.output',
        what: present ? `${file} is there already` : `writing ${file}`,
        ...(present ? { remedy: 'Give --force to replace it.' } : {}),
        retry: 'never',
      },
      { cause },
    )
  }
}
