import * as z from 'zod'
import { kubernetes } from './distributions/index.ts'
import { machines, providers } from './providers/index.ts'
import type { ComponentSettings } from './component-settings.ts'
import { charts } from './document/charts.ts'
import { egress } from './document/egress.ts'
import { gitops } from './document/gitops.ts'
import { ignoredMetadata } from './document/metadata.ts'
import { mirrors } from './document/mirrors.ts'
import { endpoint, network } from './document/network.ts'
import { access, backup, upgrades } from './document/operations.ts'
import { discardVolumes, storage } from './document/storage.ts'
import { dnsLabel } from './notation.ts'
import { imported } from './document/imported.ts'

const lifecycle = z
  .enum(['keep', 'destroy'])
  .default('keep')
  .describe(
    'Merging `destroy` enables `/slipway destroy`. Deleting this file never destroys anything. An imported cluster is only forgotten, and keeps running.',
  )

const builtFields = (components: z.ZodType<ComponentSettings>) => ({
  lifecycle,
  kubernetes,
  endpoint: endpoint.optional(),
  network,
  providers,
  machines,
  gitops,
  components,
  charts,
  mirrors,
  egress,
  access,
  storage,
  discardVolumes,
  backup,
  upgrades,
})

const documentOf = <Fields extends z.ZodRawShape>(fields: Fields) =>
  z
    .strictObject({
      apiVersion: z.literal('slipway.dev/v1alpha1').describe('The version of this format.'),
      kind: z.literal('Cluster').describe('Always `Cluster`.'),
      metadata: z
        .strictObject({
          name: dnsLabel.describe("The cluster's name. Must match its directory under `clusters/`."),
          ...ignoredMetadata,
        })
        .describe("The cluster's identity."),
      spec: z.strictObject(fields).describe('The desired state of the cluster.'),
    })
    .describe('A Kubernetes cluster managed by Slipway.')

/**
 * The schema of `cluster.yaml` for a cluster that Slipway builds. Unknown fields are errors. `resolve.ts` converts a
 * document to a `BuiltSpec`.
 */
export const clusterDocument = (components: z.ZodType<ComponentSettings>) => documentOf(builtFields(components))

/** The schema of a file that has `spec.imported`. */
export const importedDocument = (components: z.ZodType<ComponentSettings>) =>
  documentOf({ lifecycle, imported, gitops, components, charts, mirrors, storage, backup })

/** The fields of both. The JSON schema and the reference page are generated from it and its descriptions. */
export const anyClusterDocument = (components: z.ZodType<ComponentSettings>) =>
  documentOf({ imported: imported.optional(), ...builtFields(components) })

export type ClusterDocument = z.output<ReturnType<typeof clusterDocument>>
export type ImportedDocument = z.output<ReturnType<typeof importedDocument>>
