import { createHash, X509Certificate } from 'node:crypto'
import * as z from 'zod'
import { Problem } from '../../src/core/base/problem.ts'
import { tryYaml } from '../../src/core/base/yaml-documents.ts'

const Kubeconfig = z.looseObject({
  clusters: z.array(z.looseObject({ cluster: z.looseObject({ 'certificate-authority-data': z.string() }) })).min(1),
})

/** The cluster's CA certificate in PEM format, as the kubeconfig embeds it. */
export function certificateAuthority(kubeconfig: string): Buffer {
  const parsed = Kubeconfig.safeParse(tryYaml(kubeconfig))
  const data = parsed.success ? parsed.data.clusters[0]?.cluster['certificate-authority-data'] : undefined
  if (data === undefined)
    throw new Problem({
      code: 'kube.kubeconfig',
      what: "the cluster's kubeconfig has no CA certificate",
      remedy: "Delete the kubeconfig from the runner's keystore. The runner then fetches it again.",
      retry: 'later',
    })
  return Buffer.from(data, 'base64')
}

/** The CA pin for `kubeadm join`: the SHA-256 of the CA's public key, as `sha256:<hex>`. */
export function caCertHash(kubeconfig: string): string {
  const certificate = new X509Certificate(certificateAuthority(kubeconfig))
  return `sha256:${createHash('sha256')
    .update(certificate.publicKey.export({ type: 'spki', format: 'der' }))
    .digest('hex')}`
}
