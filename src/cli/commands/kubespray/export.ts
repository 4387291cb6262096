import { existsSync, mkdirSync, readdirSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { exportKubespray as convert } from '../../../core/kubespray/export.ts'
import { isKubesprayRelease, KUBESPRAY_RELEASES, LATEST_KUBESPRAY } from '../../../core/kubespray/releases.ts'
import { Problem } from '../../../core/base/problem.ts'
import { shellQuote } from '../../call.ts'
import type { CommandSpec } from '../../command.ts'
import { clustersIn, openWorkspace, readCluster, resolveWorkingDirectory } from '../../workspace/clusters.ts'
import { builtSpec } from '../../../core/spec/built-spec.ts'

const RELEASES = Object.keys(KUBESPRAY_RELEASES).join(', ')

export const exportKubespray: CommandSpec<{ readonly release?: string; readonly out?: string }> = {
  arguments: '[cluster]',
  argumentText: 'Cluster name (default: the only cluster in the repository)',
  options: [
    ['--release <tag>', `The Kubespray release to write for: ${RELEASES} (default: ${LATEST_KUBESPRAY})`],
    ['--out <directory>', 'A new or empty directory (default: inventory/CLUSTER)'],
  ],
  details:
    'Writes `hosts.yaml`, `group_vars`, `host_vars` and `known_hosts`, and lists the settings that cannot be exported. It never overwrites a file. See [Move from or to Kubespray](../how-to/import-a-cluster.md#move-from-or-to-kubespray).',
  output: '{ cluster: string, release: string, directory: string, files: string[], omitted: string[] }',
  exits: { 0: 'the inventory was written', 1: 'error; nothing was written' },
  async run({ options, args, globals, terminal, print, json }) {
    const { release = LATEST_KUBESPRAY } = options
    if (!isKubesprayRelease(release))
      throw new Problem({
        code: 'compat.kubespray',
        what: `Slipway does not know Kubespray ${release}`,
        remedy: `Set \`--release\` to one of: ${RELEASES}.`,
        retry: 'never',
      })
    const workspace = await openWorkspace(globals, terminal)
    const [name, ...others] = args.length > 0 ? args : await clustersIn(workspace)
    if (name === undefined || others.length > 0)
      throw new Problem({
        code: 'cli.usage',
        what: `the repository has ${name === undefined ? 'no cluster' : 'several clusters'}`,
        remedy: 'Run this in a repository with a cluster, and name the cluster.',
        retry: 'never',
      })
    const spec = builtSpec(await readCluster(workspace, name))
    const { files, omitted } = convert(spec, release)
    const directory = resolve(resolveWorkingDirectory(globals, terminal), options.out ?? `inventory/${spec.name}`)
    // Ansible would merge any other file in the directory into the inventory.
    if (existsSync(directory) && (!statSync(directory).isDirectory() || readdirSync(directory).length > 0))
      throw new Problem({
        code: 'cli.output',
        what: `${directory} is not an empty directory`,
        remedy: 'Choose another directory with `--out`.',
        retry: 'never',
      })
    for (const [path, content] of files) {
      mkdirSync(dirname(join(directory, path)), { recursive: true })
      writeFileSync(join(directory, path), content, { flag: 'wx' })
      print(`  + ${path}\n`)
    }
    print(
      `✔ Wrote the inventory of ${spec.name} for Kubespray ${release}.\n  Not exported: ${omitted.join(', ') || 'nothing'}\n`,
    )
    print(
      `\nNext, in Kubespray's checkout: ansible-playbook -b -i ${shellQuote(join(directory, 'hosts.yaml'))} cluster.yml\n`,
    )
    json({ cluster: spec.name, release, directory, files: [...files.keys()], omitted })
    return 0
  },
}
