import * as z from 'zod'
import { extraDisks } from '../../src/core/settings/extra-disk.ts'
import type { Advisory } from '../../src/core/model/blueprint.ts'
import type { Component, KubeObject } from '../../src/core/model/component.ts'
import type { ClusterSpec, Machine } from '../../src/core/spec/cluster-spec.ts'
import { diskPurpose } from '../../src/core/spec/notation.ts'
import { schedulableMachines } from '../../src/core/derived/schedulable-machines.ts'
import { BUSYBOX } from './busybox.ts'
import { engineObjects } from './engine-component.ts'
import { at, defineComponent } from './shared/definition.ts'
import { storageClassName, unversionedSchema } from './shared/fields.ts'
import { storageClass } from './shared/storage.ts'

function directorySchema(description: string, name: string) {
  return unversionedSchema(description, {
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

type Settings = NonNullable<z.output<typeof schema>>

declare module '../../src/core/spec/component-settings.ts' {
  interface ComponentSettings {
    readonly 'local-path'?: Settings | undefined
    readonly scratch?: Settings | undefined
  }
}

export const localPath = defineComponent('local-path', {
  schema,
  storageClasses: (settings) => [{ name: settings.class, default: settings.default, path: at('local-path') }],
  advise,
  renderShared,
})

/** A second class of the same provisioner, which `local-path` renders. */
export const scratch = defineComponent('scratch', {
  schema: directorySchema('Like `local-path`, in a second directory for disposable data.', 'scratch'),
  storageClasses: (settings) => [{ name: settings.class, default: settings.default, path: at('scratch') }],
})

/** `scratch` needs no such warning, because its volumes are disposable. */
function advise(spec: ClusterSpec, settings: Settings): readonly Advisory[] {
  return schedulableMachines(spec)
    .filter((machine) => machine.optional && (settings.purpose === undefined || hasDisk(machine, settings.purpose)))
    .map(({ name }) => ({
      what: `\`${settings.class}\` volumes may be created on ${name}, and their pods cannot run while that machine is offline`,
      remedy: 'Give the machine a `NoSchedule` taint, so that only pods that tolerate it run there',
    }))
}

function hasDisk(machine: Machine, purpose: string | undefined): boolean {
  return extraDisks(machine).some((disk) => disk.purpose === purpose)
}

type Directory = Settings & {
  /** The machines with the extra disk that holds the directory. Absent if it is on the system disk. */
  readonly machines?: readonly string[]
}

const VERSION = '0.0.37'
const IMAGE = `docker.io/rancher/local-path-provisioner:v${VERSION}`
const NAME = 'local-path-provisioner'
const NAMESPACE = 'local-path-storage'
const CONFIG = 'local-path-config'
/** K3s bundles a provisioner with the upstream name, and both would provision every volume. */
const PROVISIONER = 'slipway.dev/local-path'

/**
 * One provisioner with a storage class per directory. The manifests are inline because upstream publishes its chart in
 * no repository.
 * @see https://github.com/rancher/local-path-provisioner
 */
function renderShared({ components, machines }: ClusterSpec): readonly Component[] {
  const directories = [components['local-path'], components.scratch].flatMap((directory): readonly Directory[] => {
    if (directory?.purpose === undefined) return directory === undefined ? [] : [directory]
    const withDisk = machines.filter((machine) => hasDisk(machine, directory.purpose))
    return [{ ...directory, machines: withDisk.map(({ name }) => name) }]
  })
  if (directories.length === 0) return []
  return [
    engineObjects({
      name: 'local-path',
      namespace: NAMESPACE,
      version: VERSION,
      objects: objects(directories, components['local-path']?.class),
    }),
  ]
}

/** @param durableClass - Gets `local` volumes. Velero skips host paths, and the kubelet recreates a lost one empty. */
function objects(directories: readonly Directory[], durableClass: string | undefined): readonly KubeObject[] {
  const labels = { 'app.kubernetes.io/name': NAME }
  const metadata = { name: NAME, namespace: NAMESPACE }
  const subjects = [{ kind: 'ServiceAccount', ...metadata }]
  const rbac = 'rbac.authorization.k8s.io/v1'
  const readVerbs = ['get', 'list', 'watch']
  return [
    { apiVersion: 'v1', kind: 'ServiceAccount', metadata },
    {
      apiVersion: rbac,
      kind: 'ClusterRole',
      metadata: { name: NAME },
      rules: [
        { apiGroups: [''], resources: ['nodes', 'persistentvolumeclaims', 'configmaps', 'pods'], verbs: readVerbs },
        {
          apiGroups: [''],
          resources: ['persistentvolumes'],
          verbs: [...readVerbs, 'create', 'patch', 'update', 'delete'],
        },
        // It logs the output of a helper pod that failed.
        { apiGroups: [''], resources: ['pods/log'], verbs: ['get'] },
        { apiGroups: [''], resources: ['events'], verbs: ['create', 'patch'] },
        { apiGroups: ['storage.k8s.io'], resources: ['storageclasses'], verbs: readVerbs },
      ],
    },
    {
      apiVersion: rbac,
      kind: 'ClusterRoleBinding',
      metadata: { name: NAME },
      roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: NAME },
      subjects,
    },
    // For the helper pods that create and delete directories.
    {
      apiVersion: rbac,
      kind: 'Role',
      metadata,
      rules: [{ apiGroups: [''], resources: ['pods'], verbs: [...readVerbs, 'create', 'patch', 'update', 'delete'] }],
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
        setup: `#!/bin/sh\nset -eu\n${requireMountedDisk(directories)}mkdir -m 0777 -p "$VOL_DIR"\n`,
        teardown: `#!/bin/sh\nset -eu\n${requireMountedDisk(directories)}rm -rf "$VOL_DIR"\n`,
        // The helper must run under disk pressure, because deleting volumes frees space.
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
    ...directories.map((directory) => ({
      ...storageClass({
        name: directory.class,
        provisioner: PROVISIONER,
        default: directory.default,
        parameters: { nodePath: directory.path },
        annotations: directory.class === durableClass ? { defaultVolumeType: 'local' } : {},
      }),
      ...(directory.machines === undefined
        ? {}
        : {
            allowedTopologies: [
              { matchLabelExpressions: [{ key: 'kubernetes.io/hostname', values: directory.machines }] },
            ],
          }),
    })),
  ]
}

/**
 * Shell code that exits if a volume belongs on an extra disk that is not mounted. In the helper pod, the mount is the
 * root of a file system if the disk is mounted, and a directory of the system disk otherwise. An existing volume
 * directory passes, even if it predates the disk.
 * @see https://man7.org/linux/man-pages/man5/proc_pid_mountinfo.5.html
 */
function requireMountedDisk(directories: readonly Directory[]): string {
  const paths = directories.filter(({ machines }) => machines !== undefined).map(({ path }) => path)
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
          // Without it, a change to the helper pod takes effect only after a restart.
          { name: 'CONFIG_MOUNT_PATH', value: '/etc/config/' },
        ],
        resources: { requests: { cpu: '10m', memory: '32Mi' } },
        volumeMounts: [{ name: 'config', mountPath: '/etc/config/' }],
      },
    ],
    volumes: [{ name: 'config', configMap: { name: CONFIG } }],
  }
}
