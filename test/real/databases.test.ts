import { Resolver } from 'node:dns/promises'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { localPath } from '../../lab/artifacts/local-path.ts'
import { metallb } from '../../lab/components/metallb.ts'
import { postgresql } from '../../lab/components/postgresql.ts'
import { traefik } from '../../lab/components/traefik.ts'
import { valkey } from '../../lab/components/valkey.ts'
import type { SimPullRequest } from '../../sim/forge.ts'
import type { CredentialRotation } from '../../src/core/rotation/credential.ts'
import {
  type ComponentCluster,
  missingForComponents,
  openComponentCluster,
  verifyCluster,
} from './component-cluster.ts'
import {
  connectPostgresql,
  type DatabaseClient,
  postgresqlClient,
  startWriter,
  valkeyClient,
} from './database-clients.ts'
import { FILE, REPOSITORY } from './environment.ts'
import { createWithSops, mergeProposal, mergeWhenChecked, propose, withSops } from './proposals.ts'
import { skipWithout } from './prerequisites.ts'

const OPTIONS = {
  images: [metallb, traefik, postgresql, valkey],
  controllers: [
    { reference: `docker.io/rancher/local-path-provisioner:v${localPath.version}`, artifact: localPath, user: 'root' },
  ],
  charts: {
    metallb: 'https://metallb.github.io/metallb',
    traefik: 'https://traefik.github.io/charts',
    'cloudnative-pg': 'https://cloudnative-pg.github.io/charts',
  },
} as const
const missing = missingForComponents(OPTIONS)

type Name = 'postgresql' | 'valkey'
const HOSTS = { postgresql: 'postgres.example.org', valkey: 'redis.example.org' }
const REJECTED = { postgresql: 'password authentication failed', valkey: 'WRONGPASS' }
const DATABASES = `    postgresql: { storage: { size: 1Gi }, secret: postgresql, host: ${HOSTS.postgresql} }
    valkey: { storage: { size: 256Mi }, host: ${HOSTS.valkey} }
`
const POSTGRESQL_SECRET = 'clusters/home/secrets/postgresql-postgresql.sops.yaml'

/** If this route attached to PostgreSQL's entry point, Traefik would answer the client's SSL request itself. */
const TLS_INGRESS = `apiVersion: v1
kind: Service
metadata: { name: web, namespace: default }
spec: { selector: { app: web }, ports: [{ port: 80 }] }
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: web, namespace: default, annotations: { traefik.ingress.kubernetes.io/router.tls: 'true' } }
spec:
  rules:
    - host: web.example.org
      http: { paths: [{ path: /, pathType: Prefix, backend: { service: { name: web, port: { number: 80 } } } }] }
`

describe('PostgreSQL and Valkey', skipWithout(missing), () => {
  let cluster: ComponentCluster
  let added: SimPullRequest
  let clients: Record<Name, DatabaseClient>
  let ca: string

  beforeAll(async () => {
    cluster = await openComponentCluster(OPTIONS)
  })
  afterEach(async ({ task }) => {
    if (task.result?.state === 'fail') await cluster.explainFailure()
  })
  afterAll(() => cluster?.[Symbol.asyncDispose]())

  const specWith = (components: string): string => {
    const address = cluster.site.network.address(200)
    const more = `  components:
    local-path: { default: true }
    metallb: { addresses: [${address}-${cluster.site.network.address(205)}] }
    traefik: { address: ${address} }
${components}`
    return withSops(cluster.spec(0, more))
  }
  const secretValue = async (namespace: string, name: string, key: string): Promise<string> =>
    atob(await cluster.kubectl('get', 'secret', '-n', namespace, name, '-o', `go-template={{index .data "${key}"}}`))
  const passwordOf = (name: Name): Promise<string> => secretValue(name, name, 'password')
  const addressOf = async (name: Name): Promise<string> => {
    const resolver = new Resolver()
    resolver.setServers([cluster.site.network.gateway])
    return (await resolver.resolve4(HOSTS[name]))[0]!
  }

  /** Changes a password while a client writes. Returns the writes that were lost, and the answer to the old password. */
  const changePassword = async (name: Name, change: () => Promise<void>) => {
    const old = await passwordOf(name)
    await using writer = startWriter(clients[name], () => passwordOf(name))
    await cluster.until('the first write', () => expect(writer.password).toBe(old), 30)
    await change()
    await cluster.until('a write with the new password', () => expect(writer.password).not.toBe(old), 90)
    const acknowledged = [...writer.acknowledged]
    const stored = await clients[name].read(await passwordOf(name))
    console.log(`${name}: ${acknowledged.length} writes, longest gap ${writer.longestGapSeconds.toFixed(1)} s`)
    return {
      lost: acknowledged.filter((value) => !stored.includes(value)),
      oldPassword: await clients[name].read(old).then(() => 'accepted', String),
    }
  }
  const changed = (name: Name) => ({ lost: [], oldPassword: expect.stringContaining(REJECTED[name]) })
  const rotate = async (name: Name): Promise<void> => {
    await cluster.site.forge.comment(REPOSITORY, added.number, 'ada', `/slipway rotate credentials ${name} home`)
    await mergeProposal(cluster, `Rotate the credential of ${name}`)
    await cluster.until(`the rotation of ${name}`, async () => {
      const { clusters } = JSON.parse(await cluster.site.slipway('keys', 'status', 'home', '--json')) as {
        clusters: { credentialRotations: CredentialRotation[] }[]
      }
      expect(clusters[0]?.credentialRotations.find(({ component }) => component === name)).toMatchObject({
        state: 'done',
      })
    })
  }

  test('a pull request adds both, and they answer at their hosts through Traefik', async () => {
    const { site, checkout } = cluster
    await createWithSops(cluster, specWith(''))

    checkout.put('../cluster.yaml', specWith(DATABASES))
    checkout.put('../web.yaml', TLS_INGRESS)
    added = await propose(
      cluster,
      'databases',
      `cp ../cluster.yaml ${FILE} && slipway secrets new home
      cp ../web.yaml clusters/home/apps/ && echo '  - web.yaml' >> clusters/home/apps/kustomization.yaml`,
    )
    await mergeWhenChecked(cluster, added)
    for (const host of Object.values(HOSTS)) site.network.names.set(host, site.network.address(200))

    await cluster.until('the Ingress', () => cluster.kubectl('get', 'ingress', 'web'))
    ca = await cluster.until("PostgreSQL's CA", () => secretValue('postgresql', 'postgresql-ca', 'ca.crt'))
    clients = {
      postgresql: postgresqlClient(await addressOf('postgresql'), ca),
      valkey: valkeyClient(await addressOf('valkey')),
    }
    for (const name of ['postgresql', 'valkey'] as const) {
      await cluster.until(`a write to ${name}`, async () => clients[name].append(await passwordOf(name), 0))
      expect(await clients[name].read(await passwordOf(name))).toContain(0)
      await expect(clients[name].read('wrong')).rejects.toThrow(REJECTED[name])
    }
  })

  test('Valkey keeps its data and its client through a rotation', async () => {
    expect(await changePassword('valkey', () => rotate('valkey'))).toEqual(changed('valkey'))
  })

  test('PostgreSQL takes a password from `slipway secrets set`', async () => {
    const set = async () =>
      mergeWhenChecked(
        cluster,
        await propose(cluster, 'set', `slipway secrets set --generate 32 ${POSTGRESQL_SECRET} stringData.password`),
      )
    expect(await changePassword('postgresql', set)).toEqual(changed('postgresql'))
  })

  test('a rotation of PostgreSQL ends no session, and works for a Secret that the operator does not watch', async () => {
    // Earlier releases created the Secret without the label.
    await mergeWhenChecked(
      cluster,
      await propose(cluster, 'unwatched', `slipway secrets unset ${POSTGRESQL_SECRET} metadata.labels`),
    )
    await cluster.until('the label to go', async () => {
      const labels = await cluster.kubectl(
        'get',
        'secret/postgresql',
        '-n=postgresql',
        '-o=jsonpath={.metadata.labels}',
      )
      expect(labels).not.toContain('cnpg.io/reload')
    })
    const session = await connectPostgresql(await addressOf('postgresql'), ca, await passwordOf('postgresql'))
    await using _ = { [Symbol.asyncDispose]: () => session.end() }
    expect(await changePassword('postgresql', () => rotate('postgresql'))).toEqual(changed('postgresql'))
    expect((await session.query('SELECT current_user')).rows).toEqual([{ current_user: 'app' }])
  })

  test('Flux is ready, and `slipway verify` logs in at the Services and the hosts', async () => {
    // After a commit, Flux can take 30 seconds for each level of `dependsOn`.
    await cluster.until('Flux', () =>
      cluster.kubectl('wait', 'kustomizations,helmreleases', '-A', '--all', '--for=condition=Ready', '--timeout=90s'),
    )
    expect(await verifyCluster(cluster)).toEqual(
      expect.arrayContaining([
        'PostgreSQL',
        `PostgreSQL at ${HOSTS.postgresql}`,
        'Valkey',
        `Valkey at ${HOSTS.valkey}`,
      ]),
    )
  })
})
