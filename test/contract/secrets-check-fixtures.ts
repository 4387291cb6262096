import { generateKeyPairSync } from 'node:crypto'
import { newAgeKey } from '../../src/secrets/age.ts'
import { encryptFile, KUBERNETES_SELECTION, type Selection, type SopsFormat } from '../../src/secrets/sops/index.ts'
import { newSshKey } from '../../src/secrets/ssh-key.ts'
import { homeSpec } from '../unit/app/harness.ts'
import { importedSpec } from '../support/manifests.ts'

type Files = Readonly<Record<string, string>>

export interface Fixture {
  /** On the default branch, beside a Flux cluster with SOPS and a rule for `*.sops.yaml`. */
  readonly base?: Files
  readonly change: Files
  /** The expected problem codes, by file. */
  readonly problems?: Files
  readonly warning?: string
}

export const CANARY = 'canary-7c41e9'
const [ada, bob] = [await newAgeKey(), await newAgeKey()]
const base64 = (text: string): string => Buffer.from(text).toString('base64')
const indent = (text: string, spaces: number): string => text.replaceAll(/^(?=.)/gm, ' '.repeat(spaces))

const APPS = 'clusters/home/apps'
const KUSTOMIZATION = `${APPS}/kustomization.yaml`
const DB = `${APPS}/db.sops.yaml`
const cluster = (gitops: string): Files => ({
  'clusters/home/cluster.yaml': homeSpec().replace('{ engine: flux }', `{ ${gitops} }`),
})
const withSops = (engine: string): Files => cluster(`engine: ${engine}, secrets: { sops: true }`)
const rules = (path: string, recipient = ada.recipient, selection = '^(data|stringData)$'): string =>
  `creation_rules:\n  - path_regex: ${path}\n    encrypted_regex: ${selection}\n    age: ${recipient}\n`
const CATCH_ALL = { '.sops.yaml': `creation_rules:\n  - age: ${ada.recipient}\n` }
export const DEFAULT_BRANCH: Files = { ...withSops('flux'), '.sops.yaml': rules(String.raw`\.sops\.yaml$`) }

const object = (kind: string, body: string, apiVersion = 'v1'): string =>
  `apiVersion: ${apiVersion}\nkind: ${kind}\nmetadata: { name: db, namespace: default }\n${body}\n`
const secret = (values: string): string => object('Secret', `stringData:\n${indent(values, 2)}`)
const SECRET = secret(`password: ${CANARY}`)
const SOPS_SECRET = object(
  'SopsSecret',
  `spec: { secretTemplates: [{ name: db, stringData: { password: ${CANARY} } }] }`,
  'isindir.github.com/v1alpha3',
)
const SERVICE = object('Service', 'spec: { ports: [{ port: 80 }] }')
const release = (values: string): string => object('HelmRelease', `spec:\n  values:\n${indent(values, 4)}`)
const PATCH = `- { op: add, path: /stringData/password, value: ${CANARY} }\n`
const TLS_KEY = generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' }).toString()
const CERTIFICATE = `-----BEGIN CERTIFICATE-----\n${'MIIB'.repeat(16)}\n-----END CERTIFICATE-----\n`
const kubeconfig = (user: string): string => `kind: Config\nclusters: []\nusers:\n  - { name: a, user: { ${user} } }\n`

async function encrypt(
  text: string,
  options: { format?: SopsFormat; recipient?: string; selection?: Selection | undefined } = {},
): Promise<string> {
  const { recipient = ada.recipient, ...rest } = options
  const settings = { format: 'yaml', selection: KUBERNETES_SELECTION, ...rest } as const
  return Buffer.from(
    await encryptFile(text, { file: 'a', keyGroups: [[recipient]], now: new Date(), ...settings }),
  ).toString()
}
const ENCRYPTED = await encrypt(SECRET)
const ENCRYPTED_ENV = await encrypt(`TOKEN=${CANARY}\n`, { format: 'dotenv', selection: undefined })
const ENCRYPTED_VALUES = await encrypt(`token: ${CANARY}\n`, { selection: undefined })
export const ENCRYPTED_SOPS_SECRET = await encrypt(SOPS_SECRET)
const encryptedTo = (key: string): string => ENCRYPTED.replace(/ {4}age:\n(?: {8}.*\n)+/, key)

const leak = (file: string, text: string, base: Files = {}): Fixture => ({
  base,
  change: { [file]: text },
  problems: { [file]: 'sops.not-sealed' },
})
const quiet = (text: string, file = `${APPS}/db.yaml`, base: Files = {}): Fixture => ({
  base,
  change: { [file]: text },
})
const undecrypted = (file: string, text: string, base: Files): Fixture => ({
  ...leak(file, text, base),
  problems: { [file]: 'secrets.not-decrypted' },
})
const generator = (fields: string): Files => ({ [KUSTOMIZATION]: `secretGenerator:\n  - { name: db, ${fields} }\n` })
const WHOLE_DIRECTORY = { '.sops.yaml': rules('clusters/home/apps/.*') }
const fluxSync = (more: string): Files => ({
  [`${APPS}/sync.yaml`]: object(
    'Kustomization',
    `spec: { path: ./media, sourceRef: { kind: GitRepository, name: flux-system }${more} }`,
    'kustomize.toolkit.fluxcd.io/v1',
  ),
})

export const LEAKS: Readonly<Record<string, Fixture>> = {
  'a Secret in a custom apps directory': leak('kubernetes/db.yaml', SECRET, cluster('engine: flux, apps: kubernetes')),
  'a Secret in a base outside the apps directory, as .yml': leak('base/db.yml', SECRET),
  'a Secret in a List in JSON, in base64': leak(
    'db.json',
    JSON.stringify({ kind: 'List', items: [{ kind: 'Secret', data: { a: base64(CANARY) } }] }),
  ),
  'a Secret after a template document': leak('db.yaml', `{{- if .Values.a }}\na: b\n{{- end }}\n---\n${SECRET}`),
  'a Secret whose values come from a merge key': leak('db.yaml', `x: &x { a: ${CANARY} }\n${secret('<<: *x')}`),
  'a Secret whose stringData is misspelt': leak(DB, SECRET.replace('stringData', 'stringdata')),
  'a SopsSecret whose stringData is misspelt': leak(DB, SOPS_SECRET.replace('stringData', 'string_data')),
  'a Secret with a made-up sops key': leak('db.yaml', `${SECRET}sops: {}\n`),
  'a resource with another extension': leak(`${APPS}/db.txt`, `{ kind: Secret, stringData: { a: ${CANARY} } }`, {
    [KUSTOMIZATION]: 'resources: [db.txt]\n',
  }),
  'a literal next to a substitution': leak('db.yaml', secret(`config: |\n  host: \${HOST}\n  password: ${CANARY}`)),
  'a password in a URL with a substitution': leak('db.yaml', secret(`url: postgres://app:${CANARY}@\${HOST}/db`)),
  'a literal next to a substitution in JSON': leak(
    'db.yaml',
    secret(`a: '{"host":"\${HOST}","password":"${CANARY}"}'`),
  ),
  'a literal password in a Helm template': leak('db.yaml', secret(`name: {{ .Release.Name }}-db\npassword: ${CANARY}`)),
  'invalid YAML with template syntax in a comment': leak('db.yaml', `# {{ a }}\n${secret(`a: @${CANARY}`)}`),
  'an example that the engine applies': leak(`${APPS}/db.example.yaml`, SECRET),
  'a SopsSecret that is not encrypted': leak(`${APPS}/db.yaml`, SOPS_SECRET),
  'a generator literal': leak(KUSTOMIZATION, generator(`literals: [password=${CANARY}]`)[KUSTOMIZATION]!),
  'a generator env file elsewhere': leak('env/db', `A=${CANARY}\n`, generator('envs: [../../../env/db]')),
  'a generator file': leak(`${APPS}/pw.txt`, CANARY, generator('files: [password=pw.txt]')),
  'an existing file that a new generator reads': {
    base: { [`${APPS}/a.env`]: `A=${CANARY}\n` },
    change: generator('envs: [a.env]'),
    problems: { [`${APPS}/a.env`]: 'sops.not-sealed' },
  },
  'an inline patch in a component': leak(
    'c/kustomization.yaml',
    `kind: Component\npatches:\n  - patch: |\n${indent(SECRET, 6)}`,
  ),
  'an inline JSON patch': leak(KUSTOMIZATION, `patches:\n  - target: { kind: Secret }\n    patch: |\n      ${PATCH}`),
  'a JSON patch file': leak(`${APPS}/p.yaml`, PATCH, {
    [KUSTOMIZATION]: 'patches: [{ path: p.yaml, target: { kind: Secret } }]\n',
  }),
  'a Secret in Helm values': leak(
    'app.yaml',
    release(`extraObjects:\n  - { kind: Secret, stringData: { a: ${CANARY} } }`),
  ),
  'a password in a HelmRelease': leak('app.yaml', release(`auth: { rootPassword: ${CANARY} }`)),
  'a password in an Application': leak(
    'app.yaml',
    `spec:\n  source:\n    helm:\n      values: |\n        password: ${CANARY}\n`,
  ),
  'a list of tokens in Helm values': leak(`${APPS}/app.yaml`, release(`access_token: [${CANARY}]`)),
  "a Secret in an imported cluster's own gitops directory": leak('clusters/home/gitops/db.yaml', SECRET, {
    'clusters/home/cluster.yaml': importedSpec('argocd', 'paths: [clusters/home/gitops]'),
  }),
  'a password in fleet.yaml': leak(`${APPS}/db/fleet.yaml`, `helm: { values: { password: ${CANARY} } }\n`),
  'a password in a Fleet values file': leak(`${APPS}/db/prod.yaml`, `db: { password: ${CANARY} }\n`, {
    [`${APPS}/db/fleet.yaml`]: 'targetCustomizations: [{ helm: { valuesFiles: [prod.yaml] } }]\n',
  }),
  'a plaintext document after an encrypted one': leak(`${APPS}/db.yaml`, `${ENCRYPTED}---\n${SECRET}`),
  'a rule that selects data but not stringData': leak(
    'db.yaml',
    await encrypt(`${SECRET}data: { a: YQ== }\n`, { selection: { rule: 'encrypted_regex', value: '^data$' } }),
  ),
  'a file named *.sops.* that no rule matches': leak('api.sops.env', `A=${CANARY}\n`),
  'a values file named *.sops.yaml of which the rule selects nothing': leak('values.sops.yaml', `a: ${CANARY}\n`),
  "a Secret's data in a values file, under a rule for the whole directory": leak(
    `${APPS}/values.yaml`,
    `persistence: { secrets: { data: { a: ${CANARY} } } }\n`,
    { ...WHOLE_DIRECTORY, [KUSTOMIZATION]: 'helmCharts: [{ name: bot, valuesFile: values.yaml }]\n' },
  ),
  'a Secret under a rule for the whole directory': leak(`${APPS}/db.yaml`, SECRET, WHOLE_DIRECTORY),
  'a key that a rule for the whole directory selects': leak(`${APPS}/app.yaml`, release(`pin: ${CANARY}`), {
    '.sops.yaml': rules('clusters/home/apps/.*', ada.recipient, '^pin$'),
  }),
  'a binary keystore that a generator reads': leak(`${APPS}/a.p12`, 'a\0b', generator('files: [a.p12]')),
  'an age identity': leak('age.key', `# public key: ${bob.recipient}\n${bob.identity}\n`),
  'an SSH key': leak('keys/deploy', (await newSshKey('deploy')).privateKey),
  'a TLS key in a ConfigMap': leak('map.yaml', object('ConfigMap', `data:\n  key: |\n${indent(TLS_KEY, 4)}`)),
  'a TLS key in a JSON string': leak('account.json', JSON.stringify({ private_key: TLS_KEY })),
  'a TLS key in base64': leak('talosconfig', `key: ${base64(TLS_KEY)}\n`),
  'a kubeconfig': leak('kubeconfig', kubeconfig(`token: ${CANARY}`)),
  'a Secret after an exempt document': leak('db.yaml', `# slipway: allow-plaintext\n${SECRET}---\n${SECRET}`),
}

export const CORRECT: Readonly<Record<string, Fixture>> = {
  'a Secret without values, named like an encrypted file': quiet(object('Secret', 'type: Opaque\nimmutable: true'), DB),
  'the nearest .sops.yaml': quiet(await encrypt(SECRET, { recipient: bob.recipient }), DB, {
    'clusters/home/.sops.yaml': rules(String.raw`\.sops\.yaml$`, bob.recipient),
  }),
  'ordinary files under a rule for the whole directory': {
    base: WHOLE_DIRECTORY,
    change: {
      [`${APPS}/web.yaml`]: SERVICE,
      [`${APPS}/map.yaml`]: object('ConfigMap', 'data: { a: b }'),
      [`${APPS}/store.yaml`]: object('ExternalSecret', 'spec: { data: [{ secretKey: a, remoteRef: { key: b } }] }'),
      [`${APPS}/run.sh`]: 'echo hello\n',
      [`${APPS}/db.yaml`]: ENCRYPTED,
    },
  },
  "a ConfigMap's input with a key named data, under a rule for the whole directory": {
    base: WHOLE_DIRECTORY,
    change: {
      [`${APPS}/kustomization.yaml`]: 'configMapGenerator: [{ name: bot, files: [settings.yaml] }]\n',
      [`${APPS}/settings.yaml`]: 'weather: { data: { city: Exampleton } }\n',
    },
  },
  'a values file with a volume named data, under a rule for the whole directory': {
    base: WHOLE_DIRECTORY,
    change: {
      [`${APPS}/kustomization.yaml`]: 'helmCharts: [{ name: bot, valuesFile: values.yaml }]\n',
      [`${APPS}/values.yaml`]: 'persistence: { data: { size: 5Gi } }\n',
    },
  },
  'encrypted files with another suffix': {
    base: { ...CATCH_ALL, ...generator('envs: [a.env.encrypted], files: [b.yaml.encrypted, c.enc]') },
    change: {
      [`${APPS}/a.env.encrypted`]: ENCRYPTED_ENV,
      [`${APPS}/b.yaml.encrypted`]: ENCRYPTED_VALUES,
      [`${APPS}/c.enc`]: await encrypt(CANARY, { format: 'binary', selection: undefined }),
    },
  },
  'a comment in .sops.yaml with many encrypted files': {
    base: Object.fromEntries(Array.from({ length: 101 }, (_, i) => [`${APPS}/${i}.sops.yaml`, ENCRYPTED])),
    change: { '.sops.yaml': `# who can decrypt what\n${DEFAULT_BRANCH['.sops.yaml']}` },
  },
  templates: {
    change: {
      'chart/templates/db.yaml': secret('a: {{ .Values.a | quote }}\n{{- if .Values.b }}\nb: c\n{{- end }}'),
      'template/db.sops.yaml.j2': secret('a: "#{ password }#"'),
      'ansible/db.yaml': secret('{% for key in keys %}\na: b\n{% endfor %}'),
      'db.example.yaml': SECRET,
    },
  },
  'substitutions and references': quiet(
    secret(
      [
        'a: ${A:=b}',
        'b: postgres://app:${PASSWORD}@db/app',
        'c: |\n  op://home/db/password',
        'd: ref+vault://kv/db#/password',
        'e: <path:kv/db#password>',
        'f: vault:secret/data/db#password',
        'g: $PASSWORD',
        'h: REPLACE_ME',
        'j: $${ESCAPED}',
        `k: "{{ lookup('a', {'b': 1}) }}"`,
        'username: app',
      ].join('\n'),
    ) + `data: { i: ${base64('${A}')} }\n`,
  ),
  'a SealedSecret in the secrets directory': quiet(
    object('SealedSecret', 'spec: { encryptedData: { password: AgBy3i4O } }'),
    'clusters/home/secrets/db.yaml',
  ),
  'a service account token': quiet(object('Secret', 'type: kubernetes.io/service-account-token')),
  'a public certificate': quiet(object('Secret', `data: { ca.crt: ${base64(CERTIFICATE)} }`)),
  'a public Argo CD repository': quiet(
    'kind: Secret\nmetadata:\n  labels: { argocd.argoproj.io/secret-type: repository }\nstringData: { url: ghcr.io/a, type: helm, enableOCI: "true" }\n',
  ),
  'a generator with substitutions and a certificate': {
    change: {
      ...generator('literals: ["a=${A}"], envs: [a.env], files: [ca.crt]'),
      [`${APPS}/a.env`]: '# comment\nA=${A}\nB=\n',
      [`${APPS}/ca.crt`]: CERTIFICATE,
    },
  },
  'Helm values that list the claims of a token': quiet(release('policy: { id_token: [email, preferred_username] }')),
  'Helm values that name a Secret': quiet(
    release(
      'existingSecret: { password: db }\nautomountToken: true\napiKey: ${KEY}\nsecretKey: key\nkeys: { password: admin-password }',
    ),
  ),
  'a kubeconfig without credentials': quiet(kubeconfig('tokenFile: /run/token'), 'kubeconfig'),
  'documentation that quotes secrets': quiet(
    `Example:\n\n${SECRET}\n${ENCRYPTED}\n-----BEGIN PRIVATE KEY-----\n…\n`,
    'docs/a.md',
  ),
  'a file encrypted to PGP': quiet(
    encryptedTo('    pgp:\n        - { created_at: "2020-01-01T00:00:00Z", enc: x, fp: FBC7 }\n'),
    DB,
    {
      '.sops.yaml': 'creation_rules:\n  - pgp: fbc7\n',
    },
  ),
  'a file encrypted to KMS': quiet(
    encryptedTo('    kms:\n        - { created_at: "2020-01-01T00:00:00Z", enc: x, arn: "arn:aws:kms:eu:1:key/a" }\n'),
    DB,
    { '.sops.yaml': 'creation_rules:\n  - kms: arn:aws:kms:eu:1:key/a\n' },
  ),
  'an exemption comment': { ...quiet(`# slipway: allow-plaintext\n${SECRET}`), warning: 'exempt' },
  'an exemption by path': { ...quiet(TLS_KEY, 'test/a.key', { '.secretsignore': 'test/\n' }), warning: 'exempt' },
  'a .sops.yml': { ...quiet('creation_rules: []\n', 'talos/.sops.yml'), warning: 'Rename it to .sops.yaml' },
}

export const DELIVERY: Readonly<Record<string, Fixture>> = {
  'Argo CD and an encrypted Secret': undecrypted(DB, ENCRYPTED, withSops('argocd')),
  'Argo CD without SOPS and an encrypted Secret': undecrypted(DB, ENCRYPTED, cluster('engine: argocd')),
  'Fleet and an encrypted Secret': undecrypted(DB, ENCRYPTED, withSops('fleet')),
  'Argo CD and an encrypted Secret in a base': undecrypted('base/db.sops.yaml', ENCRYPTED, {
    ...withSops('argocd'),
    [KUSTOMIZATION]: 'resources: [../../../base]\n',
    'base/kustomization.yaml': 'resources: [db.sops.yaml]\n',
  }),
  'Argo CD and an encrypted generator input': undecrypted(`${APPS}/a.env`, ENCRYPTED_ENV, {
    ...withSops('argocd'),
    ...generator('envs: [a.env]'),
  }),
  'Fleet and an encrypted values file': undecrypted(`${APPS}/db/values.yaml`, ENCRYPTED_VALUES, {
    ...withSops('fleet'),
    [`${APPS}/db/fleet.yaml`]: 'helm: { valuesFiles: [values.yaml] }\n',
  }),
  'Argo CD and a newly listed encrypted Secret': {
    base: { ...withSops('argocd'), [DB]: ENCRYPTED, [KUSTOMIZATION]: 'resources: []\n' },
    change: { [KUSTOMIZATION]: 'resources: [db.sops.yaml]\n' },
    problems: { [DB]: 'secrets.not-decrypted' },
  },
  'Argo CD and an encrypted Secret in an app of apps': undecrypted('media/db.sops.yaml', ENCRYPTED, {
    ...withSops('argocd'),
    [`${APPS}/media.yaml`]: object(
      'Application',
      'spec: { source: { repoURL: "ORIGIN_URL", path: media } }',
      'argoproj.io/v1alpha1',
    ),
  }),
  'Fleet and an encrypted Secret in the separate directory': undecrypted(
    'clusters/home/secrets/db.sops.yaml',
    ENCRYPTED,
    cluster('engine: fleet, secrets: { sops: true, separate: true }'),
  ),
  'Argo CD and a SopsSecret': quiet(ENCRYPTED_SOPS_SECRET, DB, withSops('argocd')),
  'a SopsSecret with a number': {
    base: withSops('argocd'),
    change: { [DB]: await encrypt(SOPS_SECRET.replace('password:', 'port: 5432, password:')) },
    problems: { [DB]: 'secrets.undeliverable' },
  },
  'a rule for secrets/ and files that cannot be encrypted': {
    base: { '.sops.yaml': `creation_rules:\n  - { path_regex: (^|/)secrets/, age: ${ada.recipient} }\n` },
    change: {
      'clusters/home/gitops/components/secrets/fleet.yaml': 'name: slipway-secrets\n',
      'clusters/home/gitops/components/secrets/values.yaml': 'name: slipway-secrets\n',
      [`${APPS}/secrets/fleet.yaml`]: 'defaultNamespace: shop\n',
      [`${APPS}/secrets/.fleetignore`]: 'notes.txt\n',
    },
  },
  'Argo CD and a file for a KSOPS generator': quiet(ENCRYPTED, DB, {
    ...withSops('argocd'),
    [KUSTOMIZATION]: 'generators: [ksops.yaml]\n',
    [`${APPS}/ksops.yaml`]: object('ksops', 'files: [db.sops.yaml]'),
  }),
  'Argo CD and an encrypted file that it does not read': quiet(ENCRYPTED, 'talos/db.sops.yaml', withSops('argocd')),
  'Fleet without SOPS and a SopsSecret': {
    ...quiet(ENCRYPTED_SOPS_SECRET, DB, cluster('engine: fleet')),
    warning: 'SOPS decryption disabled',
  },
  'Flux without SOPS': { ...quiet(ENCRYPTED, DB, cluster('engine: flux')), warning: 'SOPS decryption disabled' },
  'Flux and a SopsSecret': { ...quiet(ENCRYPTED_SOPS_SECRET, DB), warning: 'does not install the operator' },
  'Flux and an encrypted kind': undecrypted(DB, await encrypt(SECRET, { selection: undefined }), CATCH_ALL),
  'Flux and an encrypted configMapGenerator input': undecrypted(`${APPS}/a.env`, ENCRYPTED_ENV, {
    [KUSTOMIZATION]: 'configMapGenerator: [{ name: a, envs: [a.env] }]\n',
  }),
  'a Flux Kustomization without decryption': {
    ...quiet(ENCRYPTED, 'media/db.sops.yaml', fluxSync('')),
    warning: 'has no spec.decryption',
  },
  'a Flux Kustomization with decryption': quiet(
    ENCRYPTED,
    'media/db.sops.yaml',
    fluxSync(', decryption: { provider: sops }'),
  ),
}
