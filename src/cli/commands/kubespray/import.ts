import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { basename, dirname, resolve } from 'node:path'
import { parseClusterSpec } from '../../../blueprint/spec.ts'
import { importKubespray as convert, type KnownLogin } from '../../../core/kubespray/import.ts'
import { clusterFile } from '../../../core/spec/layout.ts'
import { Problem } from '../../../core/base/problem.ts'
import { visible } from '../../../core/report/escape.ts'
import type { EngineName } from '../../../core/spec/cluster-spec.ts'
import { dnsLabel } from '../../../core/spec/notation.ts'
import { findRepositoryRoot, writablePath } from '../../../forge/local/working-copy.ts'
import type { CommandSpec } from '../../command.ts'
import { table } from '../../output/table.ts'
import { readInventoryFiles } from '../../workspace/ansible-inventory.ts'
import { NO_ORIGIN, resolveWorkingDirectory } from '../../workspace/clusters.ts'
import { knownHostKey } from '../../workspace/known-host-key.ts'
import { type Destination, resolveSshLogin } from '../../workspace/ssh-config.ts'

const ENGINES: readonly EngineName[] = ['flux', 'argocd', 'fleet']
/** In the order printed. What needs attention comes last, next to the prompt. */
const STATUSES = ['default', 'obsolete', 'imported', 'unsupported'] as const

interface Options {
  readonly name?: string
  readonly engine?: string
  readonly hostKeys?: string
}

export const importKubespray: CommandSpec<Options> = {
  arguments: '<directory>',
  argumentText: 'The inventory directory, such as `inventory/mycluster`, or the inventory file in it',
  options: [
    ['--name <cluster>', 'Cluster name (default: the name of the directory)'],
    ['--engine <engine>', 'GitOps engine: flux, argocd or fleet (default: flux)'],
    ['--host-keys <file>', "A known_hosts file with the machines' SSH host keys (default: your own)"],
  ],
  details:
    'Reads an INI or YAML inventory with its `group_vars` and `host_vars`, and writes `clusters/NAME/cluster.yaml`. It reports each variable as imported, default, obsolete or unsupported. It never evaluates Jinja, contacts a host or overwrites a file. See [Move from or to Kubespray](../how-to/import-a-cluster.md#move-from-or-to-kubespray).',
  output:
    "{ cluster: string, file: string, variables: { name: string, status: 'imported' | 'default' | 'obsolete' | 'unsupported', detail: string, files: string[] }[], notes: string[], problems: FileProblem[] }",
  exits: { 0: 'the file was written; it may still need the listed edits', 1: 'error; nothing was written' },
  async run({ options, args: [path = ''], globals, terminal, invocation, print, json }) {
    const cwd = resolveWorkingDirectory(globals, terminal)
    const { directory, files } = readInventoryFiles(resolve(cwd, path))
    const name = options.name ?? basename(directory)
    const engine = ENGINES.find((one) => one === (options.engine ?? 'flux'))
    if (!dnsLabel.safeParse(name).success)
      throw usage(
        `"${name}" is not a cluster name`,
        'Set `--name` to at most 63 lowercase letters, digits and inner hyphens.',
      )
    if (engine === undefined)
      throw usage(`"${options.engine}" is not an engine`, `Set \`--engine\` to one of: ${ENGINES.join(', ')}.`)
    const hostKeys = options.hostKeys === undefined ? undefined : resolve(cwd, options.hostKeys)
    if (hostKeys !== undefined && !existsSync(hostKeys))
      throw usage(`${hostKeys} does not exist`, 'Set `--host-keys` to a known_hosts file.')
    const file = clusterFile(name)
    const target = writablePath((await findRepositoryRoot(cwd)).root, file)
    if (existsSync(target))
      throw new Problem({
        code: 'cli.output',
        what: `${file} exists and was not overwritten`,
        where: target,
        remedy: 'Choose another cluster name with `--name`.',
        retry: 'never',
      })
    const { text, variables, notes } = convert(files, {
      name,
      engine,
      login: (destination) => knownLogin(destination, hostKeys),
    })
    mkdirSync(dirname(target), { recursive: true })
    writeFileSync(target, text, { flag: 'wx' })

    const groups = STATUSES.map((status) => [status, variables.filter((one) => one.status === status)] as const)
    print(table(groups.flatMap(([, group]) => group.map((one) => [one.status, one.name, one.detail]))))
    for (const note of notes) print(`! ${visible(note)}\n`)
    print(`\n✔ Wrote ${file}. Variables: ${groups.map(([status, group]) => `${group.length} ${status}`).join(', ')}.\n`)
    const { problems } = parseClusterSpec(text, file, { repository: NO_ORIGIN })
    if (problems.length > 0) print('\nThe file needs these edits:\n')
    for (const { line, what, code, remedy = '' } of problems)
      print(`  line ${line}: ${visible(what)} (${code})\n    → ${visible(remedy)}\n`)
    print(`\nNext: ${invocation} validate\n`)
    json({ cluster: name, file, variables, notes, problems })
    return 0
  },
}

function usage(what: string, remedy: string): Problem {
  return new Problem({ code: 'cli.usage', what, remedy, retry: 'never' })
}

/** A missing key or an unusable alias is left for validation to report, together with all other edits. */
function knownLogin(destination: Destination, file: string | undefined): KnownLogin | undefined {
  const login = unlessProblem(() => resolveSshLogin(destination))
  return login && { ...login, hostKey: unlessProblem(() => knownHostKey(login, file)) }
}

function unlessProblem<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch (error) {
    if (error instanceof Problem) return undefined
    throw error
  }
}
