import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import type { ClusterLan } from '../../../runner/lan/lan.ts'
import { openLan } from '../../../runner/workflows/open-lan.ts'
import { rotateExistingDeployKey } from '../../../runner/workflows/rotate/existing-flux/deploy-key.ts'
import { readRunnerConfig } from '../../../runner/config.ts'
import { readIdentity, repositoryOf } from '../../../runner/state/identity.ts'
import { keys } from '../../../src/app/state/documents.ts'
import { updateDocument } from '../../../src/app/state/update-document.ts'
import { clusterKeyStatus } from '../../../src/app/status/key-status.ts'
import { requestRotation } from '../../../src/app/rotation/deploy-key.ts'
import { parseClusterSpec } from '../../../src/blueprint/spec.ts'
import { VERIFY_WITHIN_MS } from '../../../src/core/protocol/deploy-key-event.ts'
import { sameSshKey, sshFingerprint } from '../../../src/secrets/ssh-key.ts'
import { e2eEnvironment, FILE, REPOSITORY } from '../../e2e/environment.ts'
import { acceleratedClock } from '../../support/fast-clock.ts'
import { bootstrapKey, gitRepository, importedFlux, refused, runningCluster, secret } from '../../support/own-flux.ts'
import { selectForges } from '../../support/breadth.ts'

test.each(selectForges('github'))("replaces the deploy key of the user's Flux on %s", async (forge) => {
  await using site = await importedFlux({ forge })
  const objects = () =>
    Promise.all(
      ['gitrepository', 'kustomization'].map(async (kind) => (await site.get(kind, 'flux-system', 'flux-system')).spec),
    )
  const before = await objects()
  // A stale public key must not decide which key is removed.
  const unrelated = bootstrapKey(site.folder)['identity.pub']
  await site.forge.addDeployKey(REPOSITORY, 'ada', 'laptop', unrelated)
  await site.apply(secret('flux-system', 'flux-system', { ...site.gitEntries, 'identity.pub': unrelated }))

  await site.forge.comment(REPOSITORY, site.pull.number, 'ada', '/slipway rotate keys home')
  expect(await site.run(site.pull, (body) => /deploy key (not )?rotated|✖/.test(body))).toContain('deploy key rotated')
  const first = await site.entries('flux-system', 'flux-system')
  expect(first).toEqual({
    ...site.gitEntries,
    identity: expect.stringContaining('OPENSSH'),
    'identity.pub': expect.any(String),
  })

  expect(await site.rotateDeployKey()).toMatchObject({ state: 'done' })
  const second = await site.entries('flux-system', 'flux-system')
  expect(second['identity']).not.toBe(first['identity'])
  const [laptop, fresh, ...more] = (await site.fluxKeys()).toSorted((a, b) => a.title.localeCompare(b.title))
  expect([laptop?.title, fresh?.readOnly, more]).toEqual(['laptop', true, []])
  expect(sameSshKey(fresh!.key, second['identity.pub']!)).toBe(true)
  expect(await objects()).toEqual(before)
  expect(readdirSync(site.keys.path(`clusters/${site.repo.id}/home`)).filter((name) => name.includes('-key'))).toEqual(
    [],
  )
  await site.sourceIs('True')

  // Another cluster of the repository may have a schedule.
  const { app } = site.serving
  await updateDocument(app.store, keys.policy(site.repo), () => ({ repo: site.repo, rotation: { deployKeys: '90d' } }))
  const { keys: rows } = await clusterKeyStatus(app, site.repo, 'home')
  expect(rows.map(({ key, due }) => [key, due])).toEqual([[await sshFingerprint(fresh!.key), undefined]])
})

test('an engine that Slipway installed in an imported cluster rotates like any other', async () => {
  await using site = await e2eEnvironment()
  const { importWith } = await runningCluster(site)
  const mirrors = { manifests: { 'https://github.com': 'http://10.4.0.5/github.com' } }
  const { spec } = await importWith({ gitops: 'none', mirrors })
  const pull = await site.mergedPullRequest({
    [FILE]: spec.replace('gitops: none', 'gitops: { engine: flux, secrets: { sops: true } }'),
  })
  expect(await site.run(pull, (body) => /: (done|failed|refused|waiting for approval)/.test(body))).toContain(': done')
  const entry = (name: string) =>
    site.kubectl('get', 'secret', name, '-n', 'flux-system', '-o', 'json').then((text) => JSON.parse(text).data)
  const [git, age] = [await entry('flux-system'), await entry('sops-age')]
  await site.forge.comment(REPOSITORY, pull.number, 'ada', '/slipway rotate keys home\n/slipway rotate secrets home')
  await site.run(pull, (body) => body.includes('deploy key rotated') && body.includes('age key rotated'))
  expect((await entry('flux-system')).identity).not.toBe(git.identity)
  expect(await entry('sops-age')).toEqual({ 'age.agekey': expect.not.stringContaining(age['age.agekey']) })
})

describe('a rotation that cannot be done safely', () => {
  let site: Awaited<ReturnType<typeof importedFlux>>
  beforeAll(async () => {
    site = await importedFlux()
  })
  afterAll(() => site[Symbol.asyncDispose]())

  const setSecret = (entries: Record<string, string> = site.gitEntries, metadata = {}) =>
    site.apply(secret('flux-system', 'flux-system', entries, metadata))

  /** Requests a rotation that must change nothing. */
  async function attempt() {
    const state = async () => [
      await site.entries('flux-system', 'flux-system'),
      (await site.fluxKeys()).map(({ key }) => key),
    ]
    const before = await state()
    const rotation = await site.rotateDeployKey()
    expect(await state()).toEqual(before)
    return rotation
  }

  test('is refused if the key can write, or is a personal key', async () => {
    const [writable, personal] = [bootstrapKey(site.folder), bootstrapKey(site.folder)]
    await site.forge.addDeployKey(REPOSITORY, 'ada', 'image automation', writable['identity.pub'], 'write')
    await setSecret({ ...site.gitEntries, ...writable })
    expect(await attempt()).toMatchObject(refused('rotation.key-writable', /"image automation"/))
    await site.forge.comment(REPOSITORY, site.pull.number, 'ada', '/slipway rotate keys home')
    expect(await site.run(site.pull, (body) => body.includes('deploy key not rotated'))).toContain('has write access')
    await site.forge.addUserKey('ada', personal['identity.pub'])
    await setSecret({ ...site.gitEntries, ...personal })
    expect(await attempt()).toMatchObject(refused('rotation.not-deploy-key', /personal key/))
    await setSecret()
  })

  test.each([
    [{ labels: { 'kustomize.toolkit.fluxcd.io/name': 'bootstrap' } }, /applied by Kustomization bootstrap/],
    [{ annotations: { 'reflector.v1.k8s.emberstack.com/reflection-allowed': 'true' } }, /replicated/],
  ])('is refused if the Secret has %j', async (metadata, what) => {
    await setSecret(site.gitEntries, metadata)
    expect(await attempt()).toMatchObject(refused('rotation.secret-managed', what))
    await setSecret()
  })

  test.each(['flux-system', 'media'])('is refused if another source in %s has the same key', async (namespace) => {
    await site.apply(secret(namespace, 'flux-system', site.gitEntries), gitRepository(namespace, 'other', site.url))
    expect(await attempt()).toMatchObject(
      refused('rotation.secret-shared', new RegExp(`GitRepository ${namespace}/other`)),
    )
    await site.kubectl('delete', 'gitrepository', 'other', '-n', namespace)
  })

  test('removes the new key again if the source fails before the key is delivered', async () => {
    const register = site.appForge.registerDeployKey.bind(site.appForge)
    const spy = vi.spyOn(site.appForge, 'registerDeployKey').mockImplementationOnce(async (...args) => {
      await setSecret({ ...site.gitEntries, known_hosts: '' })
      await site.sourceIs('False')
      return register(...args)
    })
    const before = await site.fluxKeys()
    expect(await site.rotateDeployKey()).toMatchObject({ state: 'stopped', reason: { code: 'rotation.flux-source' } })
    expect(spy).toHaveBeenCalledOnce()
    expect((await site.fluxKeys()).map(({ id }) => id)).toEqual(before.map(({ id }) => id))
    await setSecret()
    await site.sourceIs('True')
  })

  test('is refused if the app may not list deploy keys', async () => {
    const { app } = site.serving
    const limited = { ...app, settings: { ...app.settings, deployKeys: 'manual' as const } }
    await expect(requestRotation(limited, site.repo, 'home', { kind: 'person', login: 'ada' })).rejects.toMatchObject({
      code: 'rotation.existing-engine',
    })
  })

  test('cannot be a revocation', async () => {
    await expect(site.admin('revoke-key', { cluster: 'home' })).rejects.toThrow('rotation.existing-engine')
  })

  describe("in the runner's actions", () => {
    async function actions() {
      const repository = repositoryOf(readIdentity(site.keys)!.repositories[0]!)
      const spec = parseClusterSpec(site.importedSpec, FILE, { repository }).spec!
      const input = { repository: site.repo.id, spec, fence: 0, registerDeployKey: async () => undefined }
      const lan = await openLan(
        readRunnerConfig(join(site.folder, 'runner.yaml')),
        site.keys,
        input,
        acceleratedClock(100),
      )
      const flux = { lan, kube: await lan.kube(), root: spec.gitops.existing! }
      const perform = (task: Omit<Parameters<typeof rotateExistingDeployKey>[0], 'id' | 'signal'>, change = {}) =>
        rotateExistingDeployKey({ ...task, id: 'r', signal: new AbortController().signal }, { ...flux, ...change })
      return { flux, perform, [Symbol.asyncDispose]: () => lan[Symbol.asyncDispose]() }
    }

    async function delivered({ perform }: Awaited<ReturnType<typeof actions>>) {
      const minted = await perform({ act: 'mint' })
      if (minted.kind !== 'minted') throw new Error(JSON.stringify(minted))
      await site.forge.addDeployKey(REPOSITORY, 'ada', minted.publicKey.slice(-12), minted.publicKey)
      const task = {
        fingerprint: await sshFingerprint(minted.publicKey),
        replaces: await sshFingerprint(minted.inUse!),
      }
      await perform({ act: 'deliver', ...task })
      // A repeated delivery must not save the new key as the previous one.
      const result = await perform({ act: 'deliver', ...task })
      if (result.kind !== 'delivered') throw new Error(JSON.stringify(result))
      return { act: 'verify' as const, ...task, stamp: result.stamp }
    }

    /** Simulated time for the runner, so that a poll ends without waiting. */
    function withClockAhead(lan: ClusterLan, aheadMs: number): ClusterLan {
      let now = Date.now() + aheadMs
      return Object.create(lan, { clock: { value: { now: () => now, sleep: async (ms: number) => void (now += ms) } } })
    }

    test('puts the old key back if Flux fails with the new one', async () => {
      await using runner = await actions()
      const verify = await delivered(runner)
      const patch = JSON.stringify({ data: { known_hosts: '' } })
      await site.kubectl('patch', 'secret', 'flux-system', '-n', 'flux-system', '--type=merge', '-p', patch)
      await site.sourceIs('False')
      const lan = withClockAhead(runner.flux.lan, 0)
      expect(await runner.perform(verify, { lan })).toMatchObject({
        kind: 'abandoned',
        problem: { code: 'rotation.not-verified' },
      })
      expect(await site.entries('flux-system', 'flux-system')).toEqual({ ...site.gitEntries, known_hosts: '' })
      await setSecret()
      await site.sourceIs('True')
      // If that report is lost, a fetch with the old key must not pass for one with the new key.
      expect(await runner.perform(verify, { lan })).toMatchObject({ kind: 'abandoned' })
    })

    test('waits for a silent Flux, then puts the old key back', async () => {
      await using runner = await actions()
      const verify = await delivered(runner)
      const { kube, lan } = runner.flux
      const silent: typeof kube = {
        ...kube,
        get: async (ref) => kube.get(ref).then((object) => object && { ...object, status: {} }),
      }
      const after = (ms: number) => runner.perform(verify, { kube: silent, lan: withClockAhead(lan, ms) })
      expect(await after(0)).toEqual({ kind: 'waiting' })
      expect(await after(VERIFY_WITHIN_MS)).toMatchObject({ kind: 'abandoned' })
      expect(await site.entries('flux-system', 'flux-system')).toEqual(site.gitEntries)
    })

    test.each([
      [{ username: 'git', password: 'token' }, /token over HTTPS/],
      [{ githubAppID: '1', githubAppPrivateKey: 'key' }, /GitHub App/],
    ])('refuses a source that authenticates with %j', async (entries, what) => {
      await using runner = await actions()
      await site.apply(
        secret('flux-system', 'flux-system', entries),
        gitRepository('flux-system', 'https', 'https://127.0.0.1:1/a/b'),
      )
      const root = { ...runner.flux.root, source: 'https' }
      expect(await runner.perform({ act: 'mint' }, { root })).toMatchObject({
        kind: 'abandoned',
        problem: { code: 'rotation.not-deploy-key', what: expect.stringMatching(what) },
      })
    })
  })

  test.each(['argocd', 'fleet'])('is refused for %s', async (engine) => {
    const files = { [FILE]: site.importedSpec.replace('engine: flux', `engine: ${engine}`) }
    await site.runner.stop()
    await site.forge.commit(REPOSITORY, { branch: 'main', author: 'ada', files })
    for (const secrets of [false, true]) {
      const refusal = await site.until('the merged spec', () =>
        site.admin('rotate-key', { cluster: 'home', secrets }).then(
          () => undefined,
          (error: Error) =>
            error.message.includes(engine === 'fleet' ? 'Fleet' : 'Argo CD') ? error.message : undefined,
        ),
      )
      expect(refusal).toContain('rotation.existing-engine')
    }
  })
})
