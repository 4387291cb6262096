import { readKubeconfig } from '../clients/kubeconfig.ts'
import type { Lan } from '../lan/lan.ts'
import { shellScript } from './shell-script.ts'

export const INSPECT_OWNER = shellScript('host/scripts/owner/inspect-owner.sh')

/**
 * The host's ownership marker, or an empty string if it has none.
 * @param output - The output of {@link INSPECT_OWNER}.
 */
export function parseOwnerMark(output: string): string {
  return /^mark=(.*)$/m.exec(output)?.[1]?.trim() ?? ''
}

/**
 * True if a host is a node of another cluster, regardless of its marker. A manual reset leaves the marker in place, and
 * the user may have reused the host since. Always false without this cluster's kubeconfig.
 * @param output - The output of `scripts/owner/trusted-ca.sh`.
 */
export function trustsAnotherCa(output: string, { keys }: Pick<Lan, 'keys'>): boolean {
  const trusted = [...output.matchAll(/^trusted=(.*)$/gm)].map(([, line]) => line).join('')
  const observed = [
    ...[...output.matchAll(/^authority=(.*)$/gm)].map(([, data = '']) =>
      bodyOf(Buffer.from(data, 'base64').toString()),
    ),
    trusted,
  ].filter((body) => body !== '')
  const kubeconfig = observed.length === 0 ? undefined : keys.kubeconfig()
  if (kubeconfig === undefined) return false
  const ours = bodyOf(readKubeconfig(kubeconfig).ca)
  return !observed.some((body) => body.includes(ours))
}

function bodyOf(pem: string): string {
  return (/-----BEGIN CERTIFICATE-----([^-]*)/.exec(pem)?.[1] ?? '').replaceAll(/\s/g, '')
}
