import { expect, test } from 'vitest'
import { argocd } from '../../../argocd/index.ts'
import { fleet } from '../../../fleet/index.ts'
import { flux } from '../../../flux/index.ts'
import type { Component } from '../../../src/core/model/component.ts'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import { componentSettings, componentsOf } from '../../../templates/components/index.ts'
import { everyComponent, sampleSpec } from '../renderers/sample.ts'

const createdNamespaces = (list: readonly Component[]): readonly string[] =>
  list.flatMap(({ source }) =>
    source.from === 'objects'
      ? source.objects.filter(({ kind }) => kind === 'Namespace').map(({ metadata }) => metadata.name)
      : [],
  )
const ofEngine = (spec: BuiltSpec) => componentsOf(spec).filter(({ owner }) => owner === 'engine')

test('each namespace is created once, before the encrypted Secrets in the apps directory', () => {
  const wanted = ofEngine({ ...sampleSpec('flux'), components: everyComponent })
  const secrets = wanted.flatMap(({ namespace, credentials = [] }) => (credentials.length > 0 ? [namespace] : []))
  expect(secrets).toContain('monitoring')
  expect(createdNamespaces(wanted)).toEqual(expect.arrayContaining([...secrets, 'students']))
  expect(new Set(createdNamespaces(wanted)).size).toBe(createdNamespaces(wanted).length)
  expect(wanted.find(({ name }) => name === 'apps')?.waitsFor).toContain('namespaces')
})

test('two components may share a namespace, and built-in namespaces are not created', () => {
  const shared = componentSettings.parse({
    postgresql: { namespace: 'databases' },
    valkey: { namespace: 'databases' },
    quotas: { default: { pods: 10 } },
  })
  expect(createdNamespaces(ofEngine({ ...sampleSpec('argocd'), components: shared }))).toEqual(['databases'])
})

test('a namespace that is defined elsewhere is not overwritten', () => {
  const rendered = [flux, argocd, fleet].map((engine) => {
    const spec = {
      ...sampleSpec(engine.name),
      components: componentSettings.parse({ quotas: { students: { pods: 10 } } }),
    }
    return [...engine.render(spec, componentsOf(spec))].map(([path, text]) => `${path}\n${text}`).join('\n')
  })
  expect(rendered[0]).toContain('kustomize.toolkit.fluxcd.io/ssa: IfNotPresent')
  expect(rendered[1]).toMatch(/ignoreDifferences:\n +- kind: Namespace[^]*ApplyOutOfSyncOnly=true/)
  expect(rendered[2]).toMatch(/comparePatches:\n +- apiVersion: v1\n +kind: Namespace\n +operations:\n +- op: ignore/)
})
