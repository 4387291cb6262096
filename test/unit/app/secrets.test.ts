import { describe, expect, test } from 'vitest'
import { requestIdentityRotation, identitySlot } from '../../../src/app/rotation/age-key.ts'
import { applyRotationEvent } from '../../../src/app/rotation/rotation-document.ts'
import { newAgeKey } from '../../../src/secrets/age.ts'
import { encryptFile, formatOf, type Selection } from '../../../src/secrets/sops/index.ts'
import type { Check } from '../../../src/ports/forge.ts'
import { emptyFacts, enrolled } from './fake-runner.ts'
import { type Harness, harness, homeSpec } from './harness.ts'
import { SPEC } from './scenario.ts'

const CANARY = 'canary-0a1b2c'
const SECRET = `kind: Secret\nstringData:\n  password: ${CANARY}\n  user: app\n`
const SELECTION: Selection = { rule: 'encrypted_regex', value: '^(data|stringData)$' }
const DB = 'apps/db.sops.yaml'
const [ada, bob, cluster] = [await newAgeKey(), await newAgeKey(), await newAgeKey()]

const config = (...people: readonly (readonly [string, string])[]): string =>
  `creation_rules:
  - path_regex: \\.sops\\.yaml$
    encrypted_regex: ${SELECTION.value}
    key_groups:
      - age:
${people.map(([name, recipient]) => `          - ${recipient} # ${name}\n`).join('')}`

async function encrypt(file: string, recipients: readonly string[], selection = SELECTION): Promise<string> {
  const sealed = await encryptFile(SECRET, {
    file,
    format: formatOf(file),
    keyGroups: [recipients],
    selection,
    now: new Date(),
  })
  return new TextDecoder().decode(sealed)
}

interface Reviewed {
  readonly comment: string
  readonly check: Check | undefined
}

/** Opens a pull request with these files, returns its comment and check, and asserts that no secret leaked. */
async function reviewed(
  h: Harness,
  files: Readonly<Record<string, string | null>>,
  options: { readonly fork?: boolean } = {},
): Promise<Reviewed> {
  const branch = `change-${h.forge.writes.length}`
  h.forge.push(branch, files)
  const number = h.forge.open(branch, options)
  await h.hint({ kind: 'pull-changed', number })
  const comment = h.forge.comments.get(`${number}/plan`) ?? ''
  const check = h.forge.checks.get(h.forge.head(branch))
  expect(JSON.stringify([comment, check, h.logged])).not.toContain(CANARY)
  return { comment, check }
}

/** A repository with `.sops.yaml` on its default branch. */
async function withRules(...people: readonly (readonly [string, string])[]): Promise<Harness> {
  const h = await harness()
  h.forge.push('main', { '.sops.yaml': config(...people) })
  return h
}

describe('a pull request with a plaintext secret', () => {
  test('fails its check on the line, and the comment says how to undo it', async () => {
    const h = await withRules(['ada', ada.recipient])
    const { comment, check } = await reviewed(h, { [DB]: SECRET })
    expect(check).toMatchObject({ state: 'failure', annotations: [{ file: DB, line: 3, code: 'sops.not-sealed' }] })
    expect(comment).toContain('1 unencrypted secret file')
    expect(comment).toContain('Rotate the credential')
    expect(comment).toContain(`slipway secrets encrypt -i '${DB}'`)
    expect(comment).toContain('git push --force-with-lease')
  })

  test('in an otherwise encrypted file is not told to encrypt the whole file, which would fail', async () => {
    const h = await withRules(['ada', ada.recipient])
    const sealed = (await encrypt(DB, [ada.recipient])).replace('stringData:\n', `$&    token: ${CANARY}\n`)
    const alone = await reviewed(h, { [DB]: sealed })
    expect(alone.comment).toContain('1 unencrypted secret file')
    expect(alone.comment).toContain(`# '${DB}' needs a manual fix`)
    expect(alone.comment).toContain('slipway secrets set')
    expect(alone.comment).not.toContain('slipway secrets encrypt')
    const both = await reviewed(h, { [DB]: sealed, 'apps/b.sops.yaml': SECRET })
    expect(both.comment).toContain("slipway secrets encrypt -i 'apps/b.sops.yaml'\n")
  })

  test('fails in the same way from a fork and next to a planned cluster', async () => {
    const h = await withRules(['ada', ada.recipient])
    const fork = await reviewed(h, { [DB]: SECRET }, { fork: true })
    expect(fork.check?.state).toBe('failure')
    const { comment, check } = await reviewed(h, { [DB]: SECRET, [SPEC]: homeSpec() })
    expect(check?.state).toBe('failure')
    expect(comment.indexOf('in clear')).toBeLessThan(comment.indexOf('`home`'))
    expect(comment).toContain('**Next:**')
  })

  test('cannot remove the path from the rules', async () => {
    const h = await withRules(['ada', ada.recipient])
    const { check } = await reviewed(h, { [DB]: SECRET, '.sops.yaml': 'creation_rules: []\n' })
    expect(check?.annotations).toMatchObject([{ file: DB, code: 'sops.not-sealed' }])
  })

  test('in a cluster’s secrets directory fails without a rule', async () => {
    const h = await harness()
    const { check } = await reviewed(h, { 'clusters/home/secrets/x.env': `A=${CANARY}\n` })
    expect(check?.annotations).toMatchObject([{ file: 'clusters/home/secrets/x.env', line: 1 }])
  })

  test('is detected in a manifest that no rule covers', async () => {
    const h = await withRules(['ada', ada.recipient])
    const file = 'clusters/home/apps/db.yaml'
    const { comment, check } = await reviewed(h, { [file]: SECRET })
    expect(check).toMatchObject({ state: 'failure', annotations: [{ file, line: 3, code: 'sops.not-sealed' }] })
    expect(comment).toContain('1 unencrypted secret file')
    const sealed = file.replace('.yaml', '.sops.yaml')
    expect(comment).toContain(`git mv '${file}' '${sealed}'`)
    expect(comment).toContain(`slipway secrets encrypt -i '${sealed}'`)
    expect((await reviewed(h, { 'clusters/home/apps/web.yaml': 'kind: ConfigMap\n' })).check?.state).toBe('success')
  })

  test('is not reported as absent from manifests that were not read', async () => {
    const h = await withRules(['ada', ada.recipient])
    const many = ['a: b\n', 'a\0b', '#'.repeat(1_048_577)].map((text, i) => [`clusters/home/apps/${i}.yaml`, text])
    const { comment, check } = await reviewed(h, Object.fromEntries(many))
    expect(check?.state).toBe('failure')
    expect(comment).toContain('UTF-16 or binary')
    expect(comment).toContain('1 manifest not scanned for unencrypted secrets')
  })

  test('is detected even if the file’s own metadata exempts it', async () => {
    const h = await withRules(['ada', ada.recipient])
    const file = await encrypt(DB, [ada.recipient], { rule: 'encrypted_regex', value: '^user$' })
    const { check } = await reviewed(h, { [DB]: file })
    expect(check?.annotations).toMatchObject([{ file: DB, line: 3, what: 'stringData.password is not encrypted' }])
  })
})

describe('recipients', () => {
  test('a file encrypted to exactly the rule’s recipients passes silently', async () => {
    const h = await withRules(['ada', ada.recipient], ['bob', bob.recipient])
    const { comment, check } = await reviewed(h, { [DB]: await encrypt(DB, [bob.recipient, ada.recipient]) })
    expect(check?.state).toBe('success')
    expect(comment).toBe('')
  })

  test('missing and unexpected recipients are named', async () => {
    const h = await withRules(['ada', ada.recipient], ['bob', bob.recipient])
    const eve = await newAgeKey()
    const { comment, check } = await reviewed(h, { [DB]: await encrypt(DB, [ada.recipient, eve.recipient]) })
    expect(check?.annotations.map(({ code }) => code)).toEqual(['sops.recipient-missing', 'sops.recipient-extra'])
    expect(comment).toMatch(/bob \(age1/)
    expect(comment).toContain('updatekeys')
    expect(comment).not.toContain('unencrypted secret')
  })

  test('a missing cluster recipient is named, except for a fork', async () => {
    const h = await withRules(['ada', ada.recipient])
    const runner = await enrolled(h)
    h.forge.push('main', { [SPEC]: homeSpec() })
    await runner.facts({ ...emptyFacts('home'), gitops: { engine: 'flux', recipient: cluster.recipient } } as never)
    await h.drain()
    const file = 'clusters/home/secrets/db.sops.yaml'
    const sealed = await encrypt(file, [ada.recipient])
    const { comment, check } = await reviewed(h, { [file]: sealed })
    expect(comment).toContain('the cluster home cannot decrypt the file')
    expect(check?.state).toBe('failure')
    expect((await reviewed(h, { [file]: `${sealed}\n` }, { fork: true })).comment).not.toContain('the cluster home')
  })

  test('a recipient that the default branch gained after the pull request left it is required', async () => {
    const h = await withRules(['ada', ada.recipient])
    h.forge.push('behind', { [DB]: await encrypt(DB, [ada.recipient]) })
    h.forge.push('main', { '.sops.yaml': config(['ada', ada.recipient], ['bob', bob.recipient]) })
    await h.hint({ kind: 'pull-changed', number: h.forge.open('behind') })
    expect(h.forge.checks.get(h.forge.head('behind'))?.annotations).toMatchObject([{ code: 'sops.recipient-missing' }])
  })

  test('deleting .sops.yaml does not release its paths', async () => {
    const h = await harness()
    h.forge.push('main', { 'talos/.sops.yaml': `creation_rules:\n  - { path_regex: ^pki/, age: ${ada.recipient} }\n` })
    const { check } = await reviewed(h, { 'talos/.sops.yaml': null, 'talos/pki/a.txt': CANARY })
    expect(check?.annotations).toMatchObject([{ file: 'talos/pki/a.txt', code: 'sops.not-sealed' }])
  })

  test('removing a recipient warns of its limits and requires re-encryption', async () => {
    const h = await withRules(['ada', ada.recipient], ['bob', bob.recipient])
    h.forge.push('main', { [DB]: await encrypt(DB, [ada.recipient, bob.recipient]) })
    const rules = { '.sops.yaml': config(['ada', ada.recipient]) }
    const { comment, check } = await reviewed(h, rules)
    expect(check?.annotations).toMatchObject([{ file: DB, code: 'sops.recipient-extra' }])
    expect(comment).toMatch(/`bob \(age1\S+\)` is removed from/)
    expect(comment).toContain('and their Git history')
    const done = await reviewed(h, { ...rules, [DB]: await encrypt(DB, [ada.recipient]) })
    expect(done.check?.state).toBe('success')
  })

  test('adding a recipient is reported although the check passes', async () => {
    const h = await withRules(['ada', ada.recipient])
    const { comment, check } = await reviewed(h, {
      '.sops.yaml': config(['ada', ada.recipient], ['bob', bob.recipient]),
    })
    expect(check?.state).toBe('success')
    expect(comment).toMatch(/`bob \(age1\S+\)` can decrypt secrets after the merge/)
  })

  test.each([
    [
      'pgp',
      (text: string) => text.replace('      - age:', "      - pgp: ['FBC7B9E2 A4F9289A']\n        age:"),
      'pgp FBC7B9E2A4F9289A',
    ],
    [
      'a cloud',
      (text: string) =>
        text.replace('      - age:', '      - kms:\n          - arn: arn:aws:kms:eu:1:key/a\n        age:'),
      'kms arn:aws:kms:eu:1:key/a',
    ],
    [
      'a vault, without groups',
      (text: string) =>
        `${text}  - path_regex: other\n    age: ${ada.recipient}\n    hc_vault_transit_uri: https://vault.test/v1/sops/keys/a\n`,
      'hc_vault https://vault.test/v1/sops/keys/a',
    ],
  ])('adding a %s key is reported', async (_, change, named) => {
    const h = await withRules(['ada', ada.recipient])
    const { comment } = await reviewed(h, { '.sops.yaml': change(config(['ada', ada.recipient])) })
    expect(comment).toContain(`\`${named}\` can decrypt secrets after the merge`)
  })

  test('a file encrypted to a non-age key that no rule names is rejected', async () => {
    const entry = (fp: string) =>
      `    pgp:\n        - created_at: "2020-01-01T00:00:00Z"\n          enc: x\n          fp: ${fp}\n`
    const sealedTo = async (fp: string): Promise<string> =>
      (await encrypt(DB, [ada.recipient])).replace(
        /\n( +)encrypted_regex:/,
        `\n${entry(fp).trimEnd()}\n$1encrypted_regex:`,
      )
    const h = await withRules(['ada', ada.recipient])
    const refused = await reviewed(h, { [DB]: await sealedTo('FBC7') })
    expect(refused.check?.annotations).toMatchObject([
      { file: DB, code: 'sops.recipient-extra', what: expect.stringContaining('pgp FBC7') },
    ])
    h.forge.push('main', {
      '.sops.yaml': config(['ada', ada.recipient]).replace('      - age:', '      - pgp: [FBC7]\n        age:'),
    })
    expect((await reviewed(h, { [DB]: await sealedTo('FBC7') })).check?.state).toBe('success')
    expect((await reviewed(h, { [DB]: await sealedTo('ABCD') })).check?.annotations).toMatchObject([
      { code: 'sops.recipient-extra' },
    ])
  })

  test('during an age key rotation, either of the cluster’s keys is required', async () => {
    const h = await withRules(['ada', ada.recipient])
    const runner = await enrolled(h)
    h.forge.push('main', { [SPEC]: homeSpec() })
    await h.hint({ kind: 'branch-pushed', branch: 'main', commit: h.forge.head('main') })
    const gitops = { engine: 'flux', recipient: cluster.recipient }
    await runner.facts({ ...emptyFacts('home'), gitops } as never)
    const { app, forge } = h
    const by = { kind: 'person', login: 'ada' } as const
    await requestIdentityRotation(app, forge.repo, 'home', by)
    const file = 'clusters/home/secrets/db.sops.yaml'
    const outcome = async (...recipients: readonly string[]) => {
      const { comment } = await reviewed(h, { [file]: await encrypt(file, [ada.recipient, ...recipients]) })
      return comment.includes('the cluster home cannot decrypt the file')
    }
    expect(await outcome()).toBe(true)
    const at = await h.store.now()
    const [old, fresh] = [cluster.recipient, bob.recipient]
    await applyRotationEvent(app, identitySlot(forge.repo, 'home'), { kind: 'delivered', old, fresh, at })
    expect([await outcome(), await outcome(old), await outcome(fresh)]).toEqual([true, false, false])
    await applyRotationEvent(app, identitySlot(forge.repo, 'home'), { kind: 'nothing-sealed', at })
    await applyRotationEvent(app, identitySlot(forge.repo, 'home'), { kind: 'forgotten', at })
    expect([await outcome(old), await outcome(fresh)]).toEqual([true, false])
  })

  test('an invalid .sops.yaml is reported on that file', async () => {
    const h = await withRules(['ada', ada.recipient])
    const { check } = await reviewed(h, { '.sops.yaml': 'creation_rules: 7\n' })
    expect(check?.annotations).toMatchObject([{ file: '.sops.yaml', code: 'sops.bad-config' }])
  })
})

test('rules that are too expensive to match fail the check', async () => {
  const h = await withRules(['ada', ada.recipient])
  const slow = `  - path_regex: ((.?){30}){30}y$\n    age: ${ada.recipient}\n`
  const files = Object.fromEntries(Array.from({ length: 300 }, (_, i) => [`${'deep/'.repeat(20)}${i}.txt`, 'x']))
  const { check } = await reviewed(h, { ...files, '.sops.yaml': `creation_rules:\n${slow.repeat(200)}` })
  expect(check?.annotations).toMatchObject([{ file: '.sops.yaml', code: 'sops.too-large' }])
})

test('a binary file at a secret path is reported as not encrypted', async () => {
  const h = await withRules(['ada', ada.recipient])
  expect((await reviewed(h, { [DB]: 'a\0b' })).check?.annotations).toMatchObject([
    { file: DB, code: 'sops.not-sealed' },
  ])
})

test('too many secret files fail the check', async () => {
  const h = await withRules(['ada', ada.recipient])
  const sealed = await encrypt(DB, [ada.recipient])
  const files = Object.fromEntries(Array.from({ length: 2_001 }, (_, i) => [`apps/${i}.sops.yaml`, sealed]))
  expect((await reviewed(h, files)).check?.annotations).toMatchObject([{ code: 'secrets.too-many' }])
})

test('leak remediation and new recipients survive truncation of the comment', async () => {
  const h = await withRules(['ada', ada.recipient])
  const files = Object.fromEntries(
    Array.from({ length: 60 }, (_, i) => [`apps/${'deep-'.repeat(40)}${i}/db.sops.yaml`, SECRET]),
  )
  const { comment } = await reviewed(
    { ...h, forge: Object.assign(h.forge, { commentLimit: 12_000 }) },
    { ...files, '.sops.yaml': config(['ada', ada.recipient], ['bob', bob.recipient]) },
  )
  expect(comment.length).toBeLessThanOrEqual(12_000)
  for (const reply of [
    'Treat these values as leaked',
    'slipway secrets check --install-hook',
    'bob',
    'sops.not-sealed',
    'Truncated to fit',
  ])
    expect(comment).toContain(reply)
})

test('the plan comment warns of leftover encrypted files and unchanged storage classes', async () => {
  const h = await harness()
  const spec = (components: string) =>
    homeSpec().replace('{ engine: flux }', `{ engine: flux, secrets: { sops: true } }\n  components: ${components}`)
  const file = 'clusters/home/apps/valkey-valkey.sops.yaml'
  const nfs = 'nfs: { server: nas, path: /export }'
  h.forge.push('main', { [SPEC]: spec(`{ valkey: {}, ${nfs} }`), [file]: await encrypt(file, [cluster.recipient]) })
  const kept = await reviewed(h, { [SPEC]: spec(`{ valkey: {}, ${nfs}, scratch: {} }`) })
  expect(kept.comment).not.toMatch(/no component uses|delete storageclass/)
  const { comment } = await reviewed(h, { [SPEC]: spec(`{ ${nfs.replace('nas', 'another')} }`) })
  expect(comment).toContain('`kubectl delete storageclass nfs-client`')
  expect(comment).toContain(`\`${file}\`: no component uses this encrypted Secret any more`)
})
