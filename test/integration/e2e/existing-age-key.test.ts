import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { ageRecipient, newAgeKey } from '../../../src/secrets/age.ts'
import { decryptFile, inspectFile } from '../../../src/secrets/sops/index.ts'
import { REPOSITORY } from '../../e2e/environment.ts'
import {
  DB,
  DECRYPTION,
  encryptedSecret,
  FOREIGN,
  gitRepository,
  importedFlux,
  kustomization,
  MEDIA,
  refused,
  secret,
} from '../../support/own-flux.ts'

type Site = Awaited<ReturnType<typeof importedFlux>>

const read = async (site: Site, file: string) => (await site.forge.readFile(REPOSITORY, 'main', file))!
const recipientsOf = async (site: Site, file: string) =>
  inspectFile(await read(site, file), { file, format: 'yaml' }).keyGroups.flatMap(({ age }) =>
    age.map((key) => key.recipient),
  )
const copies = (site: Site) =>
  Promise.all(['flux-system', 'media'].map((namespace) => site.entries(namespace, 'sops-age')))

/** Merges the rotation's pull request once its check has passed, and returns Slipway's new recipient. */
async function merge(site: Site, rotation: Awaited<ReturnType<Site['requestAgeKey']>>): Promise<string> {
  if (rotation.state !== 'offered') throw new Error(JSON.stringify(rotation))
  const { headSha } = await site.forge.pull(REPOSITORY, rotation.pull)
  const check = await site.until('the check', async () =>
    (await site.forge.checks(REPOSITORY, headSha)).find(({ state }) => state !== 'queued' && state !== 'running'),
  )
  expect(check.state).not.toBe('failure')
  await site.forge.merge(REPOSITORY, rotation.pull, 'ada')
  expect(await site.ageRotationEnded()).toMatchObject({ state: 'done' })
  return rotation.fresh
}

test("adds Slipway's key, later replaces only that one, and removes the user's key when it is named", async () => {
  await using site = await importedFlux()
  const { own, colleague } = site
  const foreign = await read(site, FOREIGN)
  const body = () => site.openedPullRequests.at(-1)?.[1].body

  await site.forge.comment(REPOSITORY, site.pull.number, 'ada', '/slipway rotate secrets home')
  const first = await merge(site, await site.ageRotationOffered())
  expect(body()).toMatch(/left alone:\s+- `talos\/talsecret.sops.yaml`/)
  expect(await read(site, '.sops.yaml')).toBe(site.sopsConfig.replace('# ada\n', `# ada\n          - ${first}\n`))
  for (const file of [DB, MEDIA]) {
    expect(await recipientsOf(site, file)).toEqual([own.recipient, colleague.recipient, first])
    const text = await read(site, file)
    expect(text).toContain('\nmetadata:\n  name: ')
    const plain = await decryptFile(text, { file, format: 'yaml', identities: [own.identity] })
    expect(new TextDecoder().decode(plain)).toContain('hunter2')
  }

  const second = await merge(site, await site.requestAgeKey())
  expect(await recipientsOf(site, DB)).toEqual([own.recipient, colleague.recipient, second])
  expect(await read(site, '.sops.yaml')).toBe(site.sopsConfig.replace('# ada\n', `# ada\n          - ${second}\n`))
  for (const entries of await copies(site)) {
    expect(entries['age.agekey']).toBe(site.ageFile)
    expect(await ageRecipient(entries['slipway.agekey']!.trim())).toBe(second)
  }

  const removal = await site.requestAgeKey(own.recipient)
  expect(body()).toContain(`\`${own.recipient}\` will no longer decrypt`)
  await expect(site.admin('rotate-key', { cluster: 'home', secrets: true })).rejects.toThrow('rotation.in-progress')
  // A file that is encrypted to the user's key in the meantime needs a second pull request.
  const late = 'apps/db/late.sops.yaml'
  const files = { [late]: await encryptedSecret(late, 'late', [own.recipient]) }
  await site.forge.commit(REPOSITORY, { branch: 'main', author: 'ada', files })
  if (removal.state !== 'offered') throw new Error(JSON.stringify(removal))
  await site.forge.merge(REPOSITORY, removal.pull, 'ada')
  const again = await site.until('another pull request', async () => {
    const rotation = await site.ageRotationOffered()
    return rotation.state === 'offered' && rotation.pull === removal.pull ? undefined : rotation
  })
  expect(body()).toMatch(/Only Slipway's key will decrypt.*\s+- `apps\/db\/late.sops.yaml`/)
  expect((await copies(site)).map((entries) => entries['age.agekey'])).toEqual([site.ageFile, site.ageFile])
  if (again.state !== 'offered') throw new Error(JSON.stringify(again))
  await site.forge.merge(REPOSITORY, again.pull, 'ada')
  expect(await site.ageRotationEnded()).toMatchObject({ state: 'done' })
  expect(await recipientsOf(site, MEDIA)).toEqual([colleague.recipient, again.fresh])
  expect((await copies(site)).map((entries) => Object.keys(entries))).toEqual([['slipway.agekey'], ['slipway.agekey']])

  const last = 'apps/media/last.sops.yaml'
  const lastFiles = { [last]: await encryptedSecret(last, 'last', [again.fresh]) }
  await site.forge.commit(REPOSITORY, { branch: 'main', author: 'ada', files: lastFiles })
  await site.until(
    'a Secret for the new key',
    async () => (await site.kubectl('get', 'secret', 'last', '-n', 'default')) || undefined,
  )
  expect(await read(site, FOREIGN)).toBe(foreign)
  const directory = site.keys.path(`clusters/${site.repo.id}/home`)
  const stored = readdirSync(directory, { withFileTypes: true }).filter((entry) => entry.isFile())
  const seen = [
    ...stored.map(({ name }) => readFileSync(join(directory, name), 'utf8')),
    ...site.logs,
    readFileSync(site.spied, 'utf8'),
  ]
  expect(seen.filter((text) => text.includes(own.identity) || text.includes('hunter2'))).toEqual([])
})

describe('an age key rotation', () => {
  let site: Site
  beforeAll(async () => {
    site = await importedFlux({ forge: 'gitlab' })
  })
  afterAll(() => site[Symbol.asyncDispose]())

  const setCopy = (text = site.ageFile, metadata = {}) =>
    site.apply(secret('media', 'sops-age', { 'age.agekey': text }, metadata))

  /** Requests a rotation that must change nothing. */
  async function attempt(remove?: string) {
    const before = await copies(site)
    const rotation = await site.requestAgeKey(remove)
    expect(await copies(site)).toEqual(before)
    expect(site.openedPullRequests).toEqual([])
    return rotation
  }

  test('does not remove a recipient whose key the cluster lacks', async () => {
    expect(await attempt(site.colleague.recipient)).toMatchObject(
      refused('rotation.unknown-recipient', /decrypts with age1/),
    )
  })

  test('does not start while the source is suspended', async () => {
    const suspend = (value: boolean) =>
      site.kubectl(
        'patch',
        'gitrepository',
        'flux-system',
        '-n',
        'flux-system',
        '--type=merge',
        '-p',
        `{"spec":{"suspend":${value}}}`,
      )
    await suspend(true)
    expect(await attempt()).toMatchObject(refused('rotation.flux-source', /does not follow branch main/))
    await suspend(false)
  })

  test('does not join Secrets that have different keys', async () => {
    await setCopy(`${site.ageFile}${(await newAgeKey()).identity}\n`)
    expect(await attempt()).toMatchObject(refused('rotation.secret-shared', /different age keys/))
    await setCopy()
  })

  test('does not skip a malformed key', async () => {
    await setCopy(`${site.ageFile}${(await newAgeKey()).identity.slice(0, -1)}\n`)
    expect(await attempt()).toMatchObject(refused('rotation.malformed-key', /\.agekey in Secret /))
    await setCopy()
  })

  test('does not write a Secret that a controller owns', async () => {
    const { uid } = (await site.get('secret', 'flux-system', 'sops-age')).metadata
    await setCopy(site.ageFile, {
      ownerReferences: [{ apiVersion: 'external-secrets.io/v1', kind: 'ExternalSecret', name: 'age', uid }],
    })
    expect(await attempt()).toMatchObject(refused('rotation.secret-managed', /ExternalSecret age/))
    await setCopy()
  })

  test.each([
    [{ ...DECRYPTION, sourceRef: { kind: 'GitRepository', name: 'other' } }, /decrypts GitRepository media\/other/],
    [{ decryption: { provider: 'sops' } }, /controller's own key/],
  ])('does not remove a key that a Kustomization with %j may need', async (more, what) => {
    await site.apply(
      gitRepository('media', 'other', site.url, 'staging'),
      kustomization('media', 'other', './none', more),
    )
    expect(await attempt(site.own.recipient)).toMatchObject(refused('rotation.secret-shared', what))
    await site.kubectl('delete', 'kustomization', 'other', '-n', 'media')
  })

  test('adds to a Secret that Flux applies, but removes nothing from it, and leaves a damaged file alone', async () => {
    await setCopy(site.ageFile, { labels: { 'kustomize.toolkit.fluxcd.io/name': 'cluster-apps' } })
    expect(await attempt(site.own.recipient)).toMatchObject(
      refused('rotation.secret-managed', /Kustomization cluster-apps/),
    )

    const damaged = 'old/edited.sops.yaml'
    const text = (await encryptedSecret(damaged, 'edited', [site.own.recipient])).replace(
      'name: edited',
      'name: renamed',
    )
    await site.forge.commit(REPOSITORY, { branch: 'main', author: 'ada', files: { [damaged]: text } })
    const fresh = await merge(site, await site.requestAgeKey())
    expect(site.openedPullRequests.at(-1)?.[1].body).toMatch(/`old\/edited.sops.yaml`: .*MAC/)
    expect(await read(site, damaged)).toBe(text)
    expect(await recipientsOf(site, MEDIA)).toContain(fresh)

    await setCopy()
    await expect(site.requestAgeKey(site.own.recipient)).rejects.toThrow(/rotation.unreadable-file.*old\/edited/)
    expect((await copies(site)).map((entries) => entries['age.agekey'])).toEqual([site.ageFile, site.ageFile])
  })
})
