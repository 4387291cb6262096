import { existsSync, mkdirSync, readFileSync } from 'node:fs'
import { dirname, join, relative, resolve } from 'node:path'
import { isMap, isSeq, parseDocument } from 'yaml'
import { componentsOf } from '../../../templates/components/index.ts'
import type { CredentialKey } from '../../core/component.ts'
import { manifest } from '../../core/manifest.ts'
import { Problem } from '../../core/problem.ts'
import {
  missingCredentials,
  opensNone,
  type PlacedCredential,
  sealedSecretFile,
  secretManifest,
  secretSelection,
} from '../../core/sealed-secret.ts'
import type { ClusterSpec } from '../../core/spec/cluster-spec.ts'
import { ageRecipient } from '../../secrets/age.ts'
import { encryptFile } from '../../secrets/sops/encrypted-file.ts'
import { openWorkspace, readClusters } from '../clusters.ts'
import { typed } from '../call.ts'
import type { Call } from '../command.ts'
import type { NewFlags } from '../commands/secrets-new.ts'
import { commaList, sealingOf } from './recipients.ts'
import { Keys, workFolderOf, wrongOption } from './process-files.ts'
import { writeWhole } from './file-io.ts'

/** Random bytes in a generated value. */
const GENERATED_BYTES = 32

/** Creates the Secrets that a cluster's components are missing, or the one Secret that the user names. */
export async function newSecret(call: Call<NewFlags>): Promise<number> {
  const { names, globals, terminal, slipway, say, json, options } = call
  const workspace = await openWorkspace(globals, terminal)
  const [cluster] = await readClusters(workspace, names.slice(0, 1))
  const { spec, problems } = cluster ?? { problems: [] }
  if (spec === undefined) {
    const [first] = problems
    throw new Problem(first ?? { code: 'spec.absent', what: 'the cluster spec cannot be read', retry: 'never' })
  }
  if (!spec.gitops.secrets.sops) throw new Problem(opensNone(spec))
  const root = workspace.copy.root
  const wanted = wantedCredentials(spec, call, (path) => existsSync(join(root, path)))
  const given = terminal.interactive ? undefined : await pipedValues(wanted, terminal)
  const keys = new Keys(terminal.environment, options.sopsConfig && resolve(terminal.folder, options.sopsConfig))
  // Encrypt all files before writing any, so that a failure writes nothing.
  const sealed = new Map<string, Uint8Array>()
  const recipients = new Set<string>()
  for (const credential of wanted) {
    const file = sealedSecretFile(spec, credential)
    const values: Record<string, string> = {}
    for (const key of credential.keys) values[key.name] = await valueOf(key, credential, given, terminal)
    const sealing = sealingOf({}, terminal.environment, { name: join(root, file), shown: file }, keys)
    for (const recipient of sealing.keyGroups.flat()) recipients.add(recipient)
    const clear = manifest([secretManifest(spec, credential, values)])
    const content = await encryptFile(clear, {
      file,
      format: 'yaml',
      now: new Date(),
      mustHide: true,
      ...sealing,
      selection: sealing.selection ?? secretSelection(spec),
    })
    sealed.set(file, content)
  }
  const list = `${spec.gitops.apps}/kustomization.yaml`
  const listed = existsSync(join(root, list))
    ? withResources(
        join(root, list),
        [...sealed.keys()].map((file) => relative(spec.gitops.apps, file)),
      )
    : undefined
  for (const [file, content] of sealed) {
    mkdirSync(dirname(join(root, file)), { recursive: true })
    writeWhole(join(root, file), content)
    say(`+ ${file}\n`)
  }
  if (listed !== undefined) {
    writeWhole(join(root, list), listed)
    say(`~ ${list}\n`)
  }
  if (sealed.size === 0)
    say(`No component of ${spec.name} is missing a credential. To create your own Secret, pass a name and --ask KEY.\n`)
  else if (await areAllPeople(recipients, spec, keys)) {
    const apps = typed(relative(workFolderOf(call), join(root, spec.gitops.apps)) || '.')
    say(
      `\n! ${spec.name} cannot decrypt this yet: .sops.yaml lists only personal and backup keys. The cluster's recipient is printed at the end of its run, so build a new cluster without this Secret first.\n` +
        `\nNext: add that recipient to .sops.yaml, run ${slipway} secrets updatekeys ${apps}, then commit, open a pull request and merge it\n`,
    )
  } else say('\nNext: commit them, open a pull request and merge it\n')
  json({ files: [...sealed.keys()] })
  return 0
}

/** True if no recipient can be the cluster's, because each is one of the user's identities or a backup recipient. */
async function areAllPeople(
  recipients: ReadonlySet<string>,
  { backup }: ClusterSpec,
  { identities }: Keys,
): Promise<boolean> {
  const own = identities.filter((identity) => /^AGE-SECRET-KEY-/i.test(identity))
  const people = [...(backup?.etcd.recipients ?? []), ...(await Promise.all(own.map(ageRecipient)))]
  return [...recipients].every((recipient) => people.includes(recipient))
}

function wantedCredentials(
  spec: ClusterSpec,
  { names, options }: Call<NewFlags>,
  isThere: (path: string) => boolean,
): readonly PlacedCredential[] {
  const [, secret] = names
  if (secret === undefined) {
    if (options.ask !== undefined || options.generate !== undefined)
      throw wrongOption('--ask and --generate require a Secret name', 'Pass the name after the cluster name.')
    const components = componentsOf(spec)
    const present = missingCredentials(spec, components, new Set())
      .map((credential) => sealedSecretFile(spec, credential))
      .filter(isThere)
    return missingCredentials(spec, components, new Set(present))
  }
  const namespace = options.namespace ?? 'default'
  for (const name of [secret, namespace])
    if (!/^[a-z0-9](?:[a-z0-9.-]{0,251}[a-z0-9])?$/.test(name))
      throw wrongOption(`"${name}" is not a valid Kubernetes name`, 'Use lower-case letters, digits, dots and hyphens.')
  const keys = [
    ...commaList(options.ask).map((name): CredentialKey => ({ name, text: '', from: 'asked' })),
    ...commaList(options.generate).map((name): CredentialKey => ({ name, text: '', from: 'generated' })),
  ]
  const wrong = keys.find(({ name }) => !/^[-._a-zA-Z0-9]{1,253}$/.test(name))
  if (wrong !== undefined)
    throw wrongOption(
      `"${wrong.name}" is not a valid Secret key`,
      'Use letters, digits, dots, hyphens and underscores.',
    )
  if (keys.length === 0) throw wrongOption('the Secret has no keys', 'Pass --ask, --generate or both.')
  const file = sealedSecretFile(spec, { secret, namespace })
  if (isThere(file))
    throw new Problem({
      code: 'secrets.there-already',
      what: 'the Secret already exists',
      where: file,
      remedy: `Change it with slipway secrets edit ${file}, or with slipway secrets set.`,
      retry: 'never',
    })
  return [{ secret, namespace, keys }]
}

async function valueOf(
  key: CredentialKey,
  { secret }: PlacedCredential,
  given: Readonly<Record<string, string>> | undefined,
  terminal: Call<NewFlags>['terminal'],
): Promise<string> {
  if (key.from === 'fixed') return key.value
  const { name, text, from } = key
  if (from === 'generated')
    return Buffer.from(crypto.getRandomValues(new Uint8Array(GENERATED_BYTES))).toString('base64url')
  const value =
    given === undefined
      ? await terminal.askSecret(`${secret}: ${name}${text === '' ? '' : `, ${text}`} (not shown): `)
      : (given[name] ?? '')
  if (value === '')
    throw wrongOption(`no value was provided for ${name} of ${secret}`, 'Provide a value for every requested key.')
  return value
}

/** Reads the requested values from standard input in a non-interactive session. */
async function pipedValues(
  wanted: readonly PlacedCredential[],
  terminal: Call<NewFlags>['terminal'],
): Promise<Readonly<Record<string, string>>> {
  if (!wanted.some(({ keys }) => keys.some(({ from }) => from === 'asked'))) return {}
  const form = 'Pipe in a JSON object with a string for each key, such as { "password": "…" }.'
  let data: unknown
  try {
    data = JSON.parse(await terminal.input())
  } catch {
    throw wrongOption('standard input is not valid JSON', form)
  }
  if (typeof data !== 'object' || data === null) throw wrongOption('standard input is not a JSON object', form)
  return Object.fromEntries(
    Object.entries(data).filter((pair): pair is [string, string] => typeof pair[1] === 'string'),
  )
}

/** Adds files to a kustomization's resources, preserving its comments. Returns undefined if all are already listed. */
function withResources(path: string, names: readonly string[]): Uint8Array | undefined {
  const document = parseDocument(readFileSync(path, 'utf8'))
  const { contents, errors } = document
  const present = document.get('resources') ?? undefined
  const isReadable = errors.length === 0 && (contents === null || isMap(contents))
  if (!isReadable || !(present === undefined || isSeq(present)))
    throw new Problem({
      code: 'secrets.kustomization',
      what: 'the kustomization is not valid YAML, or its resources field is not a list',
      where: path,
      remedy: 'Fix the file, then run the command again.',
      retry: 'never',
    })
  const there: readonly unknown[] = present?.toJSON() ?? []
  const missing = names.filter((name) => !there.includes(name))
  if (missing.length === 0) return undefined
  if (present === undefined) document.set('resources', document.createNode(missing))
  else for (const name of missing) present.add(name)
  return Buffer.from(document.toString({ lineWidth: 0 }))
}
