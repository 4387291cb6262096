import * as z from 'zod'
import type { Component, CredentialKey } from '../../src/core/model/component.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { ipAddress, port, secretName } from '../../src/core/spec/notation.ts'
import { podHosts } from '../../src/core/spec/pod-hosts.ts'
import { engineChart, engineObjects } from './engine-component.ts'
import { type Chart, chartVersion } from './shared/chart.ts'
import { ALL_SETTINGS, at, defineComponent } from './shared/definition.ts'
import { componentSchema, isDefaultClass, reclaimPolicy, storageClassName } from './shared/fields.ts'
import { storageClass } from './shared/storage.ts'

const CHART: Chart = { name: 'ceph-csi-cephfs', repository: 'https://ceph.github.io/csi-charts', version: '3.17.1' }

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
      .array(z.strictObject({ name: storageClassName, default: isDefaultClass, reclaim: reclaimPolicy }))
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
  supported: ALL_SETTINGS,
  storageClasses: ({ classes }) => classes.map((entry, i) => ({ ...entry, path: at('cephfs', 'classes', i) })),
  render,
})

const NAMESPACE = 'ceph-csi-cephfs'
/** Monitors listen there for the second version of their protocol alone. */
const SECOND_PROTOCOL_PORT = 3300
/** What ceph-csi asks for when it makes, enlarges, attaches and mounts a volume. */
const PURPOSES = ['provisioner', 'controller-expand', 'controller-publish', 'node-stage']

/** Volumes on a CephFS that is there already: ceph-csi with its classes. */
function render(spec: ClusterSpec, settings: Settings): readonly Component[] {
  const { fsid, monitors, monitorPort, filesystem, secret, classes } = settings
  const driver = engineChart(spec, CHART, {
    name: 'cephfs',
    namespace: NAMESPACE,
    version: settings.version,
    values: {
      csiConfig: [{ clusterID: fsid, monitors: monitors.map((address) => `${address}:${monitorPort}`) }],
      // The chart lets no two of them run on one machine.
      provisioner: { replicaCount: Math.min(settings.replicas ?? 2, podHosts(spec).length) },
      nodeplugin: {
        // Nodes that keep most pods away have some with volumes, too.
        tolerations: [{ operator: 'Exists' }],
        // They would take port 8081 of every node.
        httpMetrics: { enabled: false },
        // The kernel speaks the first version unless it is told.
        ...(monitorPort === SECOND_PROTOCOL_PORT ? { kernelmountoptions: 'ms_mode=prefer-crc' } : {}),
      },
    },
    // Without it no pod lets go of a volume: none with one could be stopped, and no node drained.
    stateful: true,
    credentials: [{ secret, keys: keysOf(settings) }],
  })
  const parameters = {
    clusterID: fsid,
    fsName: filesystem,
    ...Object.fromEntries(
      PURPOSES.flatMap((purpose) => [
        [`csi.storage.k8s.io/${purpose}-secret-name`, secret],
        [`csi.storage.k8s.io/${purpose}-secret-namespace`, NAMESPACE],
      ]),
    ),
  }
  return [
    driver,
    engineObjects({
      name: 'cephfs-classes',
      namespace: NAMESPACE,
      version: '1',
      objects: classes.map((one) => ({
        ...storageClass({ ...one, provisioner: 'cephfs.csi.ceph.com', parameters }),
        allowVolumeExpansion: true,
      })),
      waitsFor: [driver.name],
    }),
  ]
}

/** @see https://github.com/ceph/ceph-csi/pull/4988, since which one user does everything */
function keysOf({ version }: Settings): readonly CredentialKey[] {
  const [, minor = ''] = (chartVersion(CHART, version) ?? '').split('.')
  const who = Number(minor) < 14 ? 'admin' : 'user'
  return [
    { name: `${who}ID`, text: 'name of the Ceph user, without "client."', from: 'asked' },
    { name: `${who}Key`, text: 'of the same user, as `ceph auth get-key` says it', from: 'asked' },
  ]
}
