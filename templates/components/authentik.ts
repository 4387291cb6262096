import type * as z from 'zod'
import type { Component } from '../../src/core/model/component.ts'
import type { FileProblem } from '../../src/core/base/problem.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { dnsLabel, hostName, secretName } from '../../src/core/spec/notation.ts'
import { engineChart } from './engine-component.ts'
import { database } from './postgresql.ts'
import type { Chart } from './shared/chart.ts'
import { at, checkVolumeClass, defineComponent, incompatible, type ValidationContext } from './shared/definition.ts'
import { componentSchema, volume } from './shared/fields.ts'
import { hostRoute } from './shared/routing.ts'

// Authentik's database migrations cannot skip a release (such as 2026.8) or go back, so raise this one release at a time.
const CHART: Chart = { name: 'authentik', repository: 'https://charts.goauthentik.io', version: '2026.8.7' }

const schema = componentSchema('Authentik for single sign-on, with its own PostgreSQL database.', {
  host: hostName.describe('Host name.'),
  namespace: dnsLabel.default('authentik').describe('Namespace of Authentik and its database.'),
  storage: volume.optional().describe('Database volume. Defaults to the `storage` settings of `postgresql`.'),
  secret: secretName
    .default('authentik')
    .describe('Secret with `AUTHENTIK_SECRET_KEY`, the initial password and any other Authentik settings.'),
})

type Settings = NonNullable<z.output<typeof schema>>

declare module '../../src/core/spec/component-settings.ts' {
  interface ComponentSettings {
    readonly authentik?: Settings | undefined
  }
}

export const authentik = defineComponent('authentik', {
  schema,
  chart: CHART,
  hostName: (_spec, { host }) => host,
  validate,
  render,
})

function validate(context: ValidationContext, { storage }: Settings): readonly FileProblem[] {
  if ((storage ?? context.spec.components.postgresql?.storage) !== undefined)
    return checkVolumeClass(context, at('authentik', 'storage'), storage)
  return [
    incompatible(
      context,
      at('authentik'),
      "Authentik's database needs a volume",
      'Add a volume, for example `storage: { size: 5Gi }`.',
    ),
  ]
}

const NAME = 'authentik'
const DATABASE = `${NAME}-postgresql`

/**
 * Authentik gets its own PostgreSQL cluster in its namespace, because pods can only read the Secret that CloudNativePG
 * generates from there. It also stores sessions, tasks and caches in the database, so it needs more connections.
 * @see https://docs.goauthentik.io/install-config/cloudnative-pg/
 */
function render(spec: ClusterSpec, settings: Settings): readonly Component[] {
  const { namespace, secret, host } = settings
  const postgres = database(spec, {
    name: DATABASE,
    namespace,
    instances: spec.components.postgresql?.instances ?? 1,
    storage: settings.storage ?? spec.components.postgresql?.storage,
    initdb: { database: NAME, owner: NAME },
    parameters: { max_connections: '500' },
  })
  const account = (setting: string, key: string) => ({
    name: `AUTHENTIK_POSTGRESQL__${setting}`,
    valueFrom: { secretKeyRef: { name: `${DATABASE}-app`, key } },
  })
  const chart = engineChart(spec, CHART, {
    name: NAME,
    namespace,
    version: settings.version,
    values: {
      // Each key of the Secret is a setting. Otherwise the chart creates a Secret from plaintext values.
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
    waitsFor: [postgres.name],
    credentials: [
      {
        secret,
        keys: [
          { name: 'AUTHENTIK_SECRET_KEY', text: 'key that signs sessions', from: 'generated' },
          // Without it, the first visitor chooses the admin password.
          { name: 'AUTHENTIK_BOOTSTRAP_PASSWORD', text: 'initial password of the user akadmin', from: 'generated' },
        ],
      },
    ],
  })
  return [postgres, chart, ...hostRoute(spec, { name: NAME, namespace, host, service: `${NAME}-server`, port: 80 })]
}
