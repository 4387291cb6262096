import { Problem } from '../../src/core/base/problem.ts'
import type { BuiltSpec, Machine } from '../../src/core/spec/cluster-spec.ts'
import type { UserStreams } from '../clients/ssh/user-session.ts'
import type { RunnerConfig } from '../config.ts'
import { targetOf } from '../host/ssh-target.ts'
import { withLan } from './lan-session.ts'
import { siteProblems } from './policy/policy.ts'

export interface LoginRequest {
  readonly config: RunnerConfig
  readonly spec: BuiltSpec
  readonly machine: Machine
  /** Absent for the login shell. */
  readonly command: string | undefined
  readonly attach: () => UserStreams
}

/**
 * Gives the user a session on a machine, by the runner's own route, key and pinned host key. It needs no running cluster.
 * @returns the exit status on the machine.
 * @throws Problem `runner.denied`, `cluster.detached`, or from SSH.
 */
export async function logIn({ config, spec, machine, command, attach }: LoginRequest): Promise<number> {
  const [denied] = siteProblems({ name: spec.name, machines: [machine] }, undefined, config)
  if (denied !== undefined) throw denied
  return await withLan(config, spec, { fence: 0 }, (lan) => {
    const target = targetOf(machine, lan)
    if (target.hostKey.from === 'recorded' && lan.keys.hostKey(machine.name) === undefined)
      throw new Problem({
        code: 'ssh.host-key-unknown',
        what: `no host key is recorded for ${machine.name} in ${config.state}`,
        remedy: 'Run this on the machine that created the VM: the runner, or where `slipway apply` ran.',
        retry: 'later',
      })
    return lan.remote.userSession(target, command, attach)
  })
}
