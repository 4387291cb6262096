import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { appsSeed, secretsSeed } from '../../../templates/components/apps.ts'
import { checkAdvisories } from '../../blueprint/advisories.ts'
import { blueprint } from '../../blueprint/blueprint.ts'
import {
  type Bundle,
  bundle,
  type BundleChange,
  bundleChanges,
  emptyAppsWarning,
  isSeeded,
  ownsBundle,
} from '../../core/model/bundle.ts'
import { bootstrappedByFlux, gitopsDirectory, secretsDirectory } from '../../core/spec/layout.ts'
import { terminalProblems } from '../../core/report/terminal.ts'
import { resolveFromBundle } from '../../blueprint/versions.ts'
import { fixedFaults } from '../../core/gitops/fixed-faults.ts'
import { missingCredentialWarnings } from '../../core/gitops/encrypted-secret.ts'
import type { ClusterSpec } from '../../core/spec/cluster-spec.ts'
import { noOrigin } from '../../forge/local/index.ts'
import { writablePath } from '../../forge/local/working-copy.ts'
import { openWorkspace, readClusters, type Workspace } from '../workspace/clusters.ts'
import type { CommandSpec } from '../command.ts'
import { assertEngineInstallable, isFirstBundle } from '../workspace/first-bundle.ts'
import { assertRemovalsProtected } from '../workspace/removals.ts'
import { findRunnerConfig } from '../workspace/runner-file.ts'
import { sourceWarningText } from '../workspace/gitops-source.ts'
import { Problem } from '../../core/base/problem.ts'

interface Rendered {
  readonly upgrades?: readonly string[]
  readonly cluster: string
  readonly files: Bundle
  readonly changes: readonly BundleChange[]
  /** The spec of an imported cluster that has no bundle yet. */
  readonly newEngine?: ClusterSpec
  /** The user's apps directory, if it is empty and gets no starter files. */
  readonly emptyApps?: string
  /** A warning about component credentials that are missing from the repository. */
  readonly credentialWarning?: string
}

export const render: CommandSpec<{ readonly check?: boolean; readonly stdout?: boolean }> = {
  arguments: '[cluster...]',
  argumentText: 'Cluster names (default: all clusters in the repository)',
  options: [
    ['--check', 'Write nothing; exit with 2 if a file is missing, outdated or obsolete'],
    ['--stdout', 'Print the files instead of writing them'],
  ],
  details:
    'Slipway owns `gitops/` and removes files there that the spec no longer produces. The first render also creates a starter `apps/` directory if there is none. Nothing else is modified. The app does the same on pull requests. Before the first bundle of an imported cluster, it checks through `runner.yaml` that the cluster runs no other engine.',
  output:
    "{ clusters: { cluster: string, changes: { path: string, change: 'added' | 'changed' | 'removed' }[], files?: Record<string, string> }[], written: boolean }",
  exits: { 0: 'the files are up to date or were written', 1: 'error', 2: 'with `--check`: files differ' },
  async run({ options, args, globals, terminal, print, printError, json }) {
    const workspace = await openWorkspace(globals, terminal)
    const clusters = await readClusters(workspace, args)
    const problems = clusters.flatMap((cluster) => cluster.problems)
    // Once it has a bundle, a cluster counts as running, and `validate` would only warn.
    for (const one of clusters)
      if (one.spec?.incompatible !== undefined && (await workspace.paths(gitopsDirectory(one.spec))).length === 0)
        problems.push(...checkAdvisories(one, true).problems)
    if (problems.length > 0) {
      print(terminalProblems(problems))
      json({ problems })
      return 1
    }
    if (workspace.copy.repository === undefined) throw noOrigin(workspace.copy.root, workspace.copy)
    const specs = clusters.flatMap(({ spec }) => spec ?? [])
    printError(sourceWarningText(workspace.copy, specs))
    const rendered = await Promise.all(specs.map((spec) => renderCluster(workspace, spec)))
    const written = options.check !== true && options.stdout !== true
    for (const spec of written ? rendered.flatMap(({ newEngine }) => newEngine ?? []) : [])
      await assertEngineInstallable(await findRunnerConfig(workspace.copy.root, globals, terminal), spec)
    if (written) for (const spec of specs) await assertRemovalsProtected(workspace, spec)
    if (written) for (const one of rendered) write(workspace.copy.root, one)
    for (const { cluster, upgrades = [] } of rendered)
      for (const text of upgrades) printError(`! ${cluster}: ${text}.\n`)
    const changes = rendered.flatMap((one) => one.changes)
    if (options.stdout === true)
      for (const { files } of rendered) for (const [path, text] of files) print(`---\n# ${path}\n${text}`)
    else {
      for (const { path, change } of changes) print(`  ${SIGNS[change]} ${path}\n`)
      print(summary(changes.length, written))
      for (const { emptyApps, credentialWarning } of rendered) {
        if (emptyApps !== undefined) print(`! ${emptyAppsWarning(emptyApps)}.\n`)
        if (credentialWarning !== undefined) print(`! ${credentialWarning}.\n`)
      }
      if (written && changes.length > 0)
        print('Next: commit and push them; the GitOps engine reads the default branch.\n')
    }
    json({
      clusters: rendered.map(({ cluster, files, changes: found }) => ({
        cluster,
        changes: found,
        ...(options.stdout === true ? { files: Object.fromEntries(files) } : {}),
      })),
      written,
    })
    return options.check === true && changes.length > 0 ? 2 : 0
  },
}

const SIGNS = { added: '+', changed: '~', removed: '-' } as const

function summary(changes: number, written: boolean): string {
  if (changes === 0) return '✔ The files are up to date.\n'
  const files = `${changes} ${changes === 1 ? 'file' : 'files'}`
  return written ? `✔ ${files} written.\n` : `✖ ${files} out of date. Run: slipway render\n`
}

async function renderCluster(workspace: Workspace, spec: ClusterSpec): Promise<Rendered> {
  if (!ownsBundle(spec)) return { cluster: spec.name, files: new Map(), changes: [] }
  const { apps } = spec.gitops
  const bootstrapped = bootstrappedByFlux(spec.name, await workspace.paths(`clusters/${spec.name}`))
  if (bootstrapped !== undefined) throw new Problem(bootstrapped)
  const secrets = await workspace.paths(secretsDirectory(spec))
  const present = await workspace.read(await workspace.paths(gitopsDirectory(spec)))
  const own = await workspace.paths(apps)
  const there = { apps: own.length > 0, bundle: present.size > 0 }
  const implied = blueprint(resolveFromBundle(spec, present))
  const credentialWarning = missingCredentialWarnings(spec, implied.components, [...own, ...secrets])
  const files = bundle({
    ...Object.fromEntries(implied.bundle),
    ...(isSeeded(there) ? Object.fromEntries(appsSeed(spec)) : {}),
    ...(secrets.length === 0 ? Object.fromEntries(secretsSeed(spec)) : {}),
  })
  return {
    cluster: spec.name,
    files,
    changes: bundleChanges(present, files),
    upgrades: fixedFaults(present, files),
    ...(spec.imported !== undefined && isFirstBundle(present, implied.bundle) && { newEngine: spec }),
    ...(there.apps || isSeeded(there) || spec.gitops.engine === 'none' ? {} : { emptyApps: apps }),
    ...(credentialWarning === undefined ? {} : { credentialWarning }),
  }
}

function write(root: string, { files, changes }: Rendered): void {
  const targets = changes.map((change) => ({ ...change, target: writablePath(root, change.path) }))
  for (const { path, change, target } of targets) {
    if (change === 'removed') {
      rmSync(target)
      continue
    }
    mkdirSync(dirname(target), { recursive: true })
    writeFileSync(target, files.get(path) ?? '')
  }
}
