import { expect, test } from 'vitest'
import { type ClusterLan, hasMachines } from '../../../../runner/lan/lan.ts'
import { recordDetachment } from '../../../../runner/state/detachment.ts'
import { fileKeystore } from '../../../../runner/state/keystore.ts'
import { actions } from '../../../../runner/workflows/actions.ts'
import { detachedLan } from '../../../../runner/workflows/detached-lan.ts'
import { lanAccess } from '../../../../runner/workflows/lan-access.ts'
import { startedCluster } from '../../sim/kube-fixture.ts'
import { importedSite } from '../imported/site.ts'
import { vmSite } from '../vm-site.ts'
import { Problem } from '../../../../src/core/base/problem.ts'

const since = '2026-01-01T00:00:00.000Z'
const detachment = { since, files: {}, released: { kubernetes: true, machines: [] } }
const context = { progress: () => undefined, signal: new AbortController().signal, deadline: Infinity }

const FOR_ANY_CLUSTER = new Set([
  'await-cluster',
  'record-import',
  'forget-import',
  'set-volume-retention',
  'apply-component',
  'remove-component',
  'register-deploy-key',
  'install-engine',
  'point-engine',
  'remove-deploy-key',
])

async function withImported(work: (site: ReturnType<typeof importedSite>) => Promise<void>): Promise<void> {
  await using started = await startedCluster()
  const { cluster } = started
  using site = importedSite(cluster.kubeconfig('admin', `https://127.0.0.1:${cluster.loopbackPort}`))
  await work(site)
}

/** Every function of the LAN's clients, by path. The other members hold the runner's own state, or only code. */
function clientsOf(lan: ClusterLan): readonly (readonly [string, () => unknown])[] {
  const local = [
    'spec',
    'keys',
    'backups',
    'engine',
    'clock',
    'distribution',
    'providers',
    'leavingControlPlanes',
    'remote.close',
  ]
  const functions = (value: unknown, path: readonly string[]): ReturnType<typeof clientsOf> => {
    if (local.includes(path.join('.'))) return []
    if (typeof value === 'function') return [[path.join('.'), () => value()]]
    if (typeof value !== 'object' || value === null) return []
    return Object.entries(value).flatMap(([key, member]) => functions(member, [...path, key]))
  }
  return functions(lan, [])
}

/** Calls every client, and returns the code of the problem that each one throws. */
async function refusalsOf(lan: ClusterLan): Promise<Record<string, unknown>> {
  const codes = clientsOf(lan).map(async ([name, call]) => [name, await codeOf(call)] as const)
  return Object.fromEntries(await Promise.all(codes))
}

async function codeOf(call: () => unknown): Promise<unknown> {
  try {
    await call()
    return 'allowed'
  } catch (error) {
    return error instanceof Problem ? error.code : error
  }
}

const allDetached = (open: ClusterLan) =>
  Object.fromEntries(clientsOf(open).map(([name]) => [name, 'cluster.detached']))

test('every operation that needs machines rejects an imported cluster', () =>
  withImported((site) =>
    site.withLan(async (lan) => {
      const problem = { code: 'spec.needs-machines', retry: 'never' }
      expect(hasMachines(lan)).toBe(false)
      expect(lan).not.toHaveProperty('remote')
      for (const [kind, action] of Object.entries(actions).filter(([name]) => !FOR_ANY_CLUSTER.has(name))) {
        const check = await codeOf(() => action.check({ kind } as never, lan, context))
        const apply = await codeOf(() => action.apply({ kind } as never, lan, context))
        expect({ kind, check, apply }).toEqual({ kind, check: problem.code, apply: problem.code })
      }
      const access = lanAccess(site.config(), fileKeystore(site.config().state))
      await expect(access.probe('cp-1', lan)).rejects.toMatchObject(problem)
      await expect(access.backUp(lan, () => undefined, context.signal)).rejects.toMatchObject(problem)
    }),
  ))

test('every client of a detached, imported cluster refuses', () =>
  withImported((site) =>
    site.withLan(async (open) => {
      const refusals = await refusalsOf(detachedLan(open, since))
      expect(refusals).toEqual(allDetached(open))
      expect(Object.keys(refusals)).toContain('importedConnection')
    }),
  ))

test('every client of a detached, built cluster refuses', async () => {
  await using site = await vmSite()
  recordDetachment(site.keys, 'local', 'home', detachment)
  const lan = await site.lanOf(site.spec)
  const refusals = await refusalsOf(lan)
  expect(lan.detached).toEqual({ since })
  expect(refusals).toEqual(allDetached(site.lan))
  expect(Object.keys(refusals)).toContain('remote.run')
})

test('a detached cluster does not get a client that is added to the LAN later', async () => {
  await using site = await vmSite()
  const added = { added: () => 'reached' }
  const open = { ...site.lan, ...added, remote: { ...site.lan.remote, ...added } }
  const detached = detachedLan(open, since)
  expect(detached).not.toHaveProperty('added')
  expect(detached).not.toHaveProperty('remote.added')
  expect(detached.keys).toBe(site.lan.keys)
})
