import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { STARTER } from '../../../templates/starters/cluster.ts'
import { sopsRule, starterIgnore, starterPolicy } from '../../../templates/starters/repository.ts'
import { sampleApps } from '../../../templates/starters/samples.ts'
import { appsSeed, secretsSeed } from '../../../templates/components/apps.ts'
import { isSeeded } from '../../core/model/bundle.ts'
import { bootstrappedByFlux, clusterFile, gitopsDirectory, POLICY_FILE, yamlNames } from '../../core/spec/layout.ts'
import { type FileProblem, Problem } from '../../core/base/problem.ts'
import { collisions } from '../../core/parser/collisions.ts'
import { schemaFiles } from '../../blueprint/schemas.ts'
import { parseClusterSpec } from '../../blueprint/spec.ts'
import { writablePath } from '../../forge/local/working-copy.ts'
import { clustersIn, NO_ORIGIN, readClusters, type Workspace } from '../workspace/clusters.ts'
import type { Call } from '../call.ts'
import { RECOVERY_FILE } from '../secrets/recovery-key.ts'
import { type FindUser, recoveryOf, sopsFor } from './recipients.ts'
import { starterOf, type StarterOptions } from './starter.ts'
import { extend, writeNew } from './write-files.ts'
import { resolvePath } from '../resolve-path.ts'

const RUNNER_EXAMPLE = 'runner.example.yaml'

export interface InitOptions extends StarterOptions {
  readonly recovery?: string
  readonly sample?: boolean
}

export interface WrittenFile {
  readonly path: string
  readonly outcome: 'written' | 'extended' | 'kept'
}

/** Something that the user must know or do by hand. */
export interface InitNote {
  readonly about: 'recovery-key' | 'runner-file' | 'cluster'
  readonly text: string
}

export type InitResult =
  | { readonly problems: readonly FileProblem[] }
  | {
      readonly cluster: string
      readonly file: string
      readonly files: readonly WrittenFile[]
      readonly notes: readonly InitNote[]
    }

/** Writes a new cluster and the files that it needs. With problems, nothing is written. */
export async function initRepository(
  workspace: Workspace,
  { options, args, globals, terminal, invocation }: Call<InitOptions>,
  findUser?: FindUser,
): Promise<InitResult> {
  const { copy } = workspace
  const name = args[0] ?? STARTER.name
  const bootstrapped = bootstrappedByFlux(name, await workspace.paths('clusters'))
  if (bootstrapped !== undefined) throw new Problem(bootstrapped)
  const present = await clustersIn(workspace)
  const neighbours = present.filter((one) => one !== name)
  const others = neighbours.length === 0 ? [] : await readClusters(workspace, neighbours)
  const starter = starterOf(
    name,
    options,
    others.flatMap(({ spec }) => spec ?? []),
    {
      cwd: terminal.cwd,
      home: terminal.environment['HOME'],
      knownHosts: globals.knownHosts && resolvePath(globals.knownHosts, terminal.cwd, terminal.environment['HOME']),
    },
  )
  const target = (path: string): string => writablePath(copy.root, path)
  const sopsBefore = existsSync(target('.sops.yaml')) ? readFileSync(target('.sops.yaml'), 'utf8') : undefined
  const recovery = await recoveryOf(name, options.recovery, others, sopsBefore)
  const text = starter.cluster(recovery?.recipients)
  const existingName = (usual: string): string => yamlNames(usual).find((path) => existsSync(target(path))) ?? usual
  const file = existingName(clusterFile(name))
  const parsed = parseClusterSpec(text, file, { repository: copy.repository ?? NO_ORIGIN })
  const { spec } = parsed
  const problems = [...parsed.problems, ...collisions([{ cluster: name, file, text, ...parsed }], others)]
  if (spec === undefined || problems.length > 0) return { problems }
  const files: WrittenFile[] = []
  const put = (path: string, content: string, mode = 0o644): void => {
    files.push({ path, outcome: writeNew(target(path), content, mode) ? 'written' : 'kept' })
  }
  // Written first, so that `git add` can never pick up a secret.
  files.push({ path: '.gitignore', outcome: extend(target('.gitignore'), starterIgnore()) })
  if (recovery?.identity !== undefined) put(RECOVERY_FILE, recovery.identity, 0o600)
  put(file, text)
  const seeds = isSeeded({
    apps: existsSync(target(spec.gitops.apps)),
    bundle: existsSync(target(gitopsDirectory(spec))),
  })
  const samples = options.sample === true ? sampleApps(spec.gitops.apps) : new Map<string, string>()
  if (seeds) for (const [path, content] of appsSeed(spec, samples.size === 0 ? [] : ['samples'])) put(path, content)
  if (seeds && !present.includes(name)) for (const [path, content] of secretsSeed(spec)) put(path, content)
  for (const [path, content] of samples) put(path, content)
  put(existingName(POLICY_FILE), starterPolicy())
  const sops = await sopsFor(name, recovery?.recipients ?? [], sopsBefore, findUser)
  if (sops !== undefined && sops !== sopsBefore) writeFileSync(target('.sops.yaml'), sops)
  files.push({
    path: '.sops.yaml',
    outcome: sopsBefore === undefined ? 'written' : sops === undefined || sops === sopsBefore ? 'kept' : 'extended',
  })
  put(RUNNER_EXAMPLE, starter.runner)
  for (const [path, content] of schemaFiles()) put(path, content)

  const has = (path: string, outcome: WrittenFile['outcome']): boolean =>
    files.some((one) => one.path === path && one.outcome === outcome)
  const notes: InitNote[] = []
  const note = (text: string, about: InitNote['about'] = 'cluster'): void => void notes.push({ about, text })
  if (has(RECOVERY_FILE, 'written'))
    note(
      `${RECOVERY_FILE} decrypts all secrets and backups of this repository. Move it to a safe place off this machine. To read Secrets without it, first run: ${invocation} secrets init`,
      'recovery-key',
    )
  if (!present.includes(name)) {
    for (const text of starter.notes) note(text)
    const unread = others.filter((other) => other.spec === undefined).map(({ cluster }) => cluster)
    if (unread.length > 0)
      note(
        `Cannot parse the spec of ${unread.join(', ')}, so VM ids and addresses may collide. Run ${invocation} validate`,
      )
    if (recovery === undefined)
      note(`${name} has no backups, because no recipient is known. Add: backup: { etcd: { recipients: [age1…] } }`)
    if (sops === undefined)
      note(
        `.sops.yaml has no rule for the secrets of ${name}. Add to its creation_rules:\n${sopsRule(name, recovery?.recipients ?? ['age1…']).trimEnd()}`,
      )
    const allowed = Object.entries(starter.allowed).map(([field, value]) => `${field}: ${value}`)
    if (has(RUNNER_EXAMPLE, 'kept'))
      note(`The runner must allow ${name}. Add to the lists of your runner.yaml: ${allowed.join(', ')}`, 'runner-file')
  }
  if (samples.size > 0 && !seeds)
    note(`To deploy the samples, list "samples" under resources in ${spec.gitops.apps}/kustomization.yaml.`)
  return { cluster: name, file, files, notes }
}
