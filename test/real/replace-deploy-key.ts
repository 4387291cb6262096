import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'vitest'
import { requestReconcile } from '../../runner/cluster/gitops/request-reconcile.ts'
import { engineStatus } from '../../runner/facts/engine-status.ts'
import { probeRepository } from '../../runner/agent/git-mirror.ts'
import { rotateDeployKey } from '../../runner/workflows/rotate/rotate-deploy-key.ts'
import type { Lan } from '../../runner/clients/lan.ts'
import { DEFAULT_KEY_TYPE, keyTypeOf, type KeyType } from '../../src/core/rotation/key-type.ts'
import {
  advanceRotation,
  deployKeyTitle,
  nextAction,
  type RecordedKey,
  type Rotation,
} from '../../src/core/rotation/deploy-key.ts'
import type { RunnerAction, RotationEvent } from '../../src/core/rotation/deploy-key.ts'
import { sshFingerprint } from '../../src/secrets/ssh-key.ts'
import { type Arrivals, arrivals } from './arrivals.ts'
import { CLUSTER, type EngineSite } from './engine-site.ts'

const APPS = `clusters/${CLUSTER}/apps`
const APP = '/api/v1/namespaces/default/configmaps/commits'
/** Commits before the rotation begins and after it has ended. */
const AROUND = 3
/**
 * Of a busy machine, and not of a key: a look that took too long, and two of the engine's own writers at once. The next one was
 * good, since every commit has to come.
 */
const PASSING = /deadline exceeded|the object has been modified/
/** Turns of the app and the runner; one that waits for a fetch is asked again. */
const TURNS = 60

/** Commits that each add a line to what the engine applies. */
function traffic(site: EngineSite, webhook: () => Promise<void>): Arrivals {
  const names: string[] = []
  return arrivals(
    async (name) => {
      names.push(name)
      const data = names.map((key) => `  ${key}: "1"\n`).join('')
      await site.push({
        [`${APPS}/kustomization.yaml`]:
          'apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization\nresources: [commits.yaml]\n',
        [`${APPS}/commits.yaml`]: `apiVersion: v1\nkind: ConfigMap\nmetadata: { name: commits, namespace: default }\ndata:\n${data}`,
      })
      await webhook()
    },
    async () => {
      const { data = {} } = ((await site.get(APP)) ?? {}) as { readonly data?: object }
      return Object.keys(data)
    },
    async () => {
      const status = await engineStatus(site.lan, await site.lan.kube())
      return status.state === 'failed' ? [status.message ?? ''] : []
    },
  )
}

/**
 * Takes a rotation through all of its states: the core says who is next, the forge's client and the runner act.
 * @param type - Of the new key.
 */
async function rotate(site: EngineSite, type: KeyType): Promise<readonly string[]> {
  const { spec } = site
  await using lan = await site.openLan({ ...spec, gitops: { ...spec.gitops, keyType: type } })
  const [old] = await site.deployKey.list()
  if (old === undefined) throw new Error('the forge has no deploy key')
  const told: string[] = []
  let rotation: Rotation = {
    id: 'r-1',
    cluster: CLUSTER,
    cause: { kind: 'person', login: 'ada' },
    askedAt: new Date().toISOString(),
    old: [old],
    oldGone: false,
    state: 'asked',
  }
  for (let turn = 0; turn < TURNS; turn++) {
    const move = nextAction(rotation)
    if (move.by === 'nobody') return told
    const start = performance.now()
    const event = move.by === 'app' ? await asApp(site, rotation, old) : await asRunner(lan, rotation, move.act)
    if (event === undefined) continue
    rotation = advanceRotation(rotation, event)
    told.push(`${rotation.state} ${((performance.now() - start) / 1000).toFixed(1)} s`)
  }
  throw new Error(`still ${rotation.state} after ${TURNS} turns: ${told.join(', ')}`)
}

async function asApp(site: EngineSite, rotation: Rotation, old: RecordedKey): Promise<RotationEvent> {
  if (rotation.state !== 'minted') {
    await site.deployKey.remove(old.id)
    return { kind: 'old-removed', at: new Date().toISOString() }
  }
  const title = deployKeyTitle(CLUSTER, rotation.fingerprint)
  return { kind: 'registered', key: await site.deployKey.register(title, rotation.publicKey) }
}

async function asRunner(lan: Lan, rotation: Rotation, act: RunnerAction): Promise<RotationEvent | undefined> {
  const signal = new AbortController().signal
  const fingerprint = 'fresh' in rotation ? { fingerprint: rotation.fresh.fingerprint } : {}
  const stamp = rotation.state === 'delivered' ? { stamp: rotation.stamp } : {}
  const result = await rotateDeployKey({ act, ...fingerprint, ...stamp, signal }, lan)
  const at = new Date().toISOString()
  const of = fingerprint.fingerprint ?? ''
  if (result.kind === 'minted') return { ...result, fingerprint: await sshFingerprint(result.publicKey) }
  if (result.kind === 'delivered') return { ...result, fingerprint: of, at }
  if (result.kind === 'fetched') return { kind: 'verified', fingerprint: of, at }
  if (result.kind === 'forgotten') return { ...result, fingerprint: of, at }
  return undefined
}

/**
 * Replaces the deploy key by one of the other type and that one by one of the first again, while commits arrive every few
 * seconds. None may be missed, nothing may fail meanwhile, and the keys of before read nothing any more.
 * @returns what it saw, for people.
 */
export async function replaceDeployKey(site: EngineSite): Promise<readonly string[]> {
  const told: string[] = []
  const keys = [await site.lan.keys.deployKey()]
  const first = site.spec.gitops.keyType ?? DEFAULT_KEY_TYPE
  const other = first === 'ed25519' ? 'rsa-4096' : 'ed25519'
  const arriving = traffic(site, async () => {
    // It looks by itself only every few minutes, and otherwise when the forge calls.
    if (site.spec.gitops.engine === 'argocd') await requestReconcile(site.lan, await site.lan.kube(), '')
  })
  await arriving.more(AROUND)
  for (const type of [other, first] as const) {
    told.push(`to ${type}: ${(await rotate(site, type)).join(', ')}`)
    await arriving.more(AROUND)
    keys.push(await site.lan.keys.deployKey())
  }
  await arriving.end()

  expect([...arriving.seen.keys()].sort()).toEqual([...arriving.pushed.keys()].sort())
  expect([...arriving.failures].filter((message) => !PASSING.test(message))).toEqual([])
  expect(keys.map(({ publicKey }) => keyTypeOf(publicKey))).toEqual([first, other, first])
  const now = keys.at(-1)!
  expect(now.publicKey).not.toBe(keys[0]!.publicKey)
  expect((await site.deployKey.list()).map(({ publicKey }) => publicKey)).toEqual([
    now.publicKey.split(' ').slice(0, 2).join(' '),
  ])
  for (const gone of keys.slice(0, -1))
    await expect(readsWith(site, gone.privateKey)).rejects.toMatchObject({ code: 'git.refused' })
  await readsWith(site, now.privateKey)
  return [...told, arriving.told()]
}

/** A fetch as anybody with this key would try it. */
async function readsWith(site: EngineSite, privateKey: string): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'slipway-key-'))
  try {
    const { repository } = site.spec.gitops
    writeFileSync(join(folder, 'key'), privateKey, { mode: 0o600 })
    writeFileSync(join(folder, 'known_hosts'), `${repository.knownHosts.join('\n')}\n`)
    await probeRepository(repository, join(folder, 'key'), join(folder, 'known_hosts'))
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}
