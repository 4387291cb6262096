import { distributionOf } from '../../distributions/index.ts'
import { providers } from '../../providers/index.ts'
import type { Check, CommonDraft } from '../../spec/draft.ts'
import { access } from './access.ts'
import { addresses } from './addresses.ts'
import { apps } from './apps.ts'
import { backup } from './backup.ts'
import { combinations } from './combinations.ts'
import { discardVolumes } from './discard-volumes.ts'
import { disks } from './disks.ts'
import { endpoint, endpointAlias } from './endpoint.ts'
import { featureGates } from './feature-gates.ts'
import { gpus } from './gpus.ts'
import { clusterName, names } from './names.ts'
import { labelsAndTaints } from './labels-and-taints.ts'
import { podNetwork } from './pod-network.ts'
import { upgrades } from './upgrades.ts'
import { upstream } from './upstream.ts'
import { versions } from './versions.ts'
import { engineVersion, existingEngine } from './imported.ts'

/** All validation rules that the schema cannot express. */
export const checks = (components: Check): readonly Check[] => [
  names,
  ...Object.values(providers).map(({ spec }) => spec.validate),
  addresses,
  podNetwork,
  endpoint,
  endpointAlias,
  (draft) => distributionOf(draft.spec).spec.validate(draft, draft.spec.kubernetes),
  featureGates,
  versions,
  labelsAndTaints,
  combinations,
  components,
  disks,
  discardVolumes,
  gpus,
  access,
  backup,
  upgrades,
  apps,
  existingEngine,
  upstream,
]

/** The rules for an imported cluster. */
export const importedChecks = (components: Check<CommonDraft>): readonly Check<CommonDraft>[] => [
  clusterName,
  existingEngine,
  engineVersion,
  components,
  backup,
  apps,
]
