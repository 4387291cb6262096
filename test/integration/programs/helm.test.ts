import { mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { getCACertificates, setDefaultCACertificates } from 'node:tls'
import { describe, expect, onTestFinished, test } from 'vitest'
import { parseAllDocuments } from 'yaml'
import { helmTemplate } from '../../../runner/clients/charts/helm.ts'
import { createDialer } from '../../../runner/clients/dial.ts'
import { fetchedSources } from '../../../runner/clients/source-fetch.ts'
import { content } from '../../../sim/mirror/content.ts'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import type { Component } from '../../../src/core/model/component.ts'
import { chartArchive, chartServer, digestOf, redirectTo } from '../../support/chart-server.ts'
import { privateCa } from '../../support/private-ca.ts'
import { ciliumWithEverything, sampleSpec } from '../../unit/renderers/sample.ts'
import { program } from './program.ts'

const helm = program('helm')
const STAND_IN = join(import.meta.dirname, '../../../sim/helm/helm.js')

const charts = [...content()].filter(([path]) => path.endsWith('.tgz'))
/** The values that clusters pass to a chart. Each chart is also rendered without values. */
const componentsWithCharts = [sampleSpec('flux', ciliumWithEverything), sampleSpec('fleet', undefined, true)]
  .map(blueprint)
  .flatMap((print): readonly Component[] => [...print.components, ...print.engine.install])
const valuesOf = (chart: string): readonly Readonly<Record<string, unknown>>[] => [
  {},
  ...componentsWithCharts.flatMap(({ source }) =>
    source.from === 'chart' && source.chart === chart ? [source.values] : [],
  ),
]

const objectsOf = (text: string): readonly unknown[] =>
  parseAllDocuments(text)
    .map((document) => {
      expect(document.errors).toEqual([])
      return document.toJS() as { kind: string; metadata: { name: string; namespace?: string } } | null
    })
    .filter((object) => object !== null)
    // helm sorts objects by kind.
    .toSorted((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1))
const nameOf = (object: { kind: string; metadata: { name: string } }): string =>
  `${object.kind} ${object.metadata.name}`

describe('the helm binary', () => {
  test('there are charts to render', () => {
    expect(charts.length).toBeGreaterThan(4)
    expect(valuesOf('cilium').length).toBeGreaterThan(1)
  })

  test.each(charts)('renders %s as its stand-in does', async (path, bytes) => {
    const name = /\/([a-z0-9.-]+?)-v?\d+\.[\d.]+tgz$/.exec(path)?.[1] ?? ''
    for (const values of valuesOf(name)) {
      const input = {
        release: name,
        namespace: 'some-system',
        chart: Buffer.from(bytes),
        values,
        kubernetesVersion: '1.36.3',
      }
      const real = objectsOf(await helmTemplate(helm, input))
      expect(real.length).toBeGreaterThan(0)
      expect(objectsOf(await helmTemplate(STAND_IN, input))).toEqual(real)
    }
  })

  test("accepts the runner's flags, and its error messages reach the user", async () => {
    const input = {
      release: 'broken',
      namespace: 'some-system',
      chart: Buffer.from('this is no chart'),
      values: {},
      kubernetesVersion: '1.36.3',
    }
    await expect(helmTemplate(helm, input)).rejects.toMatchObject({ code: 'source.helm' })
  })
})

test('a run pins a chart from an OCI registry, whose blobs may be on another host of the LAN', async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'slipway-charts-'))
  const { caFile, certFile, keyFile } = privateCa(directory.path)
  const trusted = getCACertificates()
  setDefaultCACertificates([readFileSync(caFile, 'utf8')])
  onTestFinished(() => setDefaultCACertificates(trusted))
  const tls = { cert: readFileSync(certFile), key: readFileSync(keyFile) }
  const [registry, blobs] = [await chartServer(tls), await chartServer(tls)]
  for (const server of [registry, blobs]) onTestFinished(() => server.close())
  const publish = async (name: string): Promise<string> => {
    const archive = await chartArchive({ 'Chart.yaml': `apiVersion: v2\nname: ${name}\nversion: 1.0.0\n` })
    const digest = `sha256:${digestOf(archive)}`
    registry.routes.set('/v2/charts/web/manifests/1.0.0', JSON.stringify({ layers: [{ digest }] }))
    registry.routes.set(`/v2/charts/web/blobs/${digest}`, redirectTo(`${blobs.url}/chart?signature=hunter22`))
    blobs.routes.set('/chart', archive)
    return digestOf(archive)
  }
  const pins: Record<string, string> = {}
  const keys = { artifacts: () => pins, recordArtifact: (url: string, sha256: string) => void (pins[url] = sha256) }
  const source = {
    from: 'chart',
    repository: 'https://charts.invalid',
    chart: 'web',
    version: '1.0.0',
    values: {},
  } as const
  const mirrors = { charts: { [source.repository]: `oci://${registry.host}/charts` }, manifests: {}, binaries: {} }
  const fetched = () =>
    fetchedSources(createDialer(), keys, helm).objects(
      { ...componentsWithCharts[0]!, source },
      { mirrors, kubernetesVersion: '1.36.3' },
    )
  const checksum = await publish('web')
  expect(await fetched()).toEqual([])
  expect(pins).toEqual({ 'https://charts.invalid/web-1.0.0.tgz': checksum })
  await publish('other')
  await expect(fetched()).rejects.toMatchObject({ code: 'source.changed' })
  blobs.routes.clear()
  await expect(fetched()).rejects.toMatchObject({ code: 'source.unreachable', where: `${blobs.url}/chart` })
  setDefaultCACertificates(trusted)
  await expect(fetched()).rejects.toMatchObject({ code: 'tls.untrusted' })
})
