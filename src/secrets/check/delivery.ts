import { decryptionDisabledMessage, undecryptableProblem } from '../../core/encrypted-secret.ts'
import { valueAt } from '../../core/json.ts'
import { secretsDirectory } from '../../core/layout.ts'
import { type ManifestCache, ReviewParser } from '../../core/manifests/cache.ts'
import { parseManifest, textAt } from '../../core/manifests/documents.ts'
import type { ManifestObject, RepositoryFiles, ResolvedManifests } from '../../core/manifests/model.ts'
import { resolveManifests } from '../../core/manifests/resolve.ts'
import { type FileProblem, Problem } from '../../core/model/problem.ts'
import { SOPS_OPERATOR_KIND } from '../../core/sops-operator.ts'
import type { ClusterSpec, EngineName } from '../../core/spec/cluster-spec.ts'
import { atLine, type CheckContext, isNamedEncrypted } from './context.ts'
import { isFleetFile } from './references.ts'

/** What an engine sees in an encrypted file before it decrypts anything. */
export interface EncryptedFile {
  readonly file: string
  /** `unreadable`: an object whose `apiVersion`, `kind` or `metadata` is encrypted. `data`: not a Kubernetes object. */
  readonly holds: 'object' | 'sops-secret' | 'unreadable' | 'data'
}

export function describeEncrypted(file: string, text: string): EncryptedFile {
  const objects = parseManifest(text)
    .documents.map(({ value }) => value)
    .filter((value) => textAt(value, 'kind') !== '')
  const identity = objects.flatMap((one) => [
    textAt(one, 'apiVersion'),
    textAt(one, 'kind'),
    textAt(one, 'metadata', 'name'),
    textAt(one, 'metadata', 'namespace'),
  ])
  if (objects.length === 0) return { file, holds: 'data' }
  if (identity.some((field) => field.startsWith('ENC['))) return { file, holds: 'unreadable' }
  return {
    file,
    holds: objects.every((one) => textAt(one, 'kind') === SOPS_OPERATOR_KIND.kind) ? 'sops-secret' : 'object',
  }
}

export interface DeliveryResult {
  readonly problems: readonly FileProblem[]
  /** Files that work only if the user runs a tool of their own in the cluster. */
  readonly warnings: readonly FileProblem[]
}

type Verdict = { readonly problem: FileProblem } | { readonly warning: FileProblem } | undefined

/** Checks that each cluster whose engine reads one of these encrypted files also decrypts it. */
export async function checkDelivery(
  encrypted: readonly EncryptedFile[],
  clusters: readonly ClusterSpec[],
  repository: RepositoryFiles,
  context: CheckContext,
  cache?: ManifestCache,
): Promise<DeliveryResult> {
  const verdicts: Verdict[] = []
  const parser = new ReviewParser(cache)
  const files = withStubs(repository, encrypted)
  const syncs = clusters.flatMap((spec) =>
    [spec.gitops.apps, ...(spec.gitops.secrets.separate === true ? [secretsDirectory(spec)] : [])].map((directory) => ({
      spec,
      directory,
    })),
  )
  for (const { spec, directory } of encrypted.length === 0 ? [] : syncs) {
    const { engine, repository: source } = spec.gitops
    if (engine === 'none') continue
    let resolved: ResolvedManifests
    try {
      resolved = await resolveManifests(files, { engine, directory, repositoryUrl: source.sshUrl }, parser)
    } catch (error) {
      if (!(error instanceof Problem) || error.code !== 'manifests.too-complex') throw error
      verdicts.push({ warning: atLine(directory, 1, error.toJSON()) })
      continue
    }
    const byFile = new Map(resolved.objects.map((object) => [object.file, object]))
    const byId = new Map(resolved.objects.map((object) => [object.id, object]))
    const read = new Set(resolved.files)
    for (const one of encrypted) {
      const references = context.references.get(one.file) ?? []
      const input = references.find(({ from }) =>
        isFleetFile(from) ? engine === 'fleet' && from.startsWith(`${directory}/`) : read.has(from),
      )
      const object = byFile.get(one.file) ?? (input && byFile.get(input.from))
      const isInput = input !== undefined && input.role !== 'manifest'
      if (object === undefined && !isInput) {
        const warning = undecryptableProblem(spec, one.file)
        verdicts.push(warning && { warning })
      } else
        verdicts.push(
          verdictOf(spec, isInput ? { ...one, holds: 'data' } : one, {
            engine: object?.owner.engine ?? engine,
            sync: byId.get(object?.owner.id ?? ''),
            isDecryptedByFlux: input?.role !== 'config' && input?.role !== 'values',
          }),
        )
    }
  }
  return {
    problems: verdicts.flatMap((one) => (one !== undefined && 'problem' in one ? [one.problem] : [])),
    warnings: verdicts.flatMap((one) => (one !== undefined && 'warning' in one ? [one.warning] : [])),
  }
}

/** Encrypted files refer to no others, so they are not read again. A stub shows which sync applies each. */
function withStubs(repository: RepositoryFiles, encrypted: readonly EncryptedFile[]): RepositoryFiles {
  const known = new Set(encrypted.map(({ file }) => file))
  const isStub = (path: string): boolean => known.has(path) || isNamedEncrypted(path)
  const stub = (name: string): string => JSON.stringify({ apiVersion: 'v1', kind: 'Secret', metadata: { name } })
  return {
    files: repository.files,
    read: async (paths) =>
      new Map([
        ...(await repository.read(paths.filter((path) => !isStub(path)))),
        ...paths.filter(isStub).map((path) => [path, known.has(path) ? stub(path) : ''] as const),
      ]),
  }
}

const ENGINE_TITLES: Readonly<Record<EngineName, string>> = { flux: 'Flux', argocd: 'Argo CD', fleet: 'Fleet' }

interface Route {
  readonly engine: EngineName
  /** The user's Kustomization or Application that applies the file, if it is not the cluster's own. */
  readonly sync: ManifestObject | undefined
  /** Flux decrypts resources, patches and the inputs of a secretGenerator, but no other files. */
  readonly isDecryptedByFlux: boolean
}

function verdictOf(
  spec: ClusterSpec,
  { file, holds }: EncryptedFile,
  { engine, sync, isDecryptedByFlux }: Route,
): Verdict {
  const { name, gitops } = spec
  const title = ENGINE_TITLES[engine]
  const finding = (what: string, remedy: string): FileProblem =>
    atLine(file, 1, { code: 'secrets.not-decrypted', what, remedy, retry: 'never' })
  const disabled = { warning: atLine(file, 1, decryptionDisabledMessage(spec)) }
  if (engine !== 'flux' && holds !== 'sops-secret') {
    const enable = gitops.secrets.sops ? '' : ' Set gitops.secrets.sops to true first.'
    const what = `${title} does not decrypt SOPS files, so it would apply the ciphertext to cluster ${name}`
    const remedy = `Replace the file with a SopsSecret, which slipway secrets new ${name} NAME --ask KEY creates.${enable}`
    return { problem: finding(what, remedy) }
  }
  if (engine !== 'flux') return gitops.secrets.sops ? undefined : disabled
  if (holds === 'unreadable') {
    const what = `Flux cannot apply the file to cluster ${name}, because its apiVersion, kind or metadata is encrypted`
    return {
      problem: finding(
        what,
        'Set encrypted_regex: ^(data|stringData)$ in .sops.yaml, then decrypt the file and encrypt it again.',
      ),
    }
  }
  if (!isDecryptedByFlux) {
    const what = `Flux would apply the ciphertext to cluster ${name}, because it decrypts generator inputs only for a secretGenerator`
    return { problem: finding(what, 'Read the file with a secretGenerator.') }
  }
  if (holds === 'sops-secret') {
    const what = `cluster ${name} uses Flux, for which Slipway does not install the operator that reads a SopsSecret`
    return {
      warning: finding(
        what,
        `Replace it with an encrypted Secret, which slipway secrets new ${name} NAME --ask KEY creates.`,
      ),
    }
  }
  if (sync === undefined) return gitops.secrets.sops ? undefined : disabled
  if (
    valueAt(sync.body, 'spec', 'decryption') !== undefined ||
    sync.patches.some((patch) => patch.includes('decryption'))
  )
    return undefined
  const what = `the Kustomization ${sync.name} applies the file to cluster ${name} and has no spec.decryption, which Flux does not inherit`
  return { warning: finding(what, `Set spec.decryption in ${sync.file}.`) }
}
