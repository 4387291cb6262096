import { Problem } from '../../../src/core/base/problem.ts'
import type { Machine } from '../../../src/core/spec/cluster-spec.ts'
import { sshFingerprint } from '../../../src/secrets/ssh-key.ts'
import { discoverHostKey } from '../../host/discover-host-key.ts'
import { inspectionFailure, outputField, runScript } from '../../host/run-script.ts'
import { shellScript } from '../../host/shell-script.ts'
import { targetOf } from '../../host/ssh-target.ts'
import type { Lan } from '../../lan/lan.ts'
import { mapHosts } from '../diagnose/check.ts'

const LOGIN_TIMEOUT_MS = 30_000
const READ_FENCE = shellScript('workflows/recover/scripts/read-fence.sh')

/** The VM was created or rebuilt after the backup. */
const OUTDATED_HOST_KEY: ReadonlySet<string> = new Set(['ssh.host-key-unknown', 'ssh.host-key-changed'])

export type ReachedMachine =
  | {
      readonly name: string
      readonly state: 'reached'
      readonly fence: number
      /** The fingerprint of a host key that is not in the backup or the spec. */
      readonly newHostKey?: string
    }
  | { readonly name: string; readonly state: 'refused' | 'unreachable'; readonly why: string }

/** Logs in to every machine, and records the host keys that the backup lacks. Changes nothing on the machines. */
export function reachMachines(lan: Lan): Promise<readonly ReachedMachine[]> {
  return mapHosts(lan.spec.machines, (machine) =>
    reach(machine, lan).catch((error: unknown): ReachedMachine => {
      if (!(error instanceof Problem) || !/^(?:ssh\.|host\.|proxmox\.vm-not-ours$)/.test(error.code)) throw error
      return { name: machine.name, state: error.code === 'ssh.login' ? 'refused' : 'unreachable', why: error.what }
    }),
  )
}

async function reach(machine: Machine, lan: Lan): Promise<ReachedMachine> {
  const { name } = machine
  const target = targetOf(machine, lan)
  const readFence = async (): Promise<number> => {
    const options = { timeoutMs: LOGIN_TIMEOUT_MS, failure: inspectionFailure(name) }
    const stdout = await runScript(lan, target, READ_FENCE, options)
    return Number(/^\d{1,12}$/.exec(outputField(stdout, 'fence'))?.[0] ?? 0)
  }
  try {
    return { name, state: 'reached', fence: await readFence() }
  } catch (error) {
    if (!(error instanceof Problem && OUTDATED_HOST_KEY.has(error.code) && target.hostKey.from === 'recorded'))
      throw error
  }
  const found = await discoverHostKey(machine, lan)
  if (found.state === 'failed') throw found.problem
  if (found.state === 'offline')
    return { name, state: 'unreachable', why: `no SSH server responds at ${target.address}` }
  lan.keys.recordHostKey(name, found.key)
  return { name, state: 'reached', fence: await readFence(), newHostKey: await sshFingerprint(found.key) }
}
