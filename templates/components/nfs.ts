import * as z from 'zod'
import type { Component } from '../../src/core/model/component.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { engineChart, engineObjects, hasOptionalMachine } from './engine-component.ts'
import type { Chart } from './shared/chart.ts'
import { at, defineComponent } from './shared/definition.ts'
import { componentSchema, storageClassName } from './shared/fields.ts'
import { storageClass } from './shared/storage.ts'

const CHART: Chart = {
  name: 'csi-driver-nfs',
  repository: 'https://kubernetes-csi.github.io/csi-driver-nfs',
  version: '4.13.6',
}

const schema = componentSchema('Volumes on an NFS export, with one directory per volume.', {
  server: z.string().min(1).max(253).describe('NFS server.'),
  path: z
    .string()
    .regex(/^\/\S*$/, 'must be an absolute path')
    .describe('Exported path.'),
  class: storageClassName.default('nfs-client').describe('Name of the storage class.'),
  default: z.boolean().default(true).describe('Make it the default storage class.'),
  mountOptions: z
    .array(z.string().regex(/^[\w=.:-]+$/, 'must be a mount option'))
    .max(20)
    .default([])
    .describe('Mount options, such as `rsize=1048576`.'),
})

type Settings = NonNullable<z.output<typeof schema>>

declare module '../../src/core/spec/component-settings.ts' {
  interface ComponentSettings {
    readonly nfs?: Settings | undefined
  }
}

export const nfs = defineComponent('nfs', {
  schema,
  chart: CHART,
  storageClasses: (settings) => [{ name: settings.class, default: settings.default, path: at('nfs') }],
  render,
})

/** The NFS CSI driver, which needs no packages on the hosts, and a storage class. */
function render(spec: ClusterSpec, settings: Settings): readonly Component[] {
  const driver = engineChart(spec, CHART, {
    name: 'nfs',
    namespace: 'kube-system',
    version: settings.version,
    disableWait: hasOptionalMachine(spec),
    // Without the driver, pods cannot unmount their volumes, so they never stop and no node can be drained.
    stateful: true,
    values: {},
  })
  const object = storageClass({
    name: settings.class,
    provisioner: 'nfs.csi.k8s.io',
    default: settings.default,
    // The directory of a deleted volume is renamed, not removed.
    parameters: { server: settings.server, share: settings.path, onDelete: 'archive' },
  })
  const options = settings.mountOptions.length === 0 ? ['nfsvers=4.1'] : settings.mountOptions
  return [
    driver,
    engineObjects({
      name: 'nfs-class',
      namespace: 'kube-system',
      version: '1',
      objects: [{ ...object, allowVolumeExpansion: true, mountOptions: options }],
      waitsFor: [driver.name],
    }),
  ]
}
