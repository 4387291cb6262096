import type { Component } from '../../src/core/model/component.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { engineChart } from './engine-component.ts'
import { hostRoute } from './gateway.ts'
import { database } from './postgresql.ts'

const NAME = 'authentik'
const DATABASE = `${NAME}-postgresql`

/**
 * Authentik with servers of PostgreSQL of its own beside it: CloudNativePG makes their password, in a Secret that only pods
 * of the same namespace read. It keeps sessions, tasks and caches there too, for which it needs more connections than others.
 * @see https://docs.goauthentik.io/install-config/cloudnative-pg/
 */
export function authentik(
  spec: ClusterSpec,
  wanted: NonNullable<ClusterSpec['components']['authentik']>,
): readonly Component[] {
  const { namespace, secret, host } = wanted
  const servers = database({
    name: DATABASE,
    namespace,
    instances: spec.components.postgresql?.instances ?? 1,
    storage: wanted.storage ?? spec.components.postgresql?.storage,
    initdb: { database: NAME, owner: NAME },
    parameters: { max_connections: '500' },
  })
  const account = (setting: string, key: string) => ({
    name: `AUTHENTIK_POSTGRESQL__${setting}`,
    valueFrom: { secretKeyRef: { name: `${DATABASE}-app`, key } },
  })
  const chart = engineChart(spec, 'authentik', {
    name: NAME,
    namespace,
    version: wanted.version,
    values: {
      // Each key of it is a setting. The chart would write one of its own, with secrets out of these values.
      authentik: { existingSecret: { secretName: secret } },
      global: {
        env: [
          { name: 'AUTHENTIK_POSTGRESQL__HOST', value: `${DATABASE}-rw` },
          account('NAME', 'dbname'),
          account('USER', 'username'),
          account('PASSWORD', 'password'),
        ],
      },
    },
    waitsFor: [servers.name],
    credentials: [
      {
        secret,
        keys: [
          { name: 'AUTHENTIK_SECRET_KEY', text: 'key that signs sessions', from: 'generated' },
          // Without one, whoever opens the page first chooses it.
          { name: 'AUTHENTIK_BOOTSTRAP_PASSWORD', text: 'first password of the user akadmin', from: 'generated' },
        ],
      },
    ],
  })
  return [servers, chart, ...hostRoute(spec, { name: NAME, namespace, host, service: `${NAME}-server`, port: 80 })]
}
