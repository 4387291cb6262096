import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { argocd } from '../../../../argocd/index.ts'
import { flux } from '../../../../flux/index.ts'
import { type GitMirror, MAX_FILE_BYTES } from '../../../../runner/clients/git-mirror.ts'
import { fileKeystore } from '../../../../runner/state/keystore.ts'
import { fileLanKeys } from '../../../../runner/state/file-keys.ts'
import type { Lan } from '../../../../runner/lan/lan.ts'
import { checkApplied, rotateIdentity } from '../../../../runner/workflows/rotate/rotate-identity.ts'
import { systemClock } from '../../../../runner/clients/system-clock.ts'
import type { KubeObject } from '../../../../src/core/model/component.ts'
import type { GitopsEngine } from '../../../../src/core/model/gitops-engine.ts'
import { Problem } from '../../../../src/core/base/problem.ts'
import { newAgeKey } from '../../../../src/secrets/age.ts'
import { encryptFile } from '../../../../src/secrets/sops/index.ts'
import { sampleSpec } from '../../renderers/sample.ts'
import { ENGINE_ROOT, engineAt } from '../../../support/engine-status.ts'

const FILE = 'clusters/home/secrets/db.sops.yaml'
const COMMIT = 'a'.repeat(40)
const { signal } = new AbortController()

/** The runner alone decides which recipients the repository is encrypted to. */
describe('re-encrypting the repository', () => {
  let folder: string
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'slipway-identity-'))
  })
  afterEach(() => rmSync(folder, { recursive: true, force: true }))

  async function site() {
    const keys = fileLanKeys(fileKeystore(folder), '77', 'home', systemClock)
    const [old, fresh] = [(await keys.ageKey()).recipient, (await keys.nextAgeKey()).recipient]
    const sealed = await encryptFile('stringData:\n  password: hunter2\n', {
      file: FILE,
      format: 'yaml',
      keyGroups: [[old]],
      now: new Date(),
    })
    const files = new Map([
      [FILE, new TextDecoder().decode(sealed)],
      ['README.md', `sealed to ${old}\n`],
    ])
    const mirror: GitMirror = {
      fetch: async () => COMMIT,
      has: async () => true,
      isAncestor: async () => true,
      readFile: async (_commit, path) => {
        const text = files.get(path)
        return text !== undefined && text.length > MAX_FILE_BYTES ? undefined : text
      },
      lastTip: () => undefined,
      filesWith: async (_commit, text) =>
        [...files].flatMap(([path, content]) => (content.includes(text) ? [path] : [])),
    }
    // This action uses nothing else of the LAN.
    const lan = { spec: sampleSpec('flux'), keys, clock: systemClock } as unknown as Lan
    return { old, fresh, mirror, lan, files, keys }
  }

  test('changes only the encrypted files and returns only ciphertext', async () => {
    const { old, fresh, mirror, lan } = await site()
    const result = await rotateIdentity({ act: 'seal-anew', old, fresh, mirror, signal }, lan)
    expect(result).toMatchObject({ kind: 'sealed', commit: COMMIT })
    const { files } = result as { readonly files: Readonly<Record<string, string>> }
    expect(Object.keys(files)).toEqual([FILE])
    expect(files[FILE]).toContain(fresh)
    expect(files[FILE]).not.toContain(old)
    expect(JSON.stringify(result)).not.toMatch(/hunter2|AGE-SECRET-KEY/)
  })

  test('rejects a recipient that the runner did not generate', async () => {
    const { old, fresh, mirror, lan } = await site()
    const stranger = (await newAgeKey()).recipient
    for (const pair of [
      { old, fresh: stranger },
      { old: stranger, fresh },
      { old: fresh, fresh: old },
    ])
      await expect(rotateIdentity({ act: 'seal-anew', ...pair, mirror, signal }, lan)).rejects.toMatchObject({
        code: 'rotation.other-identity',
      })
    await expect(
      rotateIdentity({ act: 'drop-identity', old, fresh: stranger, mirror, signal }, lan),
    ).rejects.toMatchObject({ code: 'rotation.other-identity' })
    expect((await lan.keys.ageIdentities()).split('\n')).toHaveLength(2)
  })

  test.each([
    ['longer than a file may be', (text: string) => `${text}#${' '.repeat(MAX_FILE_BYTES)}\n`, /longer than 1024 KiB/],
    [
      'sealed and damaged',
      (text: string) => text.replace(/lastmodified: .*/, 'mac: twice'),
      /duplicate key|invalid SOPS metadata/,
    ],
  ])('stops while a file is %s, because the cluster may need its old identity for it', async (_, spoil, why) => {
    const { old, fresh, mirror, lan, files, keys } = await site()
    const before = await keys.ageKey()
    const text = files.get(FILE) ?? ''
    files.set(FILE, spoil(text))
    for (const act of ['seal-anew', 'await-applied', 'drop-identity'] as const)
      await expect(rotateIdentity({ act, old, fresh, commit: COMMIT, mirror, signal }, lan)).rejects.toMatchObject({
        code: 'rotation.unreadable-file',
        where: FILE,
      })
    await expect(rotateIdentity({ act: 'seal-anew', old, fresh, mirror, signal }, lan)).rejects.toThrow(why)
    expect(await keys.ageKey()).toEqual(before)
  })

  test('keeps the old identity if a file was encrypted to it since the last check', async () => {
    const { old, fresh, mirror, keys, files } = await site()
    const applied: KubeObject[] = []
    // A state directory was once lost, so only the cluster has the identity for this file.
    const [lost, unused] = [await newAgeKey(), await newAgeKey()]
    files.set('lost.sops.yaml', (files.get(FILE) ?? '').replaceAll(old, lost.recipient))
    const there = [(await keys.ageKey()).identity, lost.identity, unused.identity].join('\n')
    const kube = {
      get: async () => ({ data: { 'age.agekey': Buffer.from(there).toString('base64') } }),
      apply: async (objects: readonly KubeObject[]) => void applied.push(...objects),
    }
    const lan = {
      spec: sampleSpec('flux'),
      keys,
      clock: systemClock,
      engine: {
        credentials: (_: unknown, { ageIdentity }: { readonly ageIdentity: string }) => [
          {
            apiVersion: 'v1',
            kind: 'Secret',
            metadata: { name: 'sops-age' },
            stringData: { 'age.agekey': ageIdentity },
          },
        ],
      },
      kube: async () => kube,
    } as unknown as Lan
    const drop = () => rotateIdentity({ act: 'drop-identity', old, fresh, mirror, signal }, lan)
    expect(await drop()).toEqual({ kind: 'stale' })
    expect((await keys.ageIdentities()).split('\n')).toHaveLength(2)
    expect(applied).toEqual([])
    const sealed = files.get(FILE) ?? ''
    files.delete(FILE)
    expect(await drop()).toEqual({ kind: 'forgotten' })
    expect((await keys.ageKey()).recipient).toBe(fresh)
    const left = [(await keys.ageKey()).identity, lost.identity].join('\n')
    expect(applied).toMatchObject([{ stringData: { 'age.agekey': left } }])
    // The report was lost and the action is repeated. The switch is complete, whatever was encrypted since.
    files.set(FILE, sealed)
    expect(await drop()).toEqual({ kind: 'forgotten' })
    expect(applied).toHaveLength(2)
  })

  test('fetches again if the engine has a commit newer than the last fetch', async () => {
    const { old, fresh, mirror, keys, files } = await site()
    files.delete(FILE)
    const newer = 'd'.repeat(40)
    const fetched = new Set([COMMIT])
    const behind: GitMirror = {
      ...mirror,
      async fetch() {
        // The first check fetches before querying the engine, which has advanced in the meantime.
        if (asked) fetched.add(newer)
        return COMMIT
      },
      async isAncestor(_, later) {
        if (!fetched.has(later)) throw new Problem({ code: 'git.unreachable', what: 'no such commit', retry: 'now' })
        return true
      },
    }
    let asked = false
    const kube = {
      get: async () => ENGINE_ROOT,
      async list() {
        asked = true
        return [{ kind: 'Kustomization', metadata: { name: 'apps' } }]
      },
    }
    const engine = {
      ...engineAt(COMMIT),
      decryptors: [{ apiVersion: 'v1', kind: 'Kustomization', read: () => ({ decrypted: true, commit: newer }) }],
    }
    const lan = { spec: sampleSpec('flux'), keys, clock: systemClock, engine, kube: async () => kube } as unknown as Lan
    const task = { act: 'await-applied', old, fresh, commit: COMMIT, mirror: behind, signal } as const
    expect(await rotateIdentity(task, lan)).toEqual({ kind: 'applied' })
  })
})

/** The applied commit as each engine's controllers report it. */
describe('checkApplied', () => {
  const [before, merged, foreign] = ['b', 'c', 'f'].map((letter) => letter.repeat(40)) as [string, string, string]
  const mirror = {
    fetch: async () => merged,
    async isAncestor(commit: string, later: string) {
      if (later === foreign) throw new Error(`fatal: Not a valid commit name ${later}`)
      return commit === later
    },
  } as unknown as GitMirror
  const look = (engine: GitopsEngine, objects: readonly KubeObject[]) =>
    checkApplied(merged, mirror, {
      engine,
      spec: sampleSpec(engine.name, undefined, true),
      kube: async () => ({
        get: async ({ kind, name }: { readonly kind: string; readonly name: string }) =>
          objects.find((object) => object.kind === kind && object.metadata.name === name),
        list: async (_: string, kind: string) => objects.filter((object) => object.kind === kind),
      }),
    } as unknown as Lan)

  test('Flux: ignores other repositories and suspended objects', async () => {
    const settled = (commit: string) => ({
      observedGeneration: 1,
      lastAppliedRevision: `main@sha1:${commit}`,
      conditions: [{ type: 'Ready', status: 'True', reason: 'ReconciliationSucceeded', message: '' }],
    })
    const kustomization = (name: string, commit: string, spec: object = {}) => ({
      apiVersion: 'kustomize.toolkit.fluxcd.io/v1',
      kind: 'Kustomization',
      metadata: { name, namespace: 'flux-system', generation: 1 },
      spec: { sourceRef: { kind: 'GitRepository', name: 'flux-system' }, decryption: { provider: 'sops' }, ...spec },
      status: settled(commit),
    })
    const repository = {
      apiVersion: 'source.toolkit.fluxcd.io/v1',
      kind: 'GitRepository',
      metadata: { name: 'flux-system', namespace: 'flux-system', generation: 1 },
      status: settled(merged),
    }
    const ours = [repository, kustomization('flux-system', merged)]
    const others = [
      kustomization('team', foreign, { sourceRef: { kind: 'GitRepository', name: 'team' } }),
      kustomization('namesake', foreign, {
        sourceRef: { kind: 'GitRepository', name: 'flux-system', namespace: 'team' },
      }),
      kustomization('paused', before, { suspend: true }),
    ]
    expect(await look(flux, [...ours, kustomization('apps', merged), ...others])).toEqual({ applied: merged })
    expect(await look(flux, [...ours, kustomization('apps', before), ...others])).toEqual({ missing: '' })
  })

  test('Argo CD: waits for every Application with encrypted files, not only the root', async () => {
    const application = (
      name: string,
      commit: string,
      kind: string,
      more: { spec?: object; status?: object } = {},
    ) => ({
      apiVersion: 'argoproj.io/v1alpha1',
      kind: 'Application',
      metadata: { name, namespace: 'argocd' },
      spec: {
        source: { repoURL: sampleSpec('argocd').gitops.repository.sshUrl, targetRevision: 'main', ...more.spec },
      },
      status: {
        sync: { status: 'Synced', revision: commit },
        health: { status: 'Healthy' },
        operationState: { phase: 'Succeeded', message: '', syncResult: { revision: commit } },
        resources: [{ kind, name: 'db', status: 'Synced' }],
        ...more.status,
      },
    })
    const root = application('slipway', merged, 'Application')
    const opened = {
      apiVersion: 'isindir.github.com/v1alpha3',
      kind: 'SopsSecret',
      metadata: { name: 'db' },
      status: { message: 'Healthy' },
    }
    const apps = (commit: string, status = {}) => application('apps', commit, 'SopsSecret', { status })
    const others = [
      application('chart', before, 'ConfigMap'),
      application('team', foreign, 'SopsSecret', { spec: { repoURL: 'ssh://git@git.example/team/apps.git' } }),
    ]
    const differs = { resources: [{ kind: 'SopsSecret', name: 'db', status: 'OutOfSync' }] }
    const lookAt = (each: KubeObject) => look(argocd, [root, each, opened, ...others])
    expect(await lookAt(apps(before))).toEqual({ missing: '' })
    expect(await lookAt(apps(merged, { ...differs, operationState: { phase: 'Running' } }))).toEqual({ missing: '' })
    expect(await lookAt(apps(merged))).toEqual({ applied: merged })
    expect(await lookAt(apps(merged, differs))).toEqual({ applied: merged })
    const unpruned = { resources: [{ ...differs.resources[0], requiresPruning: true }], operationState: {} }
    expect(await lookAt(apps(merged, unpruned))).toEqual({ applied: merged })
    const conditions = [{ type: 'ComparisonError', message: 'kustomize build failed' }]
    expect(await lookAt(apps(before, { conditions }))).toEqual({
      missing: 'one Application; `slipway status` shows the message',
    })
    // A failed sync counts only for its own commit, because a revert may leave nothing to sync.
    const hook = { kind: 'Job', name: 'smoke', hookType: 'PostSync', hookPhase: 'Failed', message: 'a hook failed' }
    const missing = 'Application argocd/slipway: HookFailed; `slipway status` shows the message'
    const failed = (revision: string, status = 'Synced') =>
      application('slipway', merged, 'Application', {
        status: {
          sync: { status, revision: merged },
          operationState: { phase: 'Failed', syncResult: { revision, source: root.spec.source, resources: [hook] } },
        },
      })
    expect(await look(argocd, [failed(before)])).toEqual({ applied: merged })
    expect(await look(argocd, [failed(merged)])).toEqual({ missing })
    expect(await look(argocd, [failed(before, 'OutOfSync')])).toEqual({ missing })
  })
})

describe('the SopsSecrets in the cluster', () => {
  let directory: string
  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'slipway-identity-'))
  })
  afterEach(() => rmSync(directory, { recursive: true, force: true }))

  const sopsSecret = (name: string, recipients: readonly string[], message = 'Healthy', spec = {}) => ({
    kind: 'SopsSecret',
    metadata: { name, namespace: 'shop' },
    spec,
    sops: { age: recipients.map((recipient) => ({ recipient })) },
    status: { message },
  })

  /** Argo CD has applied a commit in which nothing is encrypted to the old recipient. */
  async function site() {
    const keys = fileLanKeys(fileKeystore(directory), '77', 'home', systemClock)
    const [old, fresh] = [(await keys.ageKey()).recipient, (await keys.nextAgeKey()).recipient]
    const cluster = { secrets: [] as object[], replicas: 1, identities: await keys.ageIdentities() }
    /** The pods that were patched, each with the identities that it then mounts. */
    const refreshed: object[] = []
    const kube = {
      serves: async () => true,
      list: async (_: string, kind: string) =>
        ({
          SopsSecret: cluster.secrets,
          Deployment: [{ status: { availableReplicas: cluster.replicas } }],
          Pod: [{ metadata: { name: 'operator' } }],
        })[kind] ?? [],
      patch: async (pod: object, patch: object) => refreshed.push({ ...pod, ...patch, identities: cluster.identities }),
      get: async ({ kind }: { readonly kind: string }) =>
        kind === ENGINE_ROOT.kind
          ? ENGINE_ROOT
          : { data: { keys: Buffer.from(cluster.identities).toString('base64') } },
      async apply([secret]: readonly { readonly stringData: { readonly keys: string } }[]) {
        cluster.identities = secret!.stringData.keys
      },
    }
    const engine = {
      ...argocd,
      ...engineAt(COMMIT),
      credentials: (_: unknown, { ageIdentity }: { readonly ageIdentity: string }) => [
        { apiVersion: 'v1', kind: 'Secret', metadata: { name: 'sops-age' }, stringData: { keys: ageIdentity } },
      ],
    }
    let now = 0
    const clock = { now: () => now, sleep: async (ms: number) => void (now += ms) }
    const spec = sampleSpec('argocd', undefined, true)
    const lan = { spec, keys, clock, engine, kube: async () => kube } as unknown as Lan
    const mirror = { fetch: async () => COMMIT, isAncestor: async () => true, filesWith: async () => [] }
    const run = (act: 'add-identity' | 'await-applied' | 'drop-identity') =>
      rotateIdentity({ act, old, fresh, commit: COMMIT, mirror: mirror as unknown as GitMirror, signal }, lan)
    return { old, fresh, cluster, refreshed, run, identities: () => cluster.identities.split('\n') }
  }

  test("get a new identity at once, because the operator's pod is annotated after its Secret has changed", async () => {
    const { fresh, cluster, refreshed, run } = await site()
    const both = cluster.identities
    cluster.identities = both.split('\n')[0]!
    await run('add-identity')
    const metadata = { annotations: { 'slipway.dev/age-recipient': fresh } }
    expect(refreshed).toMatchObject([
      { namespace: 'sops-secrets-operator', name: 'operator', metadata, identities: both },
    ])
  })

  test.each([{}, { suspend: true }])('keep the old identity while one with the spec %j needs it', async (spec) => {
    const { old, fresh, cluster, run, identities } = await site()
    cluster.secrets = [sopsSecret('db', [fresh]), sopsSecret('unpruned', [old], 'Healthy', spec)]
    for (const act of ['await-applied', 'drop-identity'] as const)
      await expect(run(act)).rejects.toMatchObject({
        code: 'rotation.key-in-use',
        what: expect.stringMatching(/for SopsSecret shop\/unpruned$/),
      })
    expect(identities()).toHaveLength(2)
    cluster.secrets.pop()
    expect(await run('await-applied')).toEqual({ kind: 'applied' })
    expect(await run('drop-identity')).toEqual({ kind: 'forgotten' })
    expect(identities()).toHaveLength(1)
  })

  test.each([
    [0, 'Healthy', 'OperatorNotRunning'],
    [1, 'Decryption error', 'DecryptionFailed'],
    [1, '', 'NotDecrypted'],
  ])('keep it with %i operators and the status "%s"', async (replicas, status, reason) => {
    const { fresh, cluster, run, identities } = await site()
    Object.assign(cluster, { replicas, secrets: [sopsSecret('db', [fresh], status)] })
    expect(await run('await-applied')).toEqual({ kind: 'waiting', message: `SopsSecret shop/db: ${reason}` })
    await expect(run('drop-identity')).rejects.toMatchObject({ code: 'rotation.not-applied' })
    expect(identities()).toHaveLength(2)
  })

  test('do not hold up a rotation that cannot affect them, and keep an identity that only the cluster has', async () => {
    const { old, fresh, cluster, run, identities } = await site()
    const [lost, unused] = [await newAgeKey(), await newAgeKey()]
    cluster.identities += `\n${lost.identity}\n${unused.identity}`
    cluster.secrets = [
      sopsSecret('both', [old, fresh]),
      sopsSecret('foreign', ['age1other'], 'Decryption error'),
      sopsSecret('paused', [fresh], '', { suspend: true }),
      sopsSecret('contested', [fresh], 'Child secret is not owned by controller error'),
      sopsSecret('restored', [lost.recipient]),
    ]
    expect(await run('await-applied')).toEqual({ kind: 'applied' })
    expect(await run('drop-identity')).toEqual({ kind: 'forgotten' })
    expect(identities().slice(1)).toEqual([lost.identity])
  })
})
