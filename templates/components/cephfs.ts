import * as z from 'zod'
import type { Component, CredentialKey } from '../../src/core/model/component.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { ipAddress, port, secretName } from '../../src/core/spec/notation.ts'
import { schedulableMachines } from '../../src/core/derived/schedulable-machines.ts'
import { engineChart, engineObjects, hasOptionalMachine } from './engine-component.ts'
import { type Chart, chartVersion } from './shared/chart.ts'
import { at, defineComponent } from './shared/definition.ts'
import { componentSchema, isDefaultClass, reclaimPolicy, storageClassName } from './shared/fields.ts'
import { storageClass } from './shared/storage.ts'
import { knownCluster } from './shared/known-cluster.ts'

const CHART: Chart = { name: 'ceph-csi-cephfs', repository: 'https://ceph.github.io/csi-charts', version: '3.17.1' }

// It has no default, because the parameters of an existing class are immutable.
const mounter = z
  .enum(['kernel', 'fuse'])
  .optional()
  .describe(
    'The CephFS client. Without it, the kernel mounts the volumes, which needs Linux 7.0 for a key of type `aes256k`. `fuse` takes any key, but its mounts break when the driver restarts.',
  )

const schema = componentSchema(
  'CephFS volumes from an existing Ceph cluster, through ceph-csi. Machines load the `ceph` kernel module and need no extra package.',
  {
    fsid: z.uuid('must be the FSID, a UUID').describe("The Ceph cluster's FSID, as printed by `ceph fsid`."),
    monitors: z.array(ipAddress).min(1).max(9).describe('Addresses of the Ceph monitors.'),
    monitorPort: port.default(6789).describe('Monitor port. Use 3300 if the monitors only accept the msgr2 protocol.'),
    filesystem: z
      .string()
      .regex(/^[A-Za-z0-9_.-]{1,60}$/, 'must be the name of a CephFS file system')
      .default('cephfs')
      .describe('Name of the file system.'),
    secret: secretName
      .default('ceph-csi')
      .describe(
        'Secret with the `userID` (without `client.`) and `userKey` of a Ceph user. Charts before 3.14 read `adminID` and `adminKey`.',
      ),
    classes: z
      .array(z.strictObject({ name: storageClassName, default: isDefaultClass, reclaim: reclaimPolicy, mounter }))
      .min(1)
      .max(20)
      .default([
        { name: 'cephfs', default: true, reclaim: 'Delete' },
        { name: 'cephfs-retain', default: false, reclaim: 'Retain' },
      ])
      .describe('Storage classes.'),
    replicas: z
      .int()
      .min(1)
      .max(5)
      .optional()
      .describe('Provisioner replicas. Defaults to 2, and is capped at the number of schedulable machines.'),
  },
)

type Settings = NonNullable<z.output<typeof schema>>

declare module '../../src/core/spec/component-settings.ts' {
  interface ComponentSettings {
    readonly cephfs?: Settings | undefined
  }
}

export const cephfs = defineComponent('cephfs', {
  schema,
  chart: CHART,
  storageClasses: ({ classes }) => classes.map((entry, i) => ({ ...entry, path: at('cephfs', 'classes', i) })),
  render,
})

const NAMESPACE = 'ceph-csi-cephfs'
/** Monitors accept only the msgr2 protocol on this port. */
const MSGR2_PORT = 3300
/** The CSI operations that need the Secret: creating, expanding, attaching and mounting a volume. */
const CSI_OPERATIONS = ['provisioner', 'controller-expand', 'controller-publish', 'node-stage']

/** The ceph-csi driver and its storage classes. */
function render(spec: ClusterSpec, settings: Settings): readonly Component[] {
  const { fsid, monitors, monitorPort, filesystem, secret, classes } = settings
  const driver = engineChart(spec, CHART, {
    name: 'cephfs',
    namespace: NAMESPACE,
    version: settings.version,
    disableWait: hasOptionalMachine(spec),
    values: {
      csiConfig: [{ clusterID: fsid, monitors: monitors.map((address) => `${address}:${monitorPort}`) }],
      // The chart's anti-affinity allows one replica per node.
      provisioner: {
        replicaCount:
          knownCluster(spec).machines !== undefined
            ? Math.min(settings.replicas ?? 2, schedulableMachines(spec).length)
            : (settings.replicas ?? 1),
      },
      nodeplugin: {
        // Tainted nodes also run pods with volumes.
        tolerations: [{ operator: 'Exists' }],
        // Metrics would occupy port 8081 on every node.
        httpMetrics: { enabled: false },
        // The kernel client defaults to msgr1.
        ...(monitorPort === MSGR2_PORT ? { kernelmountoptions: 'ms_mode=prefer-crc' } : {}),
      },
    },
    // Without the driver no volume can be unmounted, so its pods could not stop and no node could drain.
    stateful: true,
    credentials: [{ secret, keys: credentialKeys(settings) }],
  })
  const parameters = {
    clusterID: fsid,
    fsName: filesystem,
    ...Object.fromEntries(
      CSI_OPERATIONS.flatMap((operation) => [
        [`csi.storage.k8s.io/${operation}-secret-name`, secret],
        [`csi.storage.k8s.io/${operation}-secret-namespace`, NAMESPACE],
      ]),
    ),
  }
  return [
    driver,
    engineObjects({
      name: 'cephfs-classes',
      namespace: NAMESPACE,
      version: '1',
      objects: classes.map((entry) => ({
        ...storageClass({
          ...entry,
          provisioner: 'cephfs.csi.ceph.com',
          parameters: { ...parameters, ...(entry.mounter && { mounter: entry.mounter }) },
        }),
        allowVolumeExpansion: true,
      })),
      waitsFor: [driver.name],
    }),
  ]
}

/**
 * Before chart 3.14, provisioning used a separate admin user.
 * @see https://github.com/ceph/ceph-csi/pull/4988
 */
function credentialKeys({ version }: Settings): readonly CredentialKey[] {
  const [, minor = ''] = (chartVersion(CHART, version) ?? '').split('.')
  const prefix = Number(minor) < 14 ? 'admin' : 'user'
  return [
    { name: `${prefix}ID`, text: 'name of the Ceph user, without "client."', from: 'asked' },
    {
      name: `${prefix}Key`,
      text: 'key of that user, as printed by `ceph auth get-key`; type aes256k needs Linux 7.0 or `mounter: fuse`',
      from: 'asked',
    },
  ]
}
