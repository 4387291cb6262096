import * as z from 'zod'
import { spelled, textSpelling } from '../normalize/spelling.ts'
import { dnsLabel } from '../notation.ts'

/** Also as `openssl x509 -fingerprint -sha256` prints it. */
const fingerprintSpelling = textSpelling(
  /^(?:(?:sha|SHA)256(?::| Fingerprint=))?((?:[0-9A-Fa-f]{2}:?){31}[0-9A-Fa-f]{2})$/,
  (digits) => `sha256:${digits.replaceAll(':', '').toLowerCase()}`,
)

export const imported = z
  .strictObject({
    connection: dnsLabel.describe("The name under which `runner.yaml` lists the cluster's kubeconfig."),
    caFingerprint: spelled(
      z.string().regex(/^sha256:[0-9a-f]{64}$/, 'must be sha256: and 64 hexadecimal digits'),
      fingerprintSpelling,
    ).describe(
      "The SHA-256 fingerprint of the cluster's CA certificate. Slipway refuses a cluster with another CA. Immutable.",
    ),
  })
  .describe(
    'Marks a cluster whose machines Slipway does not manage. `slipway import cluster` writes it. Such a file has no `kubernetes`, `endpoint`, `network`, `providers`, `machines`, `access`, `upgrades` or `backup.etcd`. Any other file needs `kubernetes`, `network` and `machines`.',
  )
