import * as z from 'zod'
import { addressRange } from '../../src/core/spec/notation.ts'
import { at, type ComponentDefinition, defineComponent, incompatible } from './shared/definition.ts'
import { componentSchema, storageClassName } from './shared/fields.ts'

// Components that the schema describes and this release rejects with `spec.not-yet-supported`.

const kubeVipSchema = componentSchema(
  'Settings for kube-vip, which holds the virtual IP of the API server. It is enabled under `endpoint`.',
  {
    interface: z
      .string()
      .regex(/^[A-Za-z0-9._-]{1,15}$/)
      .optional()
      .describe('Network interface. Defaults to the one with the default route.'),
    services: z
      .array(addressRange)
      .max(16)
      .default([])
      .describe('Also assign these addresses to Services of type LoadBalancer.'),
  },
)

const longhornSchema = componentSchema("Longhorn, for replicated volumes on the nodes' disks.", {
  class: storageClassName.default('longhorn').describe('Name of the storage class.'),
  replicas: z.int().min(1).max(5).default(2).describe('Replicas of each volume.'),
})

const devicePluginSchema = componentSchema(
  'The NVIDIA device plugin without the operator, and a RuntimeClass `nvidia`. Enough for most labs.',
  {
    labels: z.boolean().default(true).describe('Label nodes with `accelerator` and `gpu-type`.'),
  },
)

type VersionOnly = { readonly version?: string | undefined } | undefined

declare module '../../src/core/spec/component-settings.ts' {
  interface ComponentSettings {
    readonly 'kube-vip'?: z.output<typeof kubeVipSchema>
    readonly longhorn?: z.output<typeof longhornSchema>
    readonly snapshots?: VersionOnly
    readonly 'gpu-device-plugin'?: z.output<typeof devicePluginSchema>
    readonly dcgm?: VersionOnly
    readonly 'sealed-secrets'?: VersionOnly
    readonly 'external-secrets'?: VersionOnly
  }
}

export const unsupportedComponents: readonly ComponentDefinition[] = [
  defineComponent('kube-vip', { schema: kubeVipSchema, supported: {} }),
  defineComponent('longhorn', { schema: longhornSchema, supported: {} }),
  defineComponent('snapshots', {
    schema: componentSchema('The CRDs and controller for CSI snapshots.', {}),
    supported: {},
  }),
  defineComponent('gpu-device-plugin', {
    schema: devicePluginSchema,
    supported: {},
    validate: (context) =>
      context.spec.components['gpu-operator'] === undefined
        ? []
        : [
            incompatible(
              context,
              at('gpu-device-plugin'),
              'the GPU operator already includes a device plugin',
              'Remove one of the two. The plugin alone is enough for most labs.',
            ),
          ],
  }),
  defineComponent('dcgm', {
    schema: componentSchema('GPU metrics from DCGM, and a dashboard if `monitoring` is enabled.', {}),
    supported: {},
    validate: (context) =>
      context.spec.components['gpu-operator']?.dcgm === true
        ? [
            incompatible(
              context,
              at('dcgm'),
              'the GPU operator already exports GPU metrics, so they would be counted twice',
              'Remove `dcgm`.',
            ),
          ]
        : [],
  }),
  defineComponent('sealed-secrets', { schema: componentSchema('The Sealed Secrets controller.', {}), supported: {} }),
  defineComponent('external-secrets', { schema: componentSchema('The External Secrets operator.', {}), supported: {} }),
]
