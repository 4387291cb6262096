import { expect } from 'vitest'
import { requestReconcile } from '../../runner/cluster/gitops/request-reconcile.ts'
import { engineStatus } from '../../runner/cluster/gitops/engine-status.ts'
import { requestIdentityRotation, identityRotationOf } from '../../src/app/rotation/age-key.ts'
import type { IdentityRotation } from '../../src/core/rotation/age-key.ts'
import { ageRecipient, newAgeKey } from '../../src/secrets/age.ts'
import {
  decryptFile,
  editFile,
  encryptFile,
  inspectFile,
  KUBERNETES_SELECTION,
  parseCreationRules,
  parseIdentities,
  ruleFor,
} from '../../src/secrets/sops/index.ts'
import { type CommitStream, commitStream, until } from './commit-stream.ts'
import { engineApp } from './engine-app.ts'
import { CLUSTER, REPO, type EngineEnvironment } from './engine-environment.ts'

const APPS = `clusters/${CLUSTER}/apps`
/** Changed by periodic commits throughout the test. */
const BUSY = `${APPS}/busy.enc.yaml`
/** Changed only by the rotation. */
const QUIET = `${APPS}/quiet.enc.yaml`
/** Encrypted by a user with an outdated clone. */
const LATE = `${APPS}/late.enc.yaml`
/** The number of commits before and after the rotation. */
const AROUND = 3
const secretPath = (name: string): string => `/api/v1/namespaces/default/secrets/${name}`
const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString('utf8')
const listOf = (...names: readonly string[]): string =>
  `apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization\nresources: [${names.join(', ')}]\n`
const secretOf = (name: string, values: readonly string[]): string =>
  `apiVersion: v1\nkind: Secret\nmetadata:\n    name: ${name}\n    namespace: default\nstringData:\n${values.map((key) => `    ${key}: value of ${key}\n`).join('')}`

/** Serializes pushes, because the forge rejects a push that is not based on the latest commit. */
function turns(): <T>(what: () => Promise<T>) => Promise<T> {
  let last: Promise<unknown> = Promise.resolve()
  return (what) => {
    const mine = last.then(what)
    last = mine.catch(() => undefined)
    return mine
  }
}

/** A gate that lets callers pass, or holds them until it opens. */
function crossing() {
  let stopped = Promise.withResolvers<void>()
  stopped.resolve()
  return {
    pass: () => stopped.promise,
    stop(): void {
      stopped = Promise.withResolvers()
    },
    open: () => stopped.resolve(),
  }
}

/** A user with a clone of the repository and their own age key. */
async function personAt(site: EngineEnvironment) {
  const { identity, recipient } = await newAgeKey()
  const identities = parseIdentities(identity, { file: 'keys.txt' })
  const read = async (path: string): Promise<string> => (await site.forge.readFile(REPO, 'main', path)) ?? ''
  /** Encrypts like `slipway secrets encrypt`, to the recipients in `.sops.yaml`. */
  async function sealed(file: string, clear: string, config: string): Promise<string> {
    const rule = ruleFor(parseCreationRules(config, '.sops.yaml'), '.sops.yaml', file)
    if (rule === undefined) throw new Error(`no rule for ${file}`)
    const options = { file, format: 'yaml', selection: KUBERNETES_SELECTION, now: new Date() } as const
    return text(await encryptFile(clear, { ...options, keyGroups: rule.keyGroups }))
  }
  /** Edits like `slipway secrets edit`, which keeps the file's recipients. */
  async function edited(file: string, clear: string): Promise<string> {
    const options = { file, format: 'yaml', identities, now: new Date() } as const
    return text((await editFile(await read(file), clear, options)).content)
  }
  const opens = async (file: string): Promise<string> =>
    text(await decryptFile(await read(file), { file, format: 'yaml', identities }))
  return { recipient, read, sealed, edited, opens }
}

/** Commits that each add a value to an encrypted file. */
function traffic(site: EngineEnvironment, change: (values: readonly string[]) => Promise<void>): CommitStream {
  const values: string[] = []
  return commitStream(
    async (value) => {
      values.push(value)
      // Read the current version, because other pushes are queued.
      await change([...values])
    },
    async () => {
      const { data = {} } = ((await site.get(secretPath('busy'))) ?? {}) as { readonly data?: Record<string, string> }
      return Object.entries(data).flatMap(([key, value]) =>
        values.includes(key) && Buffer.from(value, 'base64').toString() === `value of ${key}` ? [key] : [],
      )
    },
    async () => {
      const kube = await site.lan.kube()
      const status = await engineStatus(site.lan, kube)
      const shut = (await kube.list('kustomize.toolkit.fluxcd.io/v1', 'Kustomization')).flatMap(
        (object) => site.lan.engine.decryptors[0]?.read(object, site.lan.spec)?.message ?? [],
      )
      return status.state === 'failed' ? [...shut, status.message ?? ''] : shut
    },
  )
}

/** The age keys that the cluster has now. */
async function inCluster(site: EngineEnvironment): Promise<readonly string[]> {
  const secret = await site.get('/api/v1/namespaces/flux-system/secrets/sops-age')
  const { 'age.agekey': keys = '' } = (secret?.['data'] ?? {}) as Readonly<Record<string, string>>
  return Buffer.from(keys, 'base64').toString().trim().split('\n')
}

/**
 * Rotates the age key of a Flux cluster while an encrypted file keeps changing. Every version must be decrypted.
 * @returns Lines for the test log.
 */
export async function rotateAgeKeyUnderLoad(site: EngineEnvironment): Promise<readonly string[]> {
  await using both = await engineApp(site)
  const { app } = both
  const { repo } = site
  const person = await personAt(site)
  const before = await site.lan.keys.ageKey()
  const config = `creation_rules:\n  - path_regex: \\.enc\\.yaml$\n    age: ${before.recipient},${person.recipient} # the cluster, and a person\n`

  const inTurn = turns()
  const commits = crossing()
  const push = async (files: Readonly<Record<string, string | null>>): Promise<void> => {
    await site.push(files)
    // As the forge's webhook would.
    await requestReconcile(site.lan, await site.lan.kube(), new Date().toISOString())
  }
  await push({
    '.sops.yaml': config,
    [`${APPS}/kustomization.yaml`]: listOf('busy.enc.yaml', 'quiet.enc.yaml'),
    [BUSY]: await person.sealed(BUSY, secretOf('busy', ['first']), config),
    [QUIET]: await person.sealed(QUIET, secretOf('quiet', ['first']), config),
  })
  const arriving = traffic(site, async (values) => {
    await commits.pass()
    await inTurn(async () => push({ [BUSY]: await person.edited(BUSY, secretOf('busy', values)) }))
  })
  await arriving.more(AROUND)

  const timings: string[] = []
  const start = performance.now()
  const state = async (): Promise<IdentityRotation | undefined> =>
    (await identityRotationOf(app, repo, CLUSTER))?.rotation
  const ask = (): Promise<unknown> =>
    requestIdentityRotation(app, repo, CLUSTER, { kind: 'person', login: 'ada' }).catch(() => undefined)
  await until(
    'the rotation to start',
    async () => {
      await ask()
      return state()
    },
    () => both.logs.slice(-30).join('\n'),
  )
  const pulls = { merged: 0, conflicting: 0 }
  let behind = true
  const done = await until(
    'the rotation to end',
    async () => {
      const now = await state()
      const line = `${now?.state}${now?.trouble === undefined ? '' : ` (${now.trouble.problem.what})`}`
      if (timings.at(-1)?.startsWith(`${line} `) !== true)
        timings.push(`${line} ${((performance.now() - start) / 1000).toFixed(1)} s`)
      if (now?.state !== 'offered') return now?.state === 'done' ? now : undefined
      // The first pull request stays in review until after the next commit.
      if (pulls.conflicting === 0) await arriving.commit()
      await inTurn(async () => {
        const pull = await site.forge.pull(REPO, now.pull)
        if (pull.state !== 'open') return
        try {
          await site.forge.merge(REPO, now.pull, 'ada')
          pulls.merged += 1
          commits.open()
        } catch {
          // The file has changed since, so a user requests a new pull request and pauses the commits. On a busy
          // machine, re-encrypting takes longer than the commit interval.
          commits.stop()
          await site.forge.close(REPO, now.pull, 'ada')
          pulls.conflicting += 1
          await ask()
          return
        }
        if (!behind) return
        behind = false
        // In an outdated clone, `.sops.yaml` still lists the old recipient.
        await push({
          [LATE]: await person.sealed(LATE, secretOf('late', ['first']), config),
          [`${APPS}/kustomization.yaml`]: listOf('busy.enc.yaml', 'quiet.enc.yaml', 'late.enc.yaml'),
        })
      })
      return undefined
    },
    () => [...timings, ...both.logs.slice(-30)].join('\n'),
  )
  await arriving.more(AROUND)
  await arriving.end()

  // Files that were re-encrypted from an outdated commit get no pull request.
  const sealings = both.logs.filter((line) => line.includes(`rotation for ${CLUSTER}: sealed`)).length
  expect([...arriving.seen.keys()].sort()).toEqual([...arriving.pushed.keys()].sort())
  expect([...arriving.failures]).toEqual([])
  expect(pulls.conflicting).toBeGreaterThan(0)
  // A second pull request re-encrypted the late file.
  expect(pulls.merged).toBeGreaterThan(1)
  for (const name of ['quiet', 'late']) expect(await site.get(secretPath(name))).toBeDefined()

  const now = await site.lan.keys.ageKey()
  expect(now.recipient).toBe(done.fresh)
  expect(now.recipient).not.toBe(before.recipient)
  expect(await inCluster(site)).toEqual([now.identity])
  expect(await ageRecipient(now.identity)).toBe(done.fresh)
  for (const file of [BUSY, QUIET, LATE]) {
    const groups = inspectFile(await person.read(file), { file, format: 'yaml' }).keyGroups
    expect(groups.flatMap(({ age }) => age.map((key) => key.recipient)).toSorted()).toEqual(
      [now.recipient, person.recipient].toSorted(),
    )
    expect(await person.opens(file)).toContain('value of')
  }
  expect(await person.read('.sops.yaml')).toBe(config.replace(before.recipient, now.recipient))

  // A file that is encrypted only to the old key can no longer be decrypted.
  const kustomization = `${APPS}/kustomization.yaml`
  await push({
    [`${APPS}/shut.enc.yaml`]: await person.sealed(
      `${APPS}/shut.enc.yaml`,
      secretOf('shut', ['first']),
      `creation_rules:\n  - age: ${before.recipient}\n`,
    ),
    [kustomization]: listOf('busy.enc.yaml', 'quiet.enc.yaml', 'late.enc.yaml', 'shut.enc.yaml'),
  })
  const kube = await site.lan.kube()
  const refusal = await until(
    'the refusal',
    async () => {
      for (const object of await kube.list('kustomize.toolkit.fluxcd.io/v1', 'Kustomization')) {
        const message = site.lan.engine.decryptors[0]?.read(object, site.lan.spec)?.message
        if (message !== undefined && /decrypt|identity did not match/.test(message)) return message
      }
      return undefined
    },
    () => both.logs.slice(-30).join('\n'),
  )
  expect(await site.get(secretPath('shut'))).toBeUndefined()

  const secrets = [before.identity, now.identity, 'value of c1']
  expect(secrets.filter((secret) => both.logs.some((line) => line.includes(secret)))).toEqual([])
  return [
    `${timings.join(', ')}; re-encrypted ${sealings} times, ${pulls.merged} pull requests merged, ${pulls.conflicting} closed for a conflict`,
    `encrypted file: ${arriving.summary()}`,
    `of a file encrypted to the old identity alone: ${refusal}`,
  ]
}
