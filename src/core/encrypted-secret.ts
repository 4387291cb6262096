import type { Component, Credential, KubeObject } from './model/component.ts'
import { clusterFile } from './layout.ts'
import type { FileProblem, ProblemFields } from './model/problem.ts'
import { SOPS_OPERATOR_KIND } from './sops-operator.ts'
import type { ClusterSpec } from './spec/cluster-spec.ts'

/** A credential with the namespace that its Secret is for. */
export interface PlacedCredential extends Credential {
  readonly namespace: string
}

/** Where a sealed Secret stands: among the user's own manifests, which every engine follows. */
export function encryptedSecretFile(
  spec: Pick<ClusterSpec, 'gitops'>,
  { namespace, secret }: Pick<PlacedCredential, 'namespace' | 'secret'>,
): string {
  return `${spec.gitops.apps}/${namespace === 'default' ? '' : `${namespace}-`}${secret}.sops.yaml`
}

/** What the components of a cluster declare and the repository does not hold yet. */
export function missingCredentials(
  spec: Pick<ClusterSpec, 'gitops'>,
  components: readonly Component[],
  present: ReadonlySet<string>,
): readonly PlacedCredential[] {
  return components
    .flatMap(({ namespace, credentials = [] }) => credentials.map((credential) => ({ ...credential, namespace })))
    .filter((credential) => !present.has(encryptedSecretFile(spec, credential)))
}

/**
 * What a reader should know of credentials that the repository does not hold yet, without an end mark; nothing where the
 * folder of the user's manifests was not looked into.
 */
export function missingCredentialWarnings(
  spec: Pick<ClusterSpec, 'name' | 'gitops'>,
  components: readonly Component[],
  files: Iterable<string>,
): string | undefined {
  if (!spec.gitops.apps.startsWith(`clusters/${spec.name}/`)) return undefined
  const missing = missingCredentials(spec, components, new Set(files))
  if (missing.length === 0) return undefined
  const names = missing.map(({ namespace, secret }) => `\`${namespace}/${secret}\``).join(', ')
  const them = missing.length === 1 ? 'it' : 'them'
  // Who has no identity yet cannot be sealed to: the run after that merge makes one and says its recipient.
  const first = spec.gitops.secrets.sops
    ? ''
    : `set \`gitops.secrets.sops\` to true and merge that first, put the recipient that the run names into \`.sops.yaml\`, and then `
  return `${names}: ${missing.length === 1 ? 'this Secret is' : 'these Secrets are'} not in the repository yet, and what reads ${them} does not start before; ${first}\`slipway secrets new ${spec.name}\` makes and seals ${them}`
}

/**
 * What a reader should know of sealed files whose component goes with a change, without an end mark. They do no harm until
 * the namespace goes too; then an engine applies nothing of their folder. Components that keep data stay on the cluster, and
 * go on reading theirs.
 */
export function orphanedCredentialWarnings(
  spec: Pick<ClusterSpec, 'gitops'>,
  components: { readonly before: readonly Component[]; readonly now: readonly Component[] },
  present: ReadonlySet<string>,
): string | undefined {
  const filesOf = (list: readonly Component[]): readonly string[] =>
    missingCredentials(spec, list, new Set()).map((credential) => encryptedSecretFile(spec, credential))
  const needed = new Set(filesOf(components.now))
  const left = filesOf(components.before.filter(({ stateful }) => !stateful)).filter(
    (file) => present.has(file) && !needed.has(file),
  )
  if (left.length === 0) return undefined
  const [what, them, their] =
    left.length === 1 ? ['this sealed Secret', 'it', 'its'] : ['these sealed Secrets', 'them', 'their']
  return `${left.map((file) => `\`${file}\``).join(', ')}: no component reads ${what} any more; take ${them} out, of \`kustomization.yaml\` too: once ${their} namespace is gone, nothing in the folder is applied`
}

/** The manifest in clear, as the cluster's engine takes it once its values are sealed. */
export function secretManifest(
  spec: Pick<ClusterSpec, 'gitops'>,
  { namespace, secret }: Pick<PlacedCredential, 'namespace' | 'secret'>,
  values: Readonly<Record<string, string>>,
): KubeObject {
  const metadata = { name: secret, namespace }
  if (spec.gitops.engine === 'flux')
    return { apiVersion: 'v1', kind: 'Secret', metadata, type: 'Opaque', stringData: values }
  return { ...SOPS_OPERATOR_KIND, metadata, spec: { secretTemplates: [{ name: secret, stringData: values }] } }
}

/** What is said of sealed files and a cluster that has no identity to open them. */
export function decryptionDisabledMessage({ name }: Pick<ClusterSpec, 'name'>): ProblemFields {
  return {
    code: 'secrets.not-opened',
    what: `${name} opens no sealed files`,
    remedy: `Set gitops.secrets.sops to true in ${clusterFile(name)}.`,
    retry: 'never',
  }
}

/** What is wrong with a sealed file that the engine of a cluster would apply as it is. */
export function undecryptableProblem(
  spec: Pick<ClusterSpec, 'name' | 'gitops'>,
  file: string,
): FileProblem | undefined {
  if (spec.gitops.secrets.sops || !file.startsWith(`${spec.gitops.apps}/`)) return undefined
  return { ...decryptionDisabledMessage(spec), file, line: 1, column: 1 }
}

/** What of such a manifest is encrypted, so that the rest can be read and built. */
export function secretSelection(spec: Pick<ClusterSpec, 'gitops'>): {
  readonly rule: 'encrypted_regex' | 'encrypted_suffix'
  readonly value: string
} {
  return spec.gitops.engine === 'flux'
    ? { rule: 'encrypted_regex', value: '^(data|stringData)$' }
    : { rule: 'encrypted_suffix', value: 'Templates' }
}
