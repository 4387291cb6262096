import type { Component, CredentialKey } from '../../src/core/model/component.ts'
import { chartVersion } from '../../src/core/catalog/catalog.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { podHosts } from '../../src/core/spec/pod-hosts.ts'
import { engineChart, engineObjects } from './engine-component.ts'
import { storageClass } from './storage.ts'

type Settings = NonNullable<ClusterSpec['components']['cephfs']>

const NAMESPACE = 'ceph-csi-cephfs'
/** Monitors listen there for the second version of their protocol alone. */
const SECOND_PROTOCOL_PORT = 3300
/** What ceph-csi asks for when it makes, enlarges, attaches and mounts a volume. */
const PURPOSES = ['provisioner', 'controller-expand', 'controller-publish', 'node-stage']

/** Volumes on a CephFS that is there already: ceph-csi with its classes. */
export function cephfs(spec: ClusterSpec, wanted: Settings): readonly Component[] {
  const { fsid, monitors, monitorPort, filesystem, secret, classes } = wanted
  const driver = engineChart(spec, 'ceph-csi-cephfs', {
    name: 'cephfs',
    namespace: NAMESPACE,
    version: wanted.version,
    values: {
      csiConfig: [{ clusterID: fsid, monitors: monitors.map((address) => `${address}:${monitorPort}`) }],
      // The chart lets no two of them run on one machine.
      provisioner: { replicaCount: Math.min(wanted.replicas ?? 2, podHosts(spec).length) },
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
    credentials: [{ secret, keys: keysOf(wanted) }],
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
  const [, minor = ''] = (chartVersion('ceph-csi-cephfs', version) ?? '').split('.')
  const who = Number(minor) < 14 ? 'admin' : 'user'
  return [
    { name: `${who}ID`, text: 'name of the Ceph user, without "client."', from: 'asked' },
    { name: `${who}Key`, text: 'of the same user, as `ceph auth get-key` says it', from: 'asked' },
  ]
}
