import * as z from 'zod'
import type { Component, KubeObject } from '../../src/core/model/component.ts'
import { memoryMebibytes } from '../../src/core/base/quantity.ts'
import { engineObjects } from './engine-component.ts'
import { checkDatabaseHost } from './shared/databases.ts'
import { at, checkVolumeClass, defineComponent } from './shared/definition.ts'
import { componentSchema, databaseFields, volume } from './shared/fields.ts'
import { claim } from './shared/storage.ts'

const schema = componentSchema('Valkey, a Redis-compatible key-value store.', {
  version: z
    .string()
    .regex(/^(?:[89]|[1-9][0-9])\.[0-9]+\.[0-9]+$/, 'must be an exact version from 8.0.0 on, such as 8.1.10')
    .optional()
    .describe('Valkey version. Defaults to the one that this release pins. An older major may not read stored data.'),
  ...databaseFields,
  storage: volume
    .optional()
    .describe(
      'Data volume. Data is limited to a quarter of its size. Without it, Valkey is a cache that is empty after a restart.',
    ),
})

type Settings = NonNullable<z.output<typeof schema>>

declare module '../../src/core/spec/component-settings.ts' {
  interface ComponentSettings {
    readonly valkey?: Settings | undefined
  }
}

export const valkey = defineComponent('valkey', {
  schema,
  validate: (context, { storage }) => [
    ...checkVolumeClass(context, at('valkey', 'storage'), storage),
    ...checkDatabaseHost(context, 'valkey'),
  ],
  render: (_spec, settings) => [renderServer(settings)],
})

const VERSION = '8.1.10'
const PORT = 6379
/** The image's UID. */
const USER = 999
const CREDENTIALS = '/run/credentials'
const CONFIG = '/run/valkey'
const DATA = '/data'

/**
 * A single Valkey server: an in-memory cache or, with a volume, a persistent store that never evicts keys. The password
 * is read from a mounted Secret at startup, so it appears in no argument or environment variable.
 */
function renderServer(settings: Settings): Component {
  const { namespace = 'valkey', secret = 'valkey', storage, version = VERSION } = settings
  return engineObjects({
    name: 'valkey',
    namespace,
    version,
    objects: objects(namespace, secret, storage, version),
    credentials: [{ secret, keys: [{ name: 'password', text: 'password of the default user', from: 'generated' }] }],
  })
}

function objects(
  namespace: string,
  secret: string,
  storage: Settings['storage'],
  version: string,
): readonly KubeObject[] {
  const labels = { 'app.kubernetes.io/name': 'valkey' }
  const metadata = { name: 'valkey', namespace, labels }
  const { start, memory } = storage === undefined ? CACHE : store(storage.size)
  return [
    {
      apiVersion: 'v1',
      kind: 'Service',
      metadata,
      spec: { selector: labels, ports: [{ name: 'valkey', port: PORT, targetPort: 'valkey' }] },
    },
    ...(storage === undefined
      ? []
      : [{ apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata, spec: claim(storage) }]),
    {
      apiVersion: 'apps/v1',
      kind: 'Deployment',
      metadata,
      spec: {
        replicas: 1,
        // The server with the old password must stop before one with the new password starts.
        strategy: { type: 'Recreate' },
        selector: { matchLabels: labels },
        template: {
          metadata: { labels },
          spec: {
            automountServiceAccountToken: false,
            securityContext: {
              runAsNonRoot: true,
              runAsUser: USER,
              runAsGroup: USER,
              fsGroup: USER,
              seccompProfile: { type: 'RuntimeDefault' },
            },
            containers: [
              {
                name: 'valkey',
                image: `docker.io/valkey/valkey:${version}-alpine`,
                command: ['sh', '-ec', start],
                ports: [{ name: 'valkey', containerPort: PORT }],
                readinessProbe: { tcpSocket: { port: 'valkey' }, periodSeconds: 5 },
                resources: { requests: { cpu: '50m', memory: '64Mi' }, limits: { memory } },
                securityContext: {
                  allowPrivilegeEscalation: false,
                  readOnlyRootFilesystem: true,
                  capabilities: { drop: ['ALL'] },
                },
                volumeMounts: [
                  { name: 'credentials', mountPath: CREDENTIALS, readOnly: true },
                  { name: 'config', mountPath: CONFIG },
                  ...(storage === undefined ? [] : [{ name: 'data', mountPath: DATA }]),
                ],
              },
            ],
            volumes: [
              { name: 'credentials', secret: { secretName: secret, defaultMode: 0o440 } },
              { name: 'config', emptyDir: { medium: 'Memory', sizeLimit: '1Mi' } },
              ...(storage === undefined ? [] : [{ name: 'data', persistentVolumeClaim: { claimName: metadata.name } }]),
            ],
          },
        },
      },
    },
  ]
}

interface Server {
  readonly start: string
  /** The pod's memory limit. */
  readonly memory: string
}

const CACHE: Server = {
  start: startScript('save ""\\nappendonly no\\nmaxmemory 192mb\\nmaxmemory-policy allkeys-lru'),
  memory: '256Mi',
}

/**
 * Rejects writes when full, because eviction would lose data. The append-only file grows to twice the data before it is
 * rewritten next to the old one. During the rewrite, copy-on-write can double memory use.
 * @see https://valkey.io/topics/persistence/
 */
function store(size: string): Server {
  const data = Math.ceil((memoryMebibytes(size) ?? 0) / 4)
  return {
    start: startScript(`save ""\\nappendonly yes\\ndir ${DATA}\\nmaxmemory ${data}mb\\nmaxmemory-policy noeviction`),
    memory: `${2 * data + 64}Mi`,
  }
}

/** `printf` is a shell builtin, so the password appears in no process arguments. */
function startScript(settings: string): string {
  return `umask 077
printf '${settings}\\nrequirepass %s\\n' "$(cat ${CREDENTIALS}/password)" > ${CONFIG}/valkey.conf
exec valkey-server ${CONFIG}/valkey.conf
`
}
