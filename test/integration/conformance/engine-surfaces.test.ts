import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import type { KubeApi } from '../../../runner/clients/kube-api.ts'
import { engineStatus, statusWithoutApps } from '../../../runner/cluster/gitops/engine-status.ts'
import { listingReader } from '../../../runner/cluster/rollout/reader.ts'
import type { Lan } from '../../../runner/lan/lan.ts'
import type { Diagnosis } from '../../../runner/workflows/diagnose/check.ts'
import { engineSync } from '../../../runner/workflows/diagnose/checks/engine-sync.ts'
import { componentHealth } from '../../../runner/workflows/observe/components.ts'
import { trackEngineFailure } from '../../../src/app/status/engine-failure.ts'
import { engineOf } from '../../../src/blueprint/engines.ts'
import { instantAt } from '../../../src/core/base/instant.ts'
import { engineProblem, publicEngineProblem } from '../../../src/core/gitops/engine-problem.ts'
import type { KubeObject } from '../../../src/core/model/component.ts'
import type { Facts } from '../../../src/core/model/facts.ts'
import type { EngineName } from '../../../src/core/spec/cluster-spec.ts'
import { sampleSpec } from '../../unit/renderers/sample.ts'
import { upstream } from '../upstream.ts'

const VECTORS = upstream('vectors/gitops')

/** A recording of real controllers, as the engine that Slipway installed and as the user's own. */
function recorded(file: string) {
  const { items } = JSON.parse(readFileSync(`${VECTORS}/${file}.json`, 'utf8')) as { items: KubeObject[] }
  const name = file.split('-')[0] as EngineName
  const kube = {
    serves: async () => false,
    list: async (_, kind) => items.filter((one) => one.kind === kind),
    get: async (ref) => items.find(({ kind, metadata }) => kind === ref.kind && metadata.name === ref.name),
  } satisfies Partial<KubeApi> as unknown as KubeApi
  const [spec, engine] = [sampleSpec(name), engineOf(name)]
  const unit = items.find(({ kind }) => kind === engine.units.root.kind)!
  const root = unit.metadata
  const observed = async () => ({
    unit,
    related: (await Promise.all(engine.units.related(unit).map((query) => listingReader(kube).find(query)))).flat(),
  })
  const watched = () => engine.watched(spec).map((ref) => ({ ...ref, name: root.name }))
  const existing = { engine: name, namespace: root.namespace, name: root.name, source: root.name }
  const own = { spec, engine: { ...engine, watched }, clock: { now: () => 0 } } as unknown as Lan
  const imported = { ...own, spec: { ...spec, gitops: { ...spec.gitops, existing } } } as Lan
  return { name, kube, own, imported, observed, row: `${engine.units.root.kind.toLowerCase()}/${root.name}` }
}

test.each([
  ['flux-ready', 'ready', undefined, ''],
  ['flux-helmrelease', 'progressing', 'Progressing', ''],
  ['flux-wrong-deploy-key', 'failed', 'GitOperationFailed', 'unable to authenticate'],
  ['flux-changed-host-key', 'failed', 'GitOperationFailed', 'key mismatch'],
  ['flux-wrong-age-key', 'failed', 'DecryptionFailed', 'sops'],
  ['flux-invalid-object', 'failed', 'Invalid', 'expected string'],
  ['argocd-synced', 'ready', undefined, ''],
  ['argocd-broken-kustomization', 'failed', 'BuildFailed', 'kustomize build'],
  ['argocd-invalid-object', 'failed', 'Invalid', 'cannot convert'],
  ['fleet-applied', 'ready', undefined, ''],
  ['fleet-gitrepo', 'ready', undefined, ''],
] as const)('every surface reads the recording %s as %s', async (file, state, reason, words) => {
  const { name, kube, own, imported, row, observed } = recorded(file)
  const hasFailed = state === 'failed'
  // The facts, which `status` and the dashboard print.
  const status = await engineStatus(own, kube)
  expect([status.state, status.reason]).toEqual([state, reason])
  expect(status.message ?? '').toContain(words)
  expect(status.commit).toMatch(/^[0-9a-f]{40}$/)
  expect(engineProblem(name, status, 'home') !== undefined).toBe(hasFailed)
  expect(await engineStatus(imported, kube)).toEqual(status)
  // A run's last wait, whose comment quotes only an error from fetching or building the bundle.
  expect(await statusWithoutApps(own, kube)).toEqual(status)
  const isQuoted = publicEngineProblem(name, status, 'home')?.what.includes(words) === true
  expect(isQuoted).toBe(reason === 'GitOperationFailed' || reason === 'BuildFailed')

  const gitops = { engine: name, status }
  const doctor = await engineSync({ lan: own, api: {}, gitops } as Diagnosis)
  expect(doctor).toMatchObject([{ state: { ready: 'fine', progressing: 'warning', failed: 'problem' }[state] }])
  expect((await componentHealth(imported, kube)).find((one) => one.name === row)).toMatchObject({
    state: { ready: 'healthy', progressing: 'degraded', failed: 'failed' }[state],
  })
  const notified = trackEngineFailure(undefined, { gitops } as Facts, instantAt(0))
  expect(notified !== undefined).toBe(hasFailed)
  const ofRollouts = own.engine.units.status(await observed())
  expect((ofRollouts.obstacle ?? ofRollouts.failure?.symptom)?.reason).toBe(hasFailed ? reason : undefined)
})
