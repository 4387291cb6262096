import type { Check } from '../draft.ts'
import { addresses } from './addresses.ts'
import { apps } from './apps.ts'
import { backup } from './backup.ts'
import { combinations } from './combinations.ts'
import { disks } from './disks.ts'
import { endpoint } from './endpoint.ts'
import { gpus } from './gpus.ts'
import { machines } from './machines.ts'
import { names } from './names.ts'
import { nodeMarks } from './node-marks.ts'
import { reserved } from './reserved.ts'
import { versions } from './versions.ts'

/** Every rule that a schema cannot say, family by family. */
export const checks = (components: Check): readonly Check[] => [
  names,
  machines,
  addresses,
  endpoint,
  versions,
  nodeMarks,
  combinations,
  components,
  disks,
  gpus,
  backup,
  apps,
  reserved,
]
