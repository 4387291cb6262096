import { readKubeconfig } from '../clients/kubeconfig.ts'
import type { Lan } from '../clients/lan.ts'

/**
 * Says whose certificates a node trusts, without a program of its own. Prints nothing where there is no node.
 * @see https://docs.k3s.io/cli/certificate for K3s' files
 */
export const AUTHORITY = `
for file in /etc/kubernetes/kubelet.conf /etc/kubernetes/admin.conf; do
  [ -r "$file" ] || continue
  while read -r name value; do if [ "$name" = certificate-authority-data: ]; then echo "authority=$value"; fi; done < "$file"
done
for file in /var/lib/rancher/k3s/server/tls/server-ca.crt /var/lib/rancher/k3s/agent/server-ca.crt; do
  [ -r "$file" ] || continue
  while read -r line; do case "$line" in -----*) ;; *) echo "trusted=$line" ;; esac; done < "$file"
done
`

/** Says whose mark a machine carries, and whose node it is: {@link markIn} and {@link trustsAnotherCa} read it. Changes nothing. */
export const LOOK_FOR_OWNER = `
echo "mark=$(cat /var/lib/slipway/cluster 2>/dev/null)"
${AUTHORITY}
exit 0
`

/**
 * The mark that a machine carries, empty when it has none.
 * @param said - What {@link LOOK_FOR_OWNER} printed.
 */
export function markIn(said: string): string {
  return /^mark=(.*)$/m.exec(said)?.[1]?.trim() ?? ''
}

/**
 * Whether a machine is a node of another cluster, whatever mark it carries: its owner may have used it again since, and a
 * reset by hand leaves our mark there. Nobody can tell without credentials of the cluster.
 * @param said - What {@link AUTHORITY} printed.
 */
export function trustsAnotherCa(said: string, { keys }: Pick<Lan, 'keys'>): boolean {
  const trusted = [...said.matchAll(/^trusted=(.*)$/gm)].map(([, line]) => line).join('')
  const seen = [
    ...[...said.matchAll(/^authority=(.*)$/gm)].map(([, data = '']) => bodyOf(Buffer.from(data, 'base64').toString())),
    trusted,
  ].filter((body) => body !== '')
  const kubeconfig = seen.length === 0 ? undefined : keys.kubeconfig()
  if (kubeconfig === undefined) return false
  const ours = bodyOf(readKubeconfig(kubeconfig).ca)
  return !seen.some((body) => body.includes(ours))
}

function bodyOf(pem: string): string {
  return (/-----BEGIN CERTIFICATE-----([^-]*)/.exec(pem)?.[1] ?? '').replaceAll(/\s/g, '')
}
