import { daysUntil } from '../../../src/core/health/certificates.ts'
import { ownerMark } from '../../../src/core/model/owner-mark.ts'
import { tryScript } from '../../host/run-script.ts'
import { recordTokens } from './tokens.ts'
import { targetOf } from '../../host/ssh-target.ts'
import { endpointUrl, readKubeconfig, withServerUrl } from '../../clients/kubeconfig.ts'
import type { Lan } from '../../lan/lan.ts'
import { earliestCertificateExpiry } from '../../facts/certificates.ts'
import { shellScript } from '../../host/shell-script.ts'

/**
 * At startup, K3s renews certificates that expire within this many days.
 * @see https://docs.k3s.io/cli/certificate
 */
const RENEWED_BEFORE_DAYS = 120
const READ_TIMEOUT_MS = 30_000

export const READ_CREDENTIALS = shellScript('distributions/k3s/scripts/read-credentials.sh')

/** Stores the join tokens and the admin kubeconfig that {@link READ_CREDENTIALS} printed. */
export function storeCredentials(stdout: string, { spec, keys }: Lan): void {
  recordTokens(stdout, keys)
  keys.recordKubeconfig(
    withServerUrl(stdout.replaceAll(/^(token|agent-token|ca-hash)=.*\n/gm, ''), endpointUrl(spec.endpoint)),
  )
}

const READ_KUBECONFIG = shellScript('distributions/k3s/scripts/read-kubeconfig.sh')

/**
 * K3s renews the admin kubeconfig on its own, so the runner's copy would expire after a year. When it is about to, this
 * fetches a newer one from a server.
 */
export async function renewK3sCredentials(lan: Lan): Promise<void> {
  const { spec, keys, clock } = lan
  const stored = keys.kubeconfig()
  if (stored === undefined) return
  const until = earliestCertificateExpiry('', stored)
  if (until === undefined || daysUntil(until, clock.now()) > RENEWED_BEFORE_DAYS) return
  for (const machine of spec.machines.filter(({ role }) => role === 'control-plane')) {
    const { stdout } = await tryScript(lan, targetOf(machine, lan), READ_KUBECONFIG, {
      timeoutMs: READ_TIMEOUT_MS,
      parameters: { MARK: ownerMark(spec, machine.name) },
      tolerate: 'all',
    })
    if (storeKubeconfigIfNewer(stdout, lan)) return
  }
}

/**
 * Stores a server's admin kubeconfig if it expires later than the stored one.
 * @param admin - The kubeconfig as K3s writes it, pointing at localhost.
 */
export function storeKubeconfigIfNewer(admin: string, { spec, keys }: Pick<Lan, 'spec' | 'keys'>): boolean {
  const until = earliestCertificateExpiry('', admin)
  const stored = keys.kubeconfig()
  if (until === undefined || until <= (earliestCertificateExpiry('', stored) ?? '')) return false
  keys.recordKubeconfig(
    withServerUrl(admin, stored === undefined ? endpointUrl(spec.endpoint) : readKubeconfig(stored).server),
  )
  return true
}
