import * as z from 'zod'
import { extraDisks } from '../../src/core/extra-disk.ts'
import type { Component, KubeObject } from '../../src/core/model/component.ts'
import type { ClusterSpec, Machine } from '../../src/core/spec/cluster-spec.ts'
import { diskPurpose } from '../../src/core/spec/notation.ts'
import { BUSYBOX } from './busybox.ts'
import { engineObjects } from './engine-component.ts'
import { at, defineComponent } from './shared/definition.ts'
import { componentSchema, storageClassName } from './shared/fields.ts'
import { storageClass } from './shared/storage.ts'

function directorySchema(description: string, name: string) {
  return componentSchema(description, {
    class: storageClassName.default(name).describe('Name of the storage class.'),
    default: z.boolean().default(false).describe('Make it the default storage class.'),
    path: z
      .string()
      .regex(/^\/\S*[^/\s]$/, 'must be an absolute path below the root')
      .default(`/var/lib/${name}`)
      .describe('Directory on the nodes.'),
    purpose: diskPurpose
      .optional()
      .describe(
        'Use the extra disk with this `purpose`. It is formatted once, if it is empty, and mounted at `path`. Volumes are then created only on machines that have such a disk.',
      ),
  })
}

const schema = directorySchema(
  'Volumes in a directory on the node. They are fast, but tie their pods to that node.',
  'local-path',
)
const supported = { class: 'any', default: 'any', path: 'any', purpose: 'any' } as const

type Settings = NonNullable<z.output<typeof schema>>

declare module '../../src/core/spec/component-settings.ts' {
  interface ComponentSettings {
    readonly 'local-path'?: Settings | undefined
    readonly scratch?: Settings | undefined
  }
}

export const localPath = defineComponent('local-path', {
  schema,
  supported,
  storageClasses: (settings) => [{ name: settings.class, default: settings.default, path: at('local-path') }],
  renderShared,
})

/** A second class of the same provisioner, which `local-path` renders. */
export const scratch = defineComponent('scratch', {
  schema: directorySchema('Like `local-path`, in a second directory for disposable data.', 'scratch'),
  supported,
  storageClasses: (settings) => [{ name: settings.class, default: settings.default, path: at('scratch') }],
})

type Directory = Settings & {
  /** Machines with the further disk that its directory is on; absent when it is on the system disk of each. */
  readonly on?: readonly string[]
}

const VERSION = '0.0.37'
const IMAGE = `docker.io/rancher/local-path-provisioner:v${VERSION}`
const NAME = 'local-path-provisioner'
const NAMESPACE = 'local-path-storage'
const CONFIG = 'local-path-config'
/** Not upstream's: K3s has a provisioner of that name inside, and both would make each volume. */
const PROVISIONER = 'slipway.dev/local-path'

/**
 * Volumes on directories of the nodes, one class for each directory. Objects of our own, since upstream has its chart in
 * no repository.
 * @see https://github.com/rancher/local-path-provisioner
 */
function renderShared({ components, machines }: ClusterSpec): readonly Component[] {
  const directories = [components['local-path'], components.scratch].flatMap((one): readonly Directory[] => {
    if (one?.purpose === undefined) return one === undefined ? [] : [one]
    const has = (machine: Machine) => extraDisks(machine).some(({ purpose }) => purpose === one.purpose)
    return [{ ...one, on: machines.filter(has).map(({ name }) => name) }]
  })
  if (directories.length === 0) return []
  return [engineObjects({ name: 'local-path', namespace: NAMESPACE, version: VERSION, objects: objects(directories) })]
}

function objects(directories: readonly Directory[]): readonly KubeObject[] {
  const labels = { 'app.kubernetes.io/name': NAME }
  const metadata = { name: NAME, namespace: NAMESPACE }
  const subjects = [{ kind: 'ServiceAccount', ...metadata }]
  const rbac = 'rbac.authorization.k8s.io/v1'
  const look = ['get', 'list', 'watch']
  return [
    { apiVersion: 'v1', kind: 'ServiceAccount', metadata },
    {
      apiVersion: rbac,
      kind: 'ClusterRole',
      metadata: { name: NAME },
      rules: [
        { apiGroups: [''], resources: ['nodes', 'persistentvolumeclaims', 'configmaps', 'pods'], verbs: look },
        {
          apiGroups: [''],
          resources: ['persistentvolumes'],
          verbs: [...look, 'create', 'patch', 'update', 'delete'],
        },
        { apiGroups: [''], resources: ['events'], verbs: ['create', 'patch'] },
        { apiGroups: ['storage.k8s.io'], resources: ['storageclasses'], verbs: look },
      ],
    },
    {
      apiVersion: rbac,
      kind: 'ClusterRoleBinding',
      metadata: { name: NAME },
      roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: NAME },
      subjects,
    },
    // Pods that make and remove directories.
    {
      apiVersion: rbac,
      kind: 'Role',
      metadata,
      rules: [{ apiGroups: [''], resources: ['pods'], verbs: [...look, 'create', 'patch', 'update', 'delete'] }],
    },
    {
      apiVersion: rbac,
      kind: 'RoleBinding',
      metadata,
      roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'Role', name: NAME },
      subjects,
    },
    {
      apiVersion: 'v1',
      kind: 'ConfigMap',
      metadata: { name: CONFIG, namespace: NAMESPACE },
      data: {
        'config.json': JSON.stringify({
          nodePathMap: [
            { node: 'DEFAULT_PATH_FOR_NON_LISTED_NODES', paths: [...new Set(directories.map(({ path }) => path))] },
          ],
        }),
        setup: `#!/bin/sh\nset -eu\n${onItsDisk(directories)}mkdir -m 0777 -p "$VOL_DIR"\n`,
        teardown: `#!/bin/sh\nset -eu\n${onItsDisk(directories)}rm -rf "$VOL_DIR"\n`,
        // With a full disk, deleting volumes is what helps.
        'helperPod.yaml': JSON.stringify({
          apiVersion: 'v1',
          kind: 'Pod',
          metadata: { name: 'helper-pod' },
          spec: {
            priorityClassName: 'system-node-critical',
            tolerations: [{ key: 'node.kubernetes.io/disk-pressure', operator: 'Exists', effect: 'NoSchedule' }],
            containers: [{ name: 'helper-pod', image: BUSYBOX }],
          },
        }),
      },
    },
    {
      apiVersion: 'apps/v1',
      kind: 'Deployment',
      metadata: { ...metadata, labels },
      spec: {
        replicas: 1,
        selector: { matchLabels: labels },
        template: { metadata: { labels }, spec: podSpec() },
      },
    },
    ...directories.map((one) => ({
      ...storageClass({
        name: one.class,
        provisioner: PROVISIONER,
        default: one.default,
        parameters: { nodePath: one.path },
      }),
      ...(one.on === undefined
        ? {}
        : { allowedTopologies: [{ matchLabelExpressions: [{ key: 'kubernetes.io/hostname', values: one.on }] }] }),
    })),
  ]
}

/**
 * Ends a script where the directory of a volume is to be on a further disk that is not mounted now. What a pod has mounted
 * is the root of a file system then, and else a directory of the system disk. One that is there is where it belongs, also
 * from before there was a disk.
 * @see https://man7.org/linux/man-pages/man5/proc_pid_mountinfo.5.html
 */
function onItsDisk(directories: readonly Directory[]): string {
  const paths = directories.filter(({ on }) => on !== undefined).map(({ path }) => path)
  if (paths.length === 0) return ''
  return `folder=\${VOL_DIR%/*}
[ -e "$VOL_DIR" ] || case "$folder" in ${paths.join(' | ')})
  while read -r _ _ _ root at _; do [ "$root $at" != "/ $folder" ] || mounted=yes; done < /proc/self/mountinfo
  [ -n "\${mounted:-}" ] || { echo "the disk of $folder is not mounted" >&2; exit 1; } ;;
esac
`
}

function podSpec(): Readonly<Record<string, unknown>> {
  return {
    serviceAccountName: NAME,
    containers: [
      {
        name: NAME,
        image: IMAGE,
        command: [
          'local-path-provisioner',
          'start',
          '--config',
          '/etc/config/config.json',
          '--configmap-name',
          CONFIG,
          '--service-account-name',
          NAME,
          '--provisioner-name',
          PROVISIONER,
          '--helper-image',
          BUSYBOX,
        ],
        env: [
          { name: 'POD_NAMESPACE', valueFrom: { fieldRef: { fieldPath: 'metadata.namespace' } } },
          // Without it a changed helper is read at the next start only.
          { name: 'CONFIG_MOUNT_PATH', value: '/etc/config/' },
        ],
        resources: { requests: { cpu: '10m', memory: '32Mi' } },
        volumeMounts: [{ name: 'config', mountPath: '/etc/config/' }],
      },
    ],
    volumes: [{ name: 'config', configMap: { name: CONFIG } }],
  }
}
