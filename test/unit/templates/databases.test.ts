import { expect, test } from 'vitest'
import { type Document, parseDocument } from 'yaml'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { credentialsOf } from '../../../src/blueprint/credentials.ts'
import { noFacts } from '../../../src/core/model/facts.ts'
import { planCluster } from '../../../src/core/planner/plan-cluster.ts'
import { example, parse } from '../core/spec/home.ts'

type Changes = Readonly<Record<string, unknown>>

/** Example D with settings below `components` replaced, or removed by `undefined`. */
function parsed(changes: Changes) {
  const { path, text } = example('d-k3s-tailnet')
  const document: Document = parseDocument(text)
  for (const [key, value] of Object.entries(changes)) {
    const at = ['spec', 'components', ...key.split('.')]
    if (value === undefined) document.deleteIn(at)
    else document.setIn(at, value)
  }
  return parse(String(document), path)
}

function built(changes: Changes = {}) {
  const { spec, problems } = parsed(changes)
  expect(problems).toEqual([])
  const result = blueprint(spec!)
  const source = (name: string) => result.components.find((one) => one.name === name)?.source
  const notes = (result.advisories ?? []).map(({ what, remedy }) => `${what}. ${remedy}`).join('\n')
  return { source, notes, ...planCluster(spec!, result, noFacts(spec!.name)) }
}

const route = (namespace: string, name: string, port: number) => ({
  metadata: { namespace },
  spec: { routes: [{ services: [{ name, port }] }] },
})
const entry = { name: 'pg', port: 15_432, service: 'postgresql-rw', namespace: 'postgresql', servicePort: 5432 }
const NO_HOSTS = { 'postgresql.host': undefined, 'valkey.host': undefined }

test("a database's host creates the entry point, the route and the DNS record", () => {
  const { source } = built()
  expect(source('traefik')).toMatchObject({
    values: { ports: { postgresql: { exposedPort: 5432 }, valkey: { exposedPort: 6379 }, web: { asDefault: true } } },
  })
  expect(source('traefik-tcp')).toMatchObject({
    objects: [route('postgresql', 'postgresql-rw', 5432), route('valkey', 'valkey', 6379)],
  })
  const endpoints = ['postgres', 'redis'].map((name) => ({
    dnsName: `${name}.home.example.org`,
    targets: ['100.101.1.1'],
  }))
  expect(source('external-dns-records')).toMatchObject({ objects: [{ spec: { endpoints } }] })
})

test('a listed route or record replaces the derived one', () => {
  const records = [{ name: 'redis.home.example.org', address: '192.0.2.1' }]
  const { source } = built({ 'traefik.tcp': [entry], 'external-dns.records': records })
  expect(source('traefik-tcp')).toMatchObject({
    objects: [{ metadata: { name: 'pg' } }, { metadata: { name: 'valkey' } }],
  })
  expect(source('external-dns-records')).toMatchObject({
    objects: [{ spec: { endpoints: [{ targets: ['192.0.2.1'] }, { targets: ['100.101.1.1'] }] } }],
  })
})

test.each([
  [{ 'traefik.address': undefined }, 'needs Traefik at a fixed address'],
  [{ 'valkey.host': 'redis.notexample.org' }, 'is in no zone'],
  [{ 'traefik.tcp': [{ name: 'other', port: 6379, service: 'db', namespace: 'shop' }] }, 'collides with "other"'],
  [
    { 'traefik.tcp': [{ name: 'postgres', port: 5432, service: 'postgresql', namespace: 'postgresql' }] },
    'Service postgresql, which the component postgresql does not create',
  ],
  [{ ...NO_HOSTS, traefik: { bind: true } }, '`bind` needs'],
  [{ 'valkey.version': '7.2.0' }, 'invalid value'],
])('rejects %j', (changes, what) => {
  expect(parsed(changes).problems[0]?.what).toContain(what)
})

test.each([
  [{ ...entry, service: 'postgresql' }, 'Set `service: postgresql-rw`.'],
  [{ ...entry, servicePort: 15_432 }, 'Set `servicePort: 5432`.'],
])('a new cluster cannot have the route %j', (wrong, remedy) => {
  expect(built({ 'traefik.tcp': [wrong] }).problems).toMatchObject([{ code: 'compat.components', remedy }])
})

test("accepts a route to the user's own Service", () => {
  expect(built({ 'traefik.tcp': [{ ...entry, namespace: 'shop' }] }).problems).toEqual([])
})

test('printed mode installs nothing and lists every record', () => {
  const { source, notes } = built({ 'external-dns.mode': 'printed' })
  expect([source('external-dns'), source('external-dns-records')]).toEqual([undefined, undefined])
  for (const name of ['postgres', 'redis', 'auth']) expect(notes).toContain(`${name}.home.example.org A 100.101.1.1`)
  expect(built().notes).not.toContain('DNS records')
})

test('ServiceLB serves the databases on one machine, to the tailnet only', () => {
  const { source, plan } = built()
  const pool = { 'svccontroller.k3s.cattle.io/lbpool': 'traefik' }
  const spec = { allocateLoadBalancerNodePorts: false, loadBalancerSourceRanges: ['100.64.0.0/10', '10.42.0.0/16'] }
  expect(source('traefik')).toMatchObject({ values: { service: { labels: pool, spec } } })
  const enabled = { 'svccontroller.k3s.cattle.io/enablelb': 'true' }
  const labels = plan!.steps.flatMap(({ step }) => (step.kind === 'label-node' ? [step.labels] : []))
  expect(labels).toMatchObject([{ ...enabled, ...pool }, enabled, enabled])
  expect(labels.filter((one) => 'svccontroller.k3s.cattle.io/lbpool' in one)).toHaveLength(1)
})

test('TCP routes of an earlier release stay unbound, with a note', () => {
  const { source, plan, notes } = built({ ...NO_HOSTS, 'traefik.tcp': [entry] })
  expect(JSON.stringify([source('traefik'), plan!.steps])).not.toContain('svccontroller')
  expect(notes).toContain('`bind: true`')
})

test('routes use the wildcard certificate if it covers them', () => {
  const { source } = built()
  expect(source('traefik')).toMatchObject({
    values: { tlsStore: { default: { defaultCertificate: { secretName: 'wildcard' } } } },
  })
  expect(JSON.stringify(source('authentik-route'))).not.toMatch(/cert-manager\.io|secretName/)
  expect(JSON.stringify(built({ 'authentik.host': 'auth.example.org' }).source('authentik-route'))).toContain(
    'authentik-tls',
  )
})

test("CloudNativePG watches the Secret with PostgreSQL's password", () => {
  const { spec } = parsed({ 'postgresql.secret': 'login' })
  expect(credentialsOf(spec!, 'postgresql')).toMatchObject([{ secret: 'login', labels: { 'cnpg.io/reload': 'true' } }])
})

test('Valkey runs the version of the spec', () => {
  expect(JSON.stringify(built({ 'valkey.version': '9.0.1' }).source('valkey'))).toContain('valkey/valkey:9.0.1-alpine')
})
