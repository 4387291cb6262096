import { parse } from 'yaml'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { selectCases } from '../../support/breadth.ts'
import { continueRotationsAwaiting } from '../../../src/app/rotation/continue-rotations.ts'
import { requestCredentialRotation, credentialRotations } from '../../../src/app/rotation/credential.ts'
import { manifest, yamlDocument } from '../../../src/core/gitops/manifest.ts'
import { secretManifest, secretSelection } from '../../../src/core/gitops/encrypted-secret.ts'
import { decryptFile, encryptFile, parseIdentities } from '../../../src/secrets/sops/index.ts'
import { ageRecipient } from '../../../src/secrets/age.ts'
import {
  crashKindsFor,
  SEQUENTIAL,
  type CrashPoint,
  CONCURRENT,
  sweepCrashPoints,
  ignoringCrash,
} from './crash-injector.ts'
import { rotationEnvironment } from './rotation-environment.ts'

const REPOSITORY = 'house/homelab'
const APPS = 'clusters/home/apps'
const FILE = `${APPS}/valkey-valkey.sops.yaml`
const OLD = 'the first password of this valkey'

/** A built-in component whose credential is regenerated on the runner, after which its workload restarts. */
const SITES = [
  ['flux', 'github'],
  ['argocd', 'gitlab'],
] as const
describe.each(selectCases(SITES, 1))('the credential of a component with %s on %s', CONCURRENT, (engine, forge) => {
  let site: Awaited<ReturnType<typeof rotationEnvironment>>
  beforeAll(async () => {
    site = await rotationEnvironment(engine, forge, true, '{ valkey: {} }')
    const identity = site.keys.read(`clusters/${site.repo.id}/home/age-key`)!.trim()
    const recipient = await ageRecipient(identity)
    const spec = { gitops: { engine, apps: APPS } } as unknown as Parameters<typeof secretManifest>[0]
    const place = { namespace: 'valkey', secret: 'valkey' }
    const sealed = await encryptFile(manifest([secretManifest(spec, place, { password: OLD })]), {
      file: FILE,
      format: 'yaml',
      keyGroups: [[recipient]],
      selection: secretSelection(spec),
      now: new Date(),
    })
    const { rule, value } = secretSelection(spec)
    await site.forge.commit(REPOSITORY, {
      branch: 'main',
      author: 'ada',
      files: {
        [FILE]: new TextDecoder().decode(sealed),
        [`${APPS}/kustomization.yaml`]: yamlDocument({
          apiVersion: 'kustomize.config.k8s.io/v1beta1',
          kind: 'Kustomization',
          resources: ['welcome.yaml', 'valkey-valkey.sops.yaml'],
        }),
        '.sops.yaml': yamlDocument({
          creation_rules: [{ path_regex: '\\.sops\\.yaml$', [rule]: value, age: recipient }],
        }),
      },
    })
    await site.catchUp()
    await site.until('the first password', async () => ((await password()) === OLD ? true : undefined))
    await site.until('valkey', async () => ((await available()) ? true : undefined))
  }, SEQUENTIAL.timeout)
  afterAll(() => site?.[Symbol.asyncDispose]())

  test('is rotated by a merged pull request', SEQUENTIAL, async () => {
    expect(await rotate(undefined)).toBe(false)
  })

  // The runner stores no copy of it.
  const endings = crashKindsFor(SITES, engine, forge).filter(([, kind]) => kind !== 'keystore')
  test.each(endings)('is rotated even if %s', SEQUENTIAL, async (_, kind) => {
    expect(await sweepCrashPoints(kind, rotate)).toBeGreaterThan(0)
  })

  /** Runs the rotation to its end and returns whether the crash point was reached. */
  async function rotate(place: CrashPoint | undefined): Promise<boolean> {
    const before = await password()
    site.breaker.set(place)
    const { app, repo } = site
    const last = (await state())?.id
    await site.until('the rotation to start', async () => {
      await ignoringCrash(requestCredentialRotation(app, repo, 'home', 'valkey', { kind: 'person', login: 'ada' }))
      return (await state())?.id === last ? undefined : true
    })
    const offered = await site.until('the pull', async () => {
      const now = await state()
      await site.goOn(now?.trouble)
      return now?.state === 'offered' ? now : undefined
    })
    expect(await password()).toBe(before)
    await site.forge.merge(REPOSITORY, offered.pull, 'ada')
    await ignoringCrash(continueRotationsAwaiting(app, repo, offered.pull))
    await site.until('the rotation to end', async () => {
      const now = await state()
      await site.goOn(now?.trouble)
      return now?.state === 'done' ? true : undefined
    })
    await site.rest()
    const { struck } = site.breaker
    site.breaker.set(undefined)

    const after = await password()
    expect(after).not.toBe(before)
    expect(after).toMatch(/^[A-Za-z0-9_-]{43}$/)
    expect(await committedPassword()).toBe(after)
    expect(await available()).toBe(true)
    expect(await restartedFor()).toBe(offered.id)
    expect([before, after].filter((secret) => site.logs.some((line) => line.includes(secret!)))).toEqual([])
    return struck
  }

  async function state() {
    return (await credentialRotations(site.app, site.repo, 'home'))[0]?.rotation
  }

  async function object(kind: string): Promise<Record<string, never> | undefined> {
    const { stdout } = await site.cluster.kubectl(['get', kind, 'valkey', '-n', 'valkey', '-o', 'json'], '')
    return stdout.startsWith('{') ? (JSON.parse(stdout) as Record<string, never>) : undefined
  }

  async function password(): Promise<string | undefined> {
    const secret = (await object('secret')) as { readonly data?: Readonly<Record<string, string>> } | undefined
    return secret?.data?.['password'] === undefined
      ? undefined
      : Buffer.from(secret.data['password'], 'base64').toString()
  }

  async function available(): Promise<boolean> {
    const deployment = (await object('deployment')) as
      | { readonly status?: { readonly availableReplicas?: number } }
      | undefined
    return deployment?.status?.availableReplicas === 1
  }

  async function restartedFor(): Promise<string | undefined> {
    const deployment = (await object('deployment')) as unknown as {
      readonly spec: {
        readonly template: { readonly metadata: { readonly annotations?: Readonly<Record<string, string>> } }
      }
    }
    return deployment.spec.template.metadata.annotations?.['slipway.dev/credential-rotation']
  }

  /** The password on the default branch, decrypted with the cluster's key. */
  async function committedPassword(): Promise<string | undefined> {
    const identities = parseIdentities(site.keys.read(`clusters/${site.repo.id}/home/age-key`)!, { file: 'age-key' })
    const text = (await site.forge.readFile(REPOSITORY, 'main', FILE))!
    const clear = parse(
      new TextDecoder().decode(await decryptFile(text, { file: FILE, format: 'yaml', identities })),
    ) as {
      readonly stringData?: Readonly<Record<string, string>>
      readonly spec?: {
        readonly secretTemplates: readonly { readonly stringData: Readonly<Record<string, string>> }[]
      }
    }
    return (clear.stringData ?? clear.spec?.secretTemplates[0]?.stringData)?.['password']
  }
})
