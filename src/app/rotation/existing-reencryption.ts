import { inlineCode, plainText } from '../../core/report/escape.ts'
import { type Rekeying, rekeyGroup, sameGroups } from '../../core/rotation/existing-engine.ts'
import { rekeyConfig } from '../../secrets/rekey-config.ts'
import { auditFile, inspectFile, storedFormat } from '../../secrets/sops/index.ts'
import type { RepoRef } from '../../ports/forge.ts'
import type { App } from '../app.ts'
import {
  CONFIG,
  invalidFile,
  openWithEncryptedFiles,
  type ReencryptedFiles,
  reencryptionRequest,
} from './reencryption-pull-request.ts'

/** Files that the description names in one list. */
const MAX_LISTED = 40

interface RekeyedFiles extends ReencryptedFiles, Rekeying {
  /** The key of their own that the user asked to remove. */
  readonly remove: string | undefined
  readonly skipped: readonly { readonly path: string; readonly reason: string }[]
}

/**
 * Opens the pull request of an age key rotation for the user's own Flux, after checking that only the recipients of
 * each file changed, and only as the rotation says.
 * @returns The pull request's number, or `undefined` if the branch has moved and the runner must try again.
 * @throws Problem `rotation.files` that names the file.
 */
export function openRekeyingPullRequest(app: App, repo: RepoRef, rekeyed: RekeyedFiles): Promise<number | undefined> {
  return openWithEncryptedFiles(app, repo, {
    ...reencryptionRequest(rekeyed),
    body: bodyOf(rekeyed),
    check(before) {
      for (const [path, text] of Object.entries(rekeyed.files)) checkFile(path, before.get(path), text, rekeyed)
    },
  })
}

function checkFile(path: string, was: string | undefined, text: string, change: Rekeying): void {
  if (was === undefined) throw invalidFile(path, 'is not in the repository')
  if (CONFIG.test(path)) {
    if (text !== rekeyConfig(path, was, change)) throw invalidFile(path, 'has changes other than the recipients')
    return
  }
  const desired = groupsOf(path, was).map((group) => rekeyGroup(group, change))
  if (!desired.flat().includes(change.fresh)) throw invalidFile(path, 'was not encrypted to a key of the cluster')
  if (!sameGroups(groupsOf(path, text), desired)) throw invalidFile(path, 'is encrypted to unexpected recipients')
  const options = { file: path, format: storedFormat(path, was) }
  const settings = (content: string): string => {
    const { selection, macOnlyEncrypted } = inspectFile(content, options)
    return JSON.stringify([selection, macOnlyEncrypted])
  }
  if (settings(text) !== settings(was)) throw invalidFile(path, 'has different encryption settings than before')
  // The user's files need not pass the secrets check yet, but the rotation must not make one worse.
  const added = auditFile(text, options)[auditFile(was, options).length]
  if (added !== undefined) throw invalidFile(path, added.what)
}

function groupsOf(path: string, text: string): readonly (readonly string[])[] {
  const { keyGroups } = inspectFile(text, { file: path, format: storedFormat(path, text) })
  return keyGroups.map(({ age }) => age.map(({ recipient }) => recipient))
}

function bodyOf({ cluster, fresh, held, retired, remove, files, skipped }: RekeyedFiles): string {
  const encrypted = Object.entries(files).filter(([path]) => !CONFIG.test(path))
  const lockedIn = encrypted.filter(([path, text]) =>
    groupsOf(path, text)
      .flat()
      .every((one) => one === fresh),
  )
  return [
    `Flux in \`${cluster}\` has a new age key. This change adds it to \`.sops.yaml\`, and re-encrypts ${encrypted.length === 1 ? '1 file' : `${encrypted.length} files`} with new data keys. The secret values are unchanged.`,
    [`- added: \`${fresh}\``, ...held.map((one) => `- ${retired.includes(one) ? 'removed' : 'kept'}: \`${one}\``)].join(
      '\n',
    ),
    remove !== undefined &&
      `**\`${remove}\` will no longer decrypt these files**, for you or for another cluster that uses it. It still decrypts the Git history.`,
    list(
      "**Only Slipway's key will decrypt these files.** To edit them, first add a recipient of your own:",
      lockedIn.map(([path]) => inlineCode(path)),
    ),
    retired.length > 0 && 'A removed key stays in the cluster until this is merged and Flux has applied it.',
    list(
      'These SOPS files were left alone:',
      skipped.map(({ path, reason }) => `${inlineCode(path)}: ${plainText(reason)}`),
    ),
  ]
    .filter((part) => part !== false)
    .join('\n\n')
}

function list(heading: string, items: readonly string[]): string | false {
  const rest = items.length > MAX_LISTED ? [`and ${items.length - MAX_LISTED} more`] : []
  const lines = [...items.slice(0, MAX_LISTED), ...rest].map((item) => `- ${item}`)
  return items.length > 0 && `${heading}\n\n${lines.join('\n')}`
}
