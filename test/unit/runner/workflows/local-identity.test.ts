import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import type { GitMirror } from '../../../../runner/clients/git-mirror.ts'
import { fileKeystore } from '../../../../runner/state/keystore.ts'
import { fileLanKeys } from '../../../../runner/state/file-keys.ts'
import type { Lan } from '../../../../runner/lan/lan.ts'
import { systemClock } from '../../../../runner/clients/system-clock.ts'
import { rotateIdentityLocally } from '../../../../runner/workflows/rotate/local-identity.ts'
import { decryptFile, encryptFile, parseIdentities } from '../../../../src/secrets/sops/index.ts'
import { sampleSpec } from '../../renderers/sample.ts'
import { ENGINE_ROOT, engineAt } from '../../../support/engine-status.ts'

const FILE = 'clusters/home/apps/db.sops.yaml'
const { signal } = new AbortController()

let folder: string
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'slipway-identity-'))
})
afterEach(() => rmSync(folder, { recursive: true, force: true }))

/** A checkout, the default branch that it came from, and a cluster that applies whatever is there. */
async function site() {
  const keys = fileLanKeys(fileKeystore(join(folder, 'state')), 'local', 'home', systemClock)
  const { recipient } = await keys.ageKey()
  const sealed = await encryptFile('stringData:\n  password: hunter2\n', {
    file: FILE,
    format: 'yaml',
    keyGroups: [[recipient]],
    now: new Date(),
  })
  const branch = new Map([
    [FILE, new TextDecoder().decode(sealed)],
    ['.sops.yaml', `creation_rules:\n  - age: ${recipient}\n`],
  ])
  const root = join(folder, 'checkout')
  for (const [path, text] of branch) {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), text)
  }
  const mirror: GitMirror = {
    fetch: async () => 'a'.repeat(40),
    has: async () => true,
    isAncestor: async () => true,
    readFile: async (_, path) => branch.get(path),
    lastTip: () => undefined,
    filesWith: async (_, text) => [...branch].flatMap(([path, content]) => (content.includes(text) ? [path] : [])),
  }
  /** Identities that the cluster was given, the newest last. */
  const delivered: string[] = []
  const kube = {
    get: async ({ kind }: { readonly kind: string }) =>
      kind === ENGINE_ROOT.kind
        ? ENGINE_ROOT
        : { data: { ageIdentity: Buffer.from(delivered.at(-1) ?? '').toString('base64') } },
    apply: async ([secret]: readonly { readonly stringData: { readonly ageIdentity: string } }[]) =>
      void delivered.push(secret?.stringData.ageIdentity ?? ''),
    list: async () => [],
  }
  const lan = {
    spec: sampleSpec('flux'),
    keys,
    clock: systemClock,
    engine: {
      credentials: (_: unknown, { ageIdentity }: { readonly ageIdentity: string }) => [
        { metadata: {}, stringData: { ageIdentity } },
      ],
      ...engineAt('a'.repeat(40)),
      decryptors: [],
    },
    kube: async () => kube,
  } as unknown as Lan
  return {
    keys,
    recipient,
    branch,
    root,
    delivered,
    rotate: () => rotateIdentityLocally({ lan, mirror, root, writeFile: writeFileSync, signal }),
  }
}

test('re-encrypts the checkout to a new identity and drops the old one after the merge', async () => {
  const { keys, recipient, branch, root, delivered, rotate } = await site()
  const before = (await keys.ageKey()).identity
  const first = await rotate()
  expect(first).toMatchObject({ state: 'sealed', files: [FILE, '.sops.yaml'] })
  const read = (path: string) => readFileSync(join(root, path), 'utf8')
  const sealed = read(FILE)
  expect([sealed, read('.sops.yaml')].join('')).not.toContain(recipient)
  // The cluster has both identities until the merge, and a repeated call changes nothing.
  expect(delivered.at(-1)?.split('\n')).toHaveLength(2)
  expect(await rotate()).toEqual(first)
  expect(read(FILE)).toBe(sealed)

  for (const path of branch.keys()) branch.set(path, read(path))
  expect(await rotate()).toEqual({ state: 'done', fresh: first.fresh })
  expect(delivered.at(-1)).toBe((await keys.ageKey()).identity)
  expect(delivered.at(-1)).not.toBe(before)
  const identities = parseIdentities(delivered.at(-1)!, { file: 'cluster' })
  const clear = await decryptFile(branch.get(FILE)!, { file: FILE, format: 'yaml', identities })
  expect(new TextDecoder().decode(clear)).toContain('hunter2')
})

test('a file with other changes is left alone', async () => {
  const { root, rotate } = await site()
  const changed = `${readFileSync(join(root, FILE), 'utf8')}# mine\n`
  writeFileSync(join(root, FILE), changed)
  await expect(rotate()).rejects.toMatchObject({ code: 'rotation.changed-here', where: FILE })
  expect(readFileSync(join(root, FILE), 'utf8')).toBe(changed)
})
