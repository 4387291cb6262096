import { providerOf } from '../../../src/core/providers/index.ts'
import type { Machine } from '../../../src/core/spec/cluster-spec.ts'
import type { HostFixes } from '../host-fixes.ts'

/** The guest agent that the machine's provider needs. */
export function guestAgentPackages(machine: Machine, fixes: HostFixes): readonly string[] {
  return fixes.has('guest-agent') ? providerOf(machine).guest.packages : []
}
