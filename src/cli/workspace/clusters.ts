import { readFileSync, statSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { type Facts, machinesIn } from '../../core/model/facts.ts'
import { clusterFile, clusterMisnamed, clusterOfFile } from '../../core/layout.ts'
import { type FileProblem, Problem } from '../../core/model/problem.ts'
import type { ClusterSpec, Repository } from '../../core/spec/cluster-spec.ts'
import { collisions, type ClusterText } from '../../core/spec/collisions.ts'
import { parseClusterSpec } from '../../blueprint/spec.ts'
import { localForge, LOCAL } from '../../forge/local/index.ts'
import { gitLine } from '../../forge/local/git.ts'
import { openWorkingCopy, pathsOnDisk, type WorkingCopy } from '../../forge/local/working-copy.ts'
import type { Globals } from '../command.ts'
import type { Terminal } from '../output/terminal.ts'

/** The repository that a command works on, at the files of the disk or of one commit. */
export interface Workspace {
  readonly copy: WorkingCopy
  /** Commit that is looked at; absent for the files on disk. */
  readonly commit?: string
  /** Paths of regular files below a folder. */
  paths(prefix: string): Promise<readonly string[]>
  /** Texts of files; a path that is not there is absent. */
  read(paths: readonly string[]): Promise<ReadonlyMap<string, string>>
}

/** One cluster's file, read. */
export interface ClusterAt extends ClusterText {
  readonly problems: readonly FileProblem[]
}

/** Stands in where the repository has no remote yet; nothing that is shown or written depends on it. */
export const NO_ORIGIN: Repository = { sshUrl: 'ssh://git@origin.invalid/not/yet.git', branch: 'main', knownHosts: [] }

/** @param at - A commit, branch or tag to read instead of the files on disk. */
export async function openWorkspace(globals: Globals, terminal: Terminal, at?: string): Promise<Workspace> {
  const knownHosts = globals.knownHosts === undefined ? undefined : resolve(terminal.folder, globals.knownHosts)
  const copy = await openWorkingCopy(workFolder(globals, terminal), knownHosts)
  if (at === undefined)
    return {
      copy,
      paths: async (prefix) => pathsOnDisk(copy.root, prefix),
      read: async (paths) =>
        new Map(
          paths
            .filter((path) => pathsOnDisk(copy.root, path).includes(path))
            .map((path) => [path, readFileSync(join(copy.root, path), 'utf8')]),
        ),
    }
  return workspaceAt(copy, at)
}

/** @param at - A commit, branch or tag. @throws Problem `git.commit` when there is none of this name. */
export async function workspaceAt(copy: WorkingCopy, at: string): Promise<Workspace> {
  const commit = at.startsWith('-')
    ? undefined
    : await gitLine(copy.root, 'rev-parse', '--verify', '--quiet', `${at}^{commit}`)
  if (commit === undefined)
    throw new Problem({ code: 'git.commit', what: `"${at}" names no commit of this repository`, retry: 'never' })
  const forge = localForge(copy)
  return {
    copy,
    commit,
    paths: async (prefix) => [...(await forge.listFiles(LOCAL, commit, prefix)).keys()],
    read: (paths) => forge.readFiles(LOCAL, commit, paths),
  }
}

/** The folder that a command was asked to work in. @throws Problem `cli.no-folder` */
export function workFolder(globals: Globals, terminal: Terminal): string {
  if (globals.C === undefined) return terminal.folder
  const folder = resolve(terminal.folder, globals.C)
  if (statSync(folder, { throwIfNoEntry: false })?.isDirectory() === true) return folder
  throw new Problem({
    code: 'cli.no-folder',
    what: `there is no folder ${folder}`,
    remedy: 'Correct what stands behind -C.',
    retry: 'never',
  })
}

/** Names of the clusters of a repository, in their order. */
export async function clustersIn(workspace: Workspace): Promise<readonly string[]> {
  const paths = await workspace.paths('clusters')
  return [...new Set(paths.flatMap((path) => clusterOfFile(path) ?? []))].sort()
}

/**
 * Reads the named clusters, or all of the repository in order of their names.
 * @throws Problem `cli.no-cluster` when there is none, or not the one that was named.
 */
export async function readClusters(workspace: Workspace, names: readonly string[]): Promise<readonly ClusterAt[]> {
  const present = await clustersIn(workspace)
  const wanted = names.length === 0 ? present : [...new Set(names.map(bareName))]
  const missing = wanted.filter((name) => !present.includes(name))
  const { root } = workspace.copy
  const path = missing.find((name) => name.includes('/'))
  if (wanted.length === 0 || missing.length > 0)
    throw new Problem({
      code: 'cli.no-cluster',
      what:
        path !== undefined
          ? `${path} is no cluster of ${root}: each has a file clusters/NAME/cluster.yaml there, and is called NAME`
          : wanted.length === 0
            ? `there is no clusters/NAME/cluster.yaml in ${root}; only the root of a repository is read`
            : `there is no ${missing.map(clusterFile).join(' or ')} in ${root}`,
      remedy:
        present.length === 0
          ? 'Start one: slipway init'
          : `${present.length === 1 ? 'There is' : 'There are'} ${present.join(', ')}.`,
      retry: 'never',
    })
  const files = await workspace.read(wanted.map(clusterFile))
  const repository = workspace.copy.repository ?? NO_ORIGIN
  return wanted.map((cluster) => {
    const file = clusterFile(cluster)
    const text = files.get(file)
    if (text === undefined) {
      const problem = clusterMisnamed(cluster)
      return { cluster, file: problem.file, text: '', problems: [problem] }
    }
    return { cluster, file, text, ...parseClusterSpec(text, file, { repository }) }
  })
}

/**
 * The named clusters, or all, with what they would take from others of the repository among their problems: such a cluster is
 * not to be built, and has no spec.
 * @throws Problem `cli.no-cluster`
 */
export async function readBuildable(workspace: Workspace, names: readonly string[]): Promise<readonly ClusterAt[]> {
  const wanted = await readClusters(workspace, names)
  const others = (await clustersIn(workspace)).filter((name) => !wanted.some(({ cluster }) => cluster === name))
  const all = [...wanted, ...(others.length === 0 ? [] : await readClusters(workspace, others))]
  // In either order, since one that is to be destroyed is told nothing; whose file is older takes a look at Git's history.
  const collide = [all, all.toReversed()].some((order) => collisions(order).length > 0)
  const shared = collide ? collisions(await byAge(workspace, all)) : []
  return wanted.map((one) => {
    const found = shared.filter(({ file }) => file === one.file)
    if (found.length === 0) return one
    const { spec: _, ...rest } = one
    return { ...rest, problems: [...one.problems, ...found] }
  })
}

/** What a cluster would take from others for machines that it does not have yet, whichever of them was there first. */
export async function takenFromOthers(
  workspace: Workspace,
  cluster: ClusterAt,
  facts: Facts,
): Promise<readonly FileProblem[]> {
  const others = (await clustersIn(workspace)).filter((name) => name !== cluster.cluster)
  if (others.length === 0) return []
  return collisions([{ ...cluster, has: machinesIn(facts) }], await readClusters(workspace, others))
}

/** Clusters as their files came into the repository, those that are in no commit last: what a copy has is the first one's. */
async function byAge(
  { copy, commit = 'HEAD' }: Workspace,
  clusters: readonly ClusterAt[],
): Promise<readonly ClusterAt[]> {
  const added = ['--reverse', '--diff-filter=A', '--no-renames', '--name-only', '--format=']
  const files = (await gitLine(copy.root, 'log', ...added, commit, '--', 'clusters/*/cluster.yaml'))?.split('\n') ?? []
  const age = ({ file }: ClusterAt): number => (files.includes(file) ? files.lastIndexOf(file) : files.length)
  return clusters.toSorted((a, b) => age(a) - age(b) || (a.cluster < b.cluster ? -1 : 1))
}

/**
 * The spec of one cluster that has to be right.
 * @throws Problem `cli.no-cluster`, `cli.spec`
 */
export async function readCluster(workspace: Workspace, name: string): Promise<ClusterSpec> {
  const [cluster] = await readClusters(workspace, [name])
  if (cluster?.spec !== undefined) return cluster.spec
  throw new Problem({
    code: 'cli.spec',
    what: `${cluster?.file ?? clusterFile(name)} has ${cluster?.problems.length ?? 0} problems; the first: ${cluster?.problems[0]?.what ?? ''}`,
    remedy: `See all of them: slipway validate ${name}`,
    retry: 'never',
  })
}

/** People also give the folder or the file. */
function bareName(name: string): string {
  return /^(?:\.\/)?clusters\/([^/]+)(?:\/.*)?$/.exec(name)?.[1] ?? name
}
