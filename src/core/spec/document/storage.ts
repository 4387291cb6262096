import * as z from 'zod'
import { daysSpelling } from '../normalize/amounts.ts'
import { spelled, textSpelling } from '../normalize/spelling.ts'
import { dnsLabel, objectName } from '../notation.ts'

const PERIOD = 'must be a number of days such as 7d, or off'
const offSpelling = textSpelling(/^(?:Off|OFF|false|0d)$/, () => 'off')

export const storage = z
  .strictObject({
    retainDeleted: spelled(z.string({ error: PERIOD }).regex(/^(?:[1-9][0-9]{0,3}d|off)$/, PERIOD), {
      forms: [...daysSpelling.forms, { const: false }, ...offSpelling.forms],
      read: (value) => offSpelling.read(value) ?? daysSpelling.read(value),
    }).describe(
      'How long a volume and its data are kept after its claim is deleted, such as `7d`, or `off`. Shortening it or turning it off needs deletion approval. See [Restore a deleted volume](../how-to/restore-a-volume.md).',
    ),
    exemptClasses: z
      .array(objectName)
      .max(50)
      .default([])
      .describe(
        'Storage classes whose volumes are deleted with their claims. `scratch` is always exempt. Adding one needs deletion approval.',
      ),
  })
  .optional()
  .describe('Protection of persistent volumes.')

const CLAIMS = 'must be `all`, or a list of claims such as [media/cache]'

const claimOrVolume = z
  .string()
  .max(320)
  .regex(/^(?:[^/]+\/|pvc-)[^/]+$/, 'must be a claim with its namespace, such as media/cache')

export const discardVolumes = z
  .record(dnsLabel, z.union([z.literal('all'), z.array(claimOrVolume).max(100)], { error: CLAIMS }))
  .optional()
  .describe(
    'The local-path volumes to lose instead of moving them, by the name of a machine that you remove: `all`, or a list of `namespace/claim`. Needs deletion approval. See [Replace a machine](../how-to/replace-a-machine.md).',
  )
