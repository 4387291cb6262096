import { expect, test } from 'vitest'
import { releasesOf } from '../../../src/review/releases.ts'
import { fluxSync, kustomization, object, REPOSITORY_URL } from '../../support/manifests.ts'
import { resolve } from './compare.ts'

const WRITTEN = '{ a: no, b: "no", c: On, d: !!str off, e: 0755, f: 1_000, g: 089x, h: nope }'
const BY_HELM = { a: false, b: 'no', c: true, d: 'off', e: 493, f: 1000, g: '089x', h: 'nope' }
const BY_KUSTOMIZE = { ...BY_HELM, a: 'no', c: 'On' }

const release = (fields: string): string =>
  object('helm.toolkit.fluxcd.io/v2 HelmRelease', 'web', `{ chart: { spec: { chart: web } }, ${fields} }`)
const application = (helm: string): string =>
  object(
    'argoproj.io/v1alpha1 Application',
    'web',
    `{ sources: [{ repoURL: 'https://charts.example.org', chart: web, helm: ${helm} }, { repoURL: '${REPOSITORY_URL}', ref: own }] }`,
  )
const valuesOf = async (...args: Parameters<typeof resolve>): Promise<unknown> =>
  releasesOf(await resolve(...args))[0]?.values

test('values have the types that the program which reads them gives them', async () => {
  const inFile = { 'apps/web.yaml': application('{ valueFiles: [$own/values.yaml] }'), 'values.yaml': WRITTEN }
  expect(await valuesOf(inFile, 'argocd')).toEqual(BY_HELM)
  const inline = { 'apps/web.yaml': application(`{ valuesObject: ${WRITTEN} }`) }
  expect(await valuesOf(inline, 'argocd')).toEqual(BY_HELM)
  expect(await valuesOf({ ...inline, 'apps/kustomization.yaml': kustomization(['web.yaml']) }, 'argocd')).toEqual(
    BY_KUSTOMIZE,
  )
  expect(await valuesOf({ 'apps/web.yaml': release(`values: ${WRITTEN}`) })).toEqual(BY_KUSTOMIZE)
  const generated = {
    'apps/kustomization.yaml': kustomization(['web.yaml'], 'configMapGenerator: [{ name: web, files: [values.yaml] }]'),
    'apps/web.yaml': release('valuesFrom: [{ kind: ConfigMap, name: web }]'),
    'apps/values.yaml': WRITTEN,
  }
  expect(await valuesOf(generated)).toEqual(BY_HELM)
})

test.each<[string, string, unknown]>([
  ['${X}', 'false', false],
  ['${X}', 'off', false],
  ['${X}', '3', 3],
  ['${X}', '"3"', '3'],
  ['${X}', '[a, b]', ['a', 'b']],
  ['${X}', '', null],
  ['${X}Gi', '3', '3Gi'],
  ['a: ${X}', '3', 'a: 3'],
  ['[${X}]', '3', '[3]'],
  ['${UNSET:=false}', '', false],
])('Flux turns %s with X=%s into %j', async (written, value, expected) => {
  const files = {
    'apps/sync.yaml': fluxSync('web', './web', `postBuild: { substitute: { X: '${value}' } }`),
    'web/web.yaml': release(`values: { a: '${written}' }`),
  }
  expect(await valuesOf(files)).toEqual({ a: expected })
})
