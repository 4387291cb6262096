import { expect, test } from 'vitest'
import { parseDocument } from 'yaml'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { example, parse } from '../core/spec/home.ts'

/** Example D, which has an optional laptop, with settings below `spec` replaced. */
function built(changes: Readonly<Record<string, unknown>>) {
  const { path, text } = example('d-k3s-tailnet')
  const document = parseDocument(text)
  for (const [key, value] of Object.entries(changes)) document.setIn(['spec', ...key.split('.')], value)
  const { spec, problems } = parse(String(document), path)
  expect(problems).toEqual([])
  const { components, advisories = [] } = blueprint(spec!)
  return {
    monitoring: components.find(({ name }) => name === 'monitoring'),
    everything: JSON.stringify(components),
    warnings: advisories.map(({ what }) => what).join('\n'),
  }
}

test('`storage` leaves a running Grafana as it is, and warns that it has no volume', () => {
  const { monitoring, warnings } = built({ 'components.monitoring': { storage: { size: '5Gi' } } })
  expect(monitoring).not.toHaveProperty('source.values.grafana.persistence')
  expect(monitoring?.stateful).toBe(false)
  expect(warnings).toContain('does not cover Grafana')
})

test('`grafanaStorage` gives Grafana a volume that the engine does not prune', () => {
  const grafanaStorage = { size: '2Gi', class: 'local-path' }
  const { monitoring, warnings } = built({ 'components.monitoring': { storage: { size: '5Gi' }, grafanaStorage } })
  expect(monitoring).toMatchObject({
    stateful: true,
    source: { values: { grafana: { persistence: { enabled: true, size: '2Gi', storageClassName: 'local-path' } } } },
  })
  expect(warnings).not.toContain('Grafana')
})

test("does not warn a user who sets Grafana's persistence in `values`", () => {
  const values = { grafana: { persistence: { enabled: false } } }
  expect(built({ 'components.monitoring': { storage: { size: '5Gi' }, values } }).warnings).not.toContain('Grafana')
})

test('without Grafana, monitoring needs no password, host name or warning for it', () => {
  const monitoring = { storage: { size: '5Gi' }, host: 'charts.example.org' }
  expect(built({ 'components.monitoring': monitoring }).everything).toContain(monitoring.host)

  const without = built({ 'components.monitoring': { ...monitoring, values: { grafana: { enabled: false } } } })

  expect(without.monitoring?.secrets).toEqual([])
  expect(without.everything).not.toContain(monitoring.host)
  expect(without.warnings).not.toContain('Grafana')
})

test('warns of local volumes on an optional machine, unless a taint keeps pods off it', () => {
  const warning = 'volumes may be created on'
  expect(built({ 'machines.1.taints': ['workstation=true:PreferNoSchedule'] }).warnings).toContain(`${warning} laptop`)
  expect(built({ 'machines.1.taints': ['workstation=true:NoSchedule'] }).warnings).not.toContain(warning)
})

test("warns if an optional machine has Traefik's address", () => {
  const warning = '`traefik.address` belongs to'
  expect(built({}).warnings).not.toContain(warning)
  expect(built({ 'components.traefik.address': '100.101.1.2' }).warnings).toContain(warning)
})
