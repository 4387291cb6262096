import type { HostFacts } from '../../src/core/model/facts.ts'
import { targetOf } from '../host/ssh-target.ts'
import type { Lan } from '../lan/lan.ts'
import { tryScript } from '../host/run-script.ts'
import { hasJoined } from '../../src/core/model/membership.ts'

const READ_TIMEOUT_MS = 30_000

/**
 * Fetches the admin credentials from a control plane, for a runner that did not create the cluster or has lost its
 * state directory. Uses only a machine with the expected host key and this cluster's marker.
 * @param hosts - Current host facts by machine name.
 */
export async function fetchCredentials(lan: Lan, hosts: ReadonlyMap<string, HostFacts | undefined>): Promise<void> {
  const { machines } = lan.spec
  const { facts } = lan.distribution
  for (const machine of machines) {
    if (machine.role !== 'control-plane' || !hasJoined(hosts.get(machine.name))) continue
    const options = { timeoutMs: READ_TIMEOUT_MS, tolerate: 'all' } as const
    const { stdout } = await tryScript(lan, targetOf(machine, lan), facts.readCredentialsScript, options)
    if (!stdout.includes('certificate-authority-data')) continue
    facts.storeCredentials(stdout, lan)
    return
  }
}
