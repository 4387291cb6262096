import { credentialsOf } from '../../blueprint/credentials.ts'
import { replaceRecipient } from '../../core/rotation/age-key.ts'
import { Problem } from '../../core/model/problem.ts'
import {
  auditFile,
  formatOf,
  inspectFile,
  nearestConfig,
  parseConfigFile,
  type ConfigFile,
  findRule,
} from '../../secrets/sops/index.ts'
import type { RepoRef } from '../../ports/forge.ts'
import { type App, forgeOf } from '../app.ts'
import { deriveCluster } from '../repository/derive-cluster.ts'
import { missingBundle } from '../pull-requests/bundle-pull-request.ts'

const CONFIG = /(?:^|\/)\.sops\.yaml$/

/** What a runner sealed anew, and for whom. */
export interface ReencryptedFiles {
  readonly id: string
  readonly cluster: string
  readonly old: string
  readonly fresh: string
  /** Commit of the default branch that the files were made from. */
  readonly commit: string
  readonly files: Readonly<Record<string, string>>
}

/**
 * Opens a pull with the files that a runner sealed to a cluster's new recipient. Nothing is taken on trust but what only
 * a key could prove: every path was there and sealed to the old recipient, every file is sealed everywhere, to the same
 * recipients with the new one in the place of the old, and `.sops.yaml` says the same with that one change.
 * @returns The pull, or `undefined` when the branch has moved on: the runner is asked again.
 * @throws Problem `rotation.files` that names the file.
 */
export async function openReencryptionPullRequest(
  app: App,
  repo: RepoRef,
  sealed: ReencryptedFiles,
): Promise<number | undefined> {
  const { cluster, id, commit, files } = sealed
  return openSealedPull(app, repo, {
    cluster,
    branch: `slipway/identity-${cluster}-${shortId(id)}-${commit.slice(0, 8)}`,
    commit,
    files,
    title: `${cluster}: secrets sealed to its new identity`,
    body: bodyOf(sealed),
    check: (before) => check(sealed, before),
  })
}

/**
 * Opens a pull with the new value of a component's credential, sealed by a runner: the one file where that credential
 * stands, sealed everywhere, to those whom `.sops.yaml` names.
 * @returns The pull, or `undefined` when the branch has moved on: the runner is asked again.
 * @throws Problem `rotation.files` that names the file.
 */
export async function openCredentialPullRequest(
  app: App,
  repo: RepoRef,
  sealed: Pick<ReencryptedFiles, 'id' | 'cluster' | 'commit' | 'files'> & { readonly component: string },
): Promise<number | undefined> {
  const { cluster, component, id, commit, files } = sealed
  const { spec } = await deriveCluster(app, await forgeOf(app, repo).repository(repo), commit, cluster, undefined)
  const declared = spec === undefined ? [] : credentialsOf(spec, component).map(({ file }) => file)
  const config = (await forgeOf(app, repo).readFiles(repo, commit, ['.sops.yaml'])).get('.sops.yaml')
  return openSealedPull(app, repo, {
    cluster,
    branch: `slipway/credential-${cluster}-${component}-${shortId(id)}-${commit.slice(0, 8)}`,
    commit,
    files,
    title: `${cluster}: new credential for ${component}`,
    body: `A new value for the credential of \`${component}\`, made and sealed on your network. Once this is merged and applied, what reads it is restarted; the old value is worth nothing then.`,
    check(before) {
      if (config === undefined) throw wrong('.sops.yaml', 'is not there')
      const placed = parseConfigFile('.sops.yaml', config)
      for (const [path, text] of Object.entries(files)) {
        if (!declared.includes(path) || !before.has(path)) throw wrong(path, `holds no credential of ${component}`)
        const [first] = auditFile(text, { file: path, format: formatOf(path), rule: findRule(placed, path) })
        if (first !== undefined) throw wrong(path, first.what)
      }
    },
  })
}

async function openSealedPull(
  app: App,
  repo: RepoRef,
  offer: {
    readonly cluster: string
    readonly branch: string
    readonly commit: string
    readonly files: Readonly<Record<string, string>>
    readonly title: string
    readonly body: string
    /** @throws Problem for a file that is not to be taken; gets the files as they were. */
    readonly check: (before: ReadonlyMap<string, string>) => void
  },
): Promise<number | undefined> {
  const { branch, commit, files, title, body } = offer
  const forge = forgeOf(app, repo)
  const info = await forge.repository(repo)
  const head = await forge.branchHead(repo, info.defaultBranch)
  if ((await forge.branchHead(repo, branch)) === undefined && head !== commit) return undefined
  offer.check(await forge.readFiles(repo, commit, Object.keys(files)))
  await forge.createBranch(repo, branch, commit).catch(async (error: unknown) => {
    // Left by an attempt whose end was lost.
    if ((await forge.branchHead(repo, branch)) === undefined) throw error
  })
  // Nothing comes back when the commit is there already: an earlier attempt got this far.
  const message = `${title}\n\nSealed by the runner.`
  // With what its check would ask for next: a newer Slipway renders other bundles.
  const bundle = await missingBundle(app, info, commit, offer.cluster)
  await forge.commitFiles(repo, branch, commit, new Map([...bundle, ...Object.entries(files)]), message)
  const pull = await forge.openPull(repo, { branch, base: info.defaultBranch, title, body })
  app.log.info('sealed files offered', { branch, pull: pull.number, files: Object.keys(files).length })
  return pull.number
}

/** Enough of an id for a branch of its own. */
const shortId = (id: string): string => id.replace(/[^A-Za-z0-9]/g, '').slice(0, 8)

function bodyOf({ cluster, old, fresh, files }: ReencryptedFiles): string {
  const count = Object.keys(files).length
  return [
    `The cluster \`${cluster}\` has a new age identity beside its old one. This pull seals ${count === 1 ? 'the file' : `the ${count} files`} that it opens to the new one, with new data keys; the values are the same.`,
    `- new recipient: \`${fresh}\`\n- old recipient: \`${old}\``,
    'Once this is merged and the engine has applied it, the old identity is dropped. Until then the cluster opens both.',
    'Whoever had the old identity could read what was in the repository: after a leak, change the secrets themselves too.',
  ].join('\n\n')
}

function check(sealed: ReencryptedFiles, before: ReadonlyMap<string, string>): void {
  const { files, old, fresh } = sealed
  const configs = Object.entries(files).flatMap(([path, text]) => (CONFIG.test(path) ? [configAt(path, text)] : []))
  for (const [path, text] of Object.entries(files)) {
    const was = before.get(path)
    if (was === undefined) throw wrong(path, 'is not in the repository')
    if (CONFIG.test(path)) {
      if (text !== was.replaceAll(old, fresh)) throw wrong(path, 'has other changes than the recipient')
      continue
    }
    const options = { file: path, format: formatOf(path) }
    const recipients = inspectFile(was, options).keyGroups.map(({ age }) => age.map(({ recipient }) => recipient))
    const wanted = recipients.map((group) => replaceRecipient(group, sealed))
    if (!recipients.flat().includes(old)) throw wrong(path, 'was not sealed to the old recipient')
    const now = inspectFile(text, options).keyGroups.map(({ age }) => age.map(({ recipient }) => recipient))
    if (sorted(now) !== sorted(wanted)) throw wrong(path, 'is sealed to other recipients than before')
    const config = nearestConfig(configs, path)
    const [first] = auditFile(text, {
      ...options,
      rule: config === undefined ? undefined : findRule(config, path),
      required: [{ recipients: [fresh], who: `the cluster ${sealed.cluster}` }],
    })
    if (first !== undefined) throw wrong(path, first.what)
  }
}

function configAt(path: string, text: string): ConfigFile {
  return parseConfigFile(path, text)
}

function sorted(groups: readonly (readonly string[])[]): string {
  return JSON.stringify(groups.map((group) => [...group].sort()))
}

function wrong(path: string, what: string): Problem {
  return new Problem({
    code: 'rotation.files',
    what: `what the runner sealed is refused: ${path} ${what}`,
    remedy: 'Bring the file into step with .sops.yaml (slipway secrets check), then it is tried again.',
    retry: 'later',
  })
}
