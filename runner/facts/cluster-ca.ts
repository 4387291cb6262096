import { readKubeconfig } from '../clients/kubeconfig.ts'
import type { Lan } from '../clients/lan.ts'
import { shellScript } from '../host/shell-script.ts'

export const LOOK_FOR_OWNER = shellScript('facts/scripts/inspect-owner.sh')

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
