import { createHash, X509Certificate } from 'node:crypto'
import * as z from 'zod'
import { Problem } from '../../src/core/model/problem.ts'
import { yamlValue } from '../../src/core/yaml-documents.ts'

const Kubeconfig = z.looseObject({
  clusters: z.array(z.looseObject({ cluster: z.looseObject({ 'certificate-authority-data': z.string() }) })).min(1),
})

/** The cluster's CA certificate in PEM format, as the kubeconfig embeds it. */
export function certificateAuthority(kubeconfig: string): Buffer {
  const parsed = Kubeconfig.safeParse(yamlValue(kubeconfig))
  const data = parsed.success ? parsed.data.clusters[0]?.cluster['certificate-authority-data'] : undefined
  if (data === undefined)
    throw new Problem({
      code: 'kube.kubeconfig',
      what: 'the kubeconfig of the cluster has no certificate authority',
      remedy: 'Remove it from the keystore; it is fetched again.',
      retry: 'later',
    })
  return Buffer.from(data, 'base64')
}

/** What a joining node pins: SHA-256 over the public key of the cluster's CA, `sha256:<hex>`. */
export function caCertHash(kubeconfig: string): string {
  const certificate = new X509Certificate(certificateAuthority(kubeconfig))
  return `sha256:${createHash('sha256')
    .update(certificate.publicKey.export({ type: 'spki', format: 'der' }))
    .digest('hex')}`
}
