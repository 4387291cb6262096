import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { fleet } from '../../../../fleet/index.ts'
import type { GitMirror } from '../../../../runner/clients/git-mirror.ts'
import { fileKeystore } from '../../../../runner/state/keystore.ts'
import { fileLanKeys } from '../../../../runner/state/file-keys.ts'
import type { Lan } from '../../../../runner/lan/lan.ts'
import { rotateCredential } from '../../../../runner/workflows/rotate/rotate-credential.ts'
import { credentialsOf } from '../../../../src/blueprint/credentials.ts'
import { manifest } from '../../../../src/core/gitops/manifest.ts'
import { secretManifest, secretSelection } from '../../../../src/core/gitops/encrypted-secret.ts'
import { newAgeKey } from '../../../../src/secrets/age.ts'
import { decryptFile, encryptFile, inspectFile, parseIdentities } from '../../../../src/secrets/sops/index.ts'
import { systemClock } from '../../../../runner/clients/system-clock.ts'
import { componentSettings } from '../../../../templates/components/index.ts'
import { sampleSpec } from '../../renderers/sample.ts'
import { ENGINE_ROOT, engineAt } from '../../../support/engine-status.ts'

const MERGED = 'a'.repeat(40)
const LATER = 'b'.repeat(40)
const { signal } = new AbortController()

let folder: string
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'slipway-credential-'))
})
afterEach(() => rmSync(folder, { recursive: true, force: true }))

test('finishes a rotation whose credential was changed and re-encrypted after the merge', async () => {
  const sample = sampleSpec('flux')
  const spec = { ...sample, components: { valkey: {} } }
  const [declared] = credentialsOf(spec, 'valkey')
  const { file, secret } = declared!
  const keys = fileLanKeys(fileKeystore(folder), '77', 'home', systemClock)
  const sealed = async (password: string, recipient: string): Promise<string> => {
    const clear = manifest([secretManifest(spec, declared!, { password })])
    const options = { file, format: 'yaml', keyGroups: [[recipient]], selection: secretSelection(spec) } as const
    return new TextDecoder().decode(await encryptFile(clear, { ...options, now: new Date() }))
  }
  // The identity that could decrypt the merged file has since been rotated.
  const files = new Map([
    [MERGED, await sealed('first', (await newAgeKey()).recipient)],
    [LATER, await sealed('second', (await keys.ageKey()).recipient)],
  ])
  const mirror = {
    isAncestor: async (ancestor: string, commit: string) => ancestor <= commit,
    readFile: async (commit: string, path: string) => (path === file ? files.get(commit) : undefined),
  } as unknown as GitMirror
  let live = 'first'
  let restarts = 0
  let now = 0
  const deployment = {
    metadata: { generation: 1 },
    spec: { replicas: 1 },
    status: { observedGeneration: 1, updatedReplicas: 1, availableReplicas: 1, replicas: 1 },
  }
  const lan = {
    spec,
    keys,
    clock: {
      now: () => now,
      async sleep(ms: number) {
        now += ms
      },
    },
    engine: {
      ...engineAt(LATER),
      decryptors: [],
    },
    kube: async () => ({
      list: async () => [],
      get: async ({ kind, name }: { readonly kind: string; readonly name: string }) =>
        kind !== 'Secret'
          ? kind === ENGINE_ROOT.kind
            ? ENGINE_ROOT
            : deployment
          : name === secret
            ? { data: { password: Buffer.from(live).toString('base64') } }
            : undefined,
      async patch() {
        restarts += 1
        return deployment
      },
    }),
  } as unknown as Lan
  const restart = () =>
    rotateCredential({ act: 'restart-readers', id: 'r1', component: 'valkey', commit: MERGED, mirror, signal }, lan)
  expect(await restart()).toEqual({ kind: 'waiting' })
  expect(restarts).toBe(0)
  live = 'second'
  expect(await restart()).toEqual({ kind: 'restarted' })
  expect(restarts).toBe(1)
  files.delete(LATER)
  expect(await restart()).toEqual({ kind: 'waiting', message: `${file} is not in the applied commit` })
})

test.each([
  [
    'flux',
    `apiVersion: v1
kind: Secret
metadata:
    name: valkey
    namespace: valkey
    labels:
        team: shop
type: Opaque
stringData:
    # for the exporter
    metrics: mine
    password: first
`,
  ],
  [
    'argocd',
    `apiVersion: isindir.github.com/v1alpha3
kind: SopsSecret
metadata:
    name: valkey
    namespace: valkey
spec:
    secretTemplates:
        - name: other
          stringData:
            password: mine
        - name: valkey
          labels:
            team: shop
          data:
            ca: bWluZQ==
            password: Zmlyc3Q=
          stringData:
            metrics: mine
`,
  ],
  [
    'flux',
    `apiVersion: v1
kind: Secret
metadata:
    name: mine
stringData:
    password: mine
---
apiVersion: v1
kind: Secret
metadata:
    name: valkey
    namespace: valkey
type: Opaque
stringData:
    password: first
`,
  ],
] as const)("preserves the file's other content with %s", async (engine, clear) => {
  const spec = { ...sampleSpec(engine, undefined, true), components: { valkey: {} } }
  const { file } = credentialsOf(spec, 'valkey')[0]!
  const keys = fileLanKeys(fileKeystore(folder), '77', 'home', systemClock)
  const { recipient, identity } = await keys.ageKey()
  const { rule, value } = secretSelection(spec)
  const options = { file, format: 'yaml', identities: parseIdentities(identity, { file: 'age-key' }) } as const
  const sealed = await encryptFile(clear, {
    ...options,
    keyGroups: [[recipient]],
    selection: { rule, value },
    now: new Date(),
  })
  const files: Readonly<Record<string, string>> = {
    [file]: new TextDecoder().decode(sealed),
    '.sops.yaml': `creation_rules: [{ ${rule}: ${JSON.stringify(value)}, age: ${recipient} }]\n`,
  }
  const mirror = { fetch: async () => MERGED, readFile: async (_: string, path: string) => files[path] }
  const lan = { spec, keys, clock: systemClock } as unknown as Lan
  const result = await rotateCredential(
    { act: 'seal-credential', id: 'r1', component: 'valkey', mirror: mirror as unknown as GitMirror, signal },
    lan,
  )
  if (result.kind !== 'sealed') throw new Error(result.kind)
  const now = result.files[file]!
  const text = new TextDecoder().decode(await decryptFile(now, options))
  const made = /^ +password: ([\w-]{43})$/m.exec(text)?.[1]
  expect(made).toBeDefined()
  const wanted =
    engine === 'flux'
      ? clear.replace('first', made!)
      : `${clear.replace(/ +password: Zmlyc3Q=\n/, '')}            password: ${made}\n`
  expect(text).toBe(wanted)
  const key = (content: string) => inspectFile(content, options).keyGroups[0]?.age[0]?.enc
  expect(key(now)).not.toBe(key(files[file]!))
})

test("keeps Grafana's user name, and the old password that its API asks for", async () => {
  const spec = { ...sampleSpec('flux'), components: componentSettings.parse({ monitoring: {} }) }
  const declared = credentialsOf(spec, 'monitoring')[0]!
  const { file } = declared
  const keys = fileLanKeys(fileKeystore(folder), '77', 'home', systemClock)
  const { recipient, identity } = await keys.ageKey()
  const options = { file, format: 'yaml', identities: parseIdentities(identity, { file: 'age-key' }) } as const
  const clear = manifest([secretManifest(spec, declared, { 'admin-user': 'ada', 'admin-password': 'first' })])
  const encrypted = await encryptFile(clear, {
    ...options,
    keyGroups: [[recipient]],
    selection: secretSelection(spec),
    now: new Date(),
  })
  const files = { [file]: new TextDecoder().decode(encrypted), '.sops.yaml': `creation_rules: [{ age: ${recipient} }]` }
  const mirror = { fetch: async () => MERGED, readFile: async (_: string, path: string) => files[path] }
  const result = await rotateCredential(
    { act: 'seal-credential', id: 'r1', component: 'monitoring', mirror: mirror as unknown as GitMirror, signal },
    { spec, keys, clock: systemClock } as unknown as Lan,
  )
  if (result.kind !== 'sealed') throw new Error(result.kind)
  const text = new TextDecoder().decode(await decryptFile(result.files[file]!, options))
  expect(text).toMatch(/ admin-password: [\w-]{43}\n +previous-admin-password: first\n/)
  expect(text).toContain(' admin-user: ada\n')
})

test.each([
  ['rancher', { rancher: { host: 'rancher.example.org' } }, 'would not use a new value'],
  ['tailscale-operator', { 'tailscale-operator': {} }, 'client_id, client_secret'],
] as const)('requires manual rotation for a credential of %s', async (component, wanted, what) => {
  const lan = { spec: { ...sampleSpec('flux'), components: componentSettings.parse(wanted) } } as unknown as Lan
  const mirror = {} as GitMirror
  const task = { act: 'seal-credential', id: 'r-1', component, mirror, signal } as const
  await expect(rotateCredential(task, lan)).rejects.toMatchObject({
    what: expect.stringContaining(what),
    remedy: expect.stringContaining('slipway secrets set'),
  })
})

test('waits for the content of its own Secret, whatever the status of any SopsSecret', async () => {
  const spec = { ...sampleSpec('fleet', undefined, true), components: { valkey: {} } }
  const declared = credentialsOf(spec, 'valkey')[0]!
  const keys = fileLanKeys(fileKeystore(folder), '77', 'home', systemClock)
  const encrypted = await encryptFile(manifest([secretManifest(spec, declared, { password: 'second' })]), {
    file: declared.file,
    format: 'yaml',
    keyGroups: [[(await keys.ageKey()).recipient]],
    selection: secretSelection(spec),
    now: new Date(),
  })
  const mirror = { isAncestor: async () => true, readFile: async () => new TextDecoder().decode(encrypted) }
  const sopsSecret = (name: string, message: string) => ({
    kind: 'SopsSecret',
    metadata: { name, namespace: 'valkey' },
    status: { message },
  })
  const status = { observedGeneration: 1, updatedReplicas: 1, availableReplicas: 1, replicas: 1 }
  const deployment = { metadata: { generation: 1 }, spec: { replicas: 1 }, status }
  const live: Record<string, object> = {
    Deployment: deployment,
    Secret: {},
    SopsSecret: sopsSecret('valkey', 'Healthy'),
  }
  const kube = {
    get: async ({ kind }: { readonly kind: string }) => (kind === ENGINE_ROOT.kind ? ENGINE_ROOT : live[kind]),
    list: async (_: string, kind: string) =>
      kind === 'Deployment' ? [deployment] : [sopsSecret('other', 'Reconciliation is suspended')],
    patch: async () => deployment,
  }
  let now = 0
  const clock = { now: () => now, sleep: async (ms: number) => void (now += ms) }
  const engine = { ...fleet, ...engineAt(MERGED) }
  const lan = { spec, keys, clock, engine, kube: async () => kube } as unknown as Lan
  const task = { act: 'restart-readers', id: 'r1', component: 'valkey', commit: MERGED, signal } as const
  const restart = () => rotateCredential({ ...task, mirror: mirror as unknown as GitMirror }, lan)
  expect(await restart()).toEqual({ kind: 'waiting' })
  live['SopsSecret'] = sopsSecret('valkey', 'Decryption error')
  expect(await restart()).toEqual({ kind: 'waiting', message: 'SopsSecret valkey/valkey: DecryptionFailed' })
  live['Secret'] = { data: { password: Buffer.from('second').toString('base64') } }
  expect(await restart()).toEqual({ kind: 'restarted' })
})
