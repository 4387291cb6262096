import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { selectCases } from '../../support/breadth.ts'
import { continueRotationsAwaiting } from '../../../src/app/rotation/continue-rotations.ts'
import { requestIdentityRotation, identityRotationOf } from '../../../src/app/rotation/age-key.ts'
import { yamlDocument } from '../../../src/core/gitops/manifest.ts'
import { ageRecipient, newAgeKey } from '../../../src/secrets/age.ts'
import { decryptFile, encryptFile, inspectFile, parseIdentities } from '../../../src/secrets/sops/index.ts'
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
const FILE = `${APPS}/db.sops.yaml`
const PASSWORD = 'correct horse battery staple'
/** Each poll decrypts a file, which is expensive. This is frequent enough to observe every state. */
const POLL_MS = 20

/** The same secret in each engine's format, and where that engine stores the cluster's age keys. */
const FORMS = {
  flux: {
    regex: '^(data|stringData)$',
    document: {
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: { name: 'db', namespace: 'default' },
      stringData: { password: PASSWORD },
    },
    identities: ['flux-system', 'age.agekey'],
  },
  operator: {
    regex: '^secretTemplates$',
    document: {
      apiVersion: 'isindir.github.com/v1alpha3',
      kind: 'SopsSecret',
      metadata: { name: 'db', namespace: 'default' },
      spec: { secretTemplates: [{ name: 'db', stringData: { password: PASSWORD } }] },
    },
    identities: ['sops-secrets-operator', 'keys.txt'],
  },
} as const

/** The cluster can decrypt the repository at all times, and at the end only with the new key. */
const SITES = [
  ['flux', 'gitlab'],
  ['argocd', 'github'],
  ['fleet', 'gitlab'],
  ['flux', 'github'],
] as const
describe.each(selectCases(SITES, 1))('the age key of a cluster with %s on %s', CONCURRENT, (engine, forge) => {
  let site: Awaited<ReturnType<typeof rotationEnvironment>>
  let person: Awaited<ReturnType<typeof newAgeKey>>
  let folder: string
  const form = FORMS[engine === 'flux' ? 'flux' : 'operator']
  beforeAll(async () => {
    site = await rotationEnvironment(engine, forge, true)
    person = await newAgeKey()
    folder = `clusters/${site.repo.id}/home`
    const recipient = await inCluster().then(([identity]) => ageRecipient(identity ?? ''))
    const selection = { rule: 'encrypted_regex', value: form.regex } as const
    const sealed = await encryptFile(yamlDocument(form.document), {
      file: FILE,
      format: 'yaml',
      keyGroups: [[recipient, person.recipient]],
      selection,
      now: new Date(),
    })
    await site.forge.commit(REPOSITORY, {
      branch: 'main',
      author: 'ada',
      files: {
        [FILE]: new TextDecoder().decode(sealed),
        [`${APPS}/kustomization.yaml`]: yamlDocument({
          apiVersion: 'kustomize.config.k8s.io/v1beta1',
          kind: 'Kustomization',
          resources: ['welcome.yaml', 'db.sops.yaml'],
        }),
        'README.md': `The cluster's recipient is ${recipient}.\n`,
        '.sops.yaml': [
          '# Who may read what.',
          'creation_rules:',
          '  - path_regex: \\.sops\\.yaml$',
          `    encrypted_regex: ${form.regex}`,
          `    age: ${recipient},${person.recipient} # the cluster, and a person`,
          '',
        ].join('\n'),
      },
    })
    await site.catchUp()
    await opened()
  }, SEQUENTIAL.timeout)
  afterAll(() => site?.[Symbol.asyncDispose]())

  test('is rotated by a merged pull request', SEQUENTIAL, async () => {
    expect(await replaced(undefined)).toBe(false)
  })

  test.each(crashKindsFor(SITES, engine, forge))('is rotated even if %s', SEQUENTIAL, async (_, kind) => {
    expect(await sweepCrashPoints(kind, replaced)).toBeGreaterThan(0)
  })

  /** Runs the rotation to its end and returns whether the crash point was reached. */
  async function replaced(place: CrashPoint | undefined): Promise<boolean> {
    const [before] = await inCluster()
    site.breaker.set(place)
    const id = (await state())?.id
    await site.until('the rotation to start', async () => {
      const { app, repo } = site
      await ignoringCrash(requestIdentityRotation(app, repo, 'home', { kind: 'person', login: 'ada' }))
      return (await state())?.id === id ? undefined : true
    })
    const gaps: string[] = []
    let merged = 0
    const done = await site.until(
      'the rotation to end',
      async () => {
        const now = await state()
        // One of the cluster's keys always decrypts the default branch.
        const head = await site.forge.readFile(REPOSITORY, 'main', FILE)
        const identities = parseIdentities((await inCluster()).join('\n'), { file: 'cluster' })
        await decryptFile(head!, { file: FILE, format: 'yaml', identities }).catch(() => gaps.push(now?.state ?? ''))
        if (now?.state === 'offered' && merged !== now.pull) {
          merged = now.pull
          await site.forge.merge(REPOSITORY, now.pull, 'ada')
          await ignoringCrash(continueRotationsAwaiting(site.app, site.repo, now.pull))
        }
        await site.goOn(now?.trouble)
        return now?.state === 'done' ? now : undefined
      },
      POLL_MS,
    )
    await site.rest()
    const { struck } = site.breaker
    site.breaker.set(undefined)
    expect(gaps).toEqual([])

    const left = await inCluster()
    expect(left).toHaveLength(1)
    expect(left).not.toEqual([before])
    expect(left[0]).toBe(site.keys.read(`${folder}/age-key`)?.trim())
    expect(site.keys.read(`${folder}/age-key.next`)).toBeUndefined()
    const text = (await site.forge.readFile(REPOSITORY, 'main', FILE))!
    const recipients = inspectFile(text, { file: FILE, format: 'yaml' }).keyGroups.flatMap(({ age }) =>
      age.map(({ recipient }) => recipient),
    )
    expect(recipients.toSorted()).toEqual([done.fresh, person.recipient].toSorted())
    const old = parseIdentities(before!, { file: 'before' })
    await expect(decryptFile(text, { file: FILE, format: 'yaml', identities: old })).rejects.toMatchObject({
      code: 'sops.no-identity',
    })
    const rules = await site.forge.readFile(REPOSITORY, 'main', '.sops.yaml')
    expect(rules).toContain(`age: ${done.fresh},${person.recipient} # the cluster, and a person`)
    await opened()
    const secrets = [before!, ...left, PASSWORD]
    expect(secrets.filter((secret) => site.logs.some((line) => line.includes(secret)))).toEqual([])
    return struck
  }

  async function state() {
    return (await identityRotationOf(site.app, site.repo, 'home'))?.rotation
  }

  /** The age keys that the cluster has now. */
  async function inCluster(): Promise<readonly string[]> {
    const [namespace, field] = form.identities
    const { stdout } = await site.cluster.kubectl(['get', 'secret', 'sops-age', '-n', namespace, '-o', 'json'], '')
    const { data } = JSON.parse(stdout) as { readonly data: Readonly<Record<string, string>> }
    return Buffer.from(data[field] ?? '', 'base64')
      .toString()
      .split('\n')
      .filter((line) => line !== '')
  }

  /** Waits until the decrypted secret is in the cluster. */
  async function opened(): Promise<void> {
    await site.until('the secret on the cluster', async () => {
      const { stdout } = await site.cluster.kubectl(['get', 'secret', 'db', '-n', 'default', '-o', 'json'], '')
      if (!stdout.startsWith('{')) return undefined
      const { data } = JSON.parse(stdout) as { readonly data: Readonly<Record<string, string>> }
      return Buffer.from(data['password'] ?? '', 'base64').toString() === PASSWORD ? true : undefined
    })
  }
})
