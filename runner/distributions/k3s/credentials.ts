import { daysUntil } from '../../../src/core/certificates.ts'
import { ownerMark } from '../../../src/core/model/owner-mark.ts'
import { Problem } from '../../../src/core/model/problem.ts'
import { addressOf, atServer } from './start-k3s.ts'
import { recordTokens } from './tokens.ts'
import { targetOf } from '../../host/ssh-target.ts'
import { readKubeconfig } from '../../clients/kubeconfig.ts'
import type { Lan } from '../../clients/lan.ts'
import { earliestCertificateExpiry } from '../../facts/certificates.ts'
import { shellScript } from '../../host/shell-script.ts'

/** What has fewer days left K3s renews when it starts. @see https://docs.k3s.io/cli/certificate */
const RENEWED_BEFORE_DAYS = 120
const LOOK_TIMEOUT_MS = 30_000

export const READ_CREDENTIALS = shellScript('distributions/k3s/scripts/read-credentials.sh')

/** Stores the join tokens and the admin kubeconfig that {@link READ_CREDENTIALS} printed. */
export function storeCredentials(stdout: string, { spec, keys }: Lan): void {
  recordTokens(stdout, keys)
  keys.recordKubeconfig(
    atServer(stdout.replaceAll(/^(token|agent-token|ca-hash)=.*\n/gm, ''), addressOf(spec.endpoint)),
  )
}

const READ_KUBECONFIG = shellScript('distributions/k3s/scripts/read-kubeconfig.sh')

/**
 * K3s renews the administrator's credentials by itself, so the copy that the runner keeps would end after a year. It is read
 * again from a server that has newer ones.
 */
export async function renewK3sCredentials(lan: Lan): Promise<void> {
  const { spec, keys, clock, remote } = lan
  const kept = keys.kubeconfig()
  if (kept === undefined) return
  const until = earliestCertificateExpiry('', kept)
  if (until === undefined || daysUntil(until, clock.now()) > RENEWED_BEFORE_DAYS) return
  for (const machine of spec.machines.filter(({ role }) => role === 'control-plane')) {
    const { stdout } = await remote
      .run(
        targetOf(machine, lan),
        READ_KUBECONFIG,
        { MARK: ownerMark(spec, machine.name) },
        { timeoutMs: LOOK_TIMEOUT_MS },
      )
      .catch((error: unknown) => {
        if (error instanceof Problem) return { stdout: '' }
        throw error
      })
    if (takeOverCredentials(stdout, lan)) return
  }
}

/**
 * Keeps the administrator's credentials of a server when they last longer than those that are kept.
 * @param admin - The server's own kubeconfig, for use on itself.
 */
export function takeOverCredentials(admin: string, { spec, keys }: Pick<Lan, 'spec' | 'keys'>): boolean {
  const until = earliestCertificateExpiry('', admin)
  const kept = keys.kubeconfig()
  if (until === undefined || until <= (earliestCertificateExpiry('', kept) ?? '')) return false
  keys.recordKubeconfig(atServer(admin, kept === undefined ? addressOf(spec.endpoint) : readKubeconfig(kept).server))
  return true
}
