import { Problem } from '../../src/core/model/problem.ts'
import type { Action } from '../executor/action.ts'
import { parseOwnerMark, trustsAnotherCa } from './cluster-ca.ts'
import type { Lan } from '../lan/lan.ts'
import { virtualIp } from './virtual-ip.ts'
import { scriptProblem } from './script-problem.ts'
import { shellScript } from './shell-script.ts'

/** kubeadm tries to remove a control plane's etcd member for up to two minutes, then continues regardless. */
const TIMEOUT_MS = 10 * 60_000
const INSPECT_TIMEOUT_MS = 60_000

const INSPECT = shellScript('host/scripts/inspect-reset.sh')

export const resetHost: Action<'reset-host', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan, context) {
    const { machine } = step.target
    const result = await lan.remote.run(
      step.target,
      INSPECT,
      {},
      { timeoutMs: INSPECT_TIMEOUT_MS, signal: context.signal },
    )
    if (result.exit !== 0) throw scriptProblem(machine, `inspecting ${machine}`, result, HINT)
    const mark = parseOwnerMark(result.stdout)
    if (mark !== '' && mark !== step.mark)
      throw new Problem({
        code: 'host.another-cluster',
        what: `cannot reset ${machine}: it has the ownership marker of another cluster (${mark})`,
        where: machine,
        remedy: `Remove ${machine} from the spec. Slipway then leaves it unchanged.`,
        retry: 'later',
      })
    // The host has joined another cluster since. A manual reset leaves Slipway's marker in place.
    if (trustsAnotherCa(result.stdout, lan)) return 'done'
    return /^ours=yes$/m.test(result.stdout) ? 'needed' : 'done'
  },
  async apply(step, lan, context) {
    const { machine } = step.target
    const { nodes } = lan.distribution
    context.progress(nodes.resetProgress)
    const result = await lan.remote.run(
      step.target,
      nodes.resetHostScript,
      { FENCE: String(lan.fence), MARK: step.mark, DIALED: step.target.address, VIP: virtualIp(lan.spec) },
      { timeoutMs: TIMEOUT_MS, signal: context.signal },
    )
    if (result.exit !== 0) throw scriptProblem(machine, `resetting ${machine}`, result, HINT)
    lan.keys.forgetHostKey(machine)
  },
}

const HINT = {
  code: 'host.reset',
  remedy: 'Fix the reported error on the machine, or remove the machine from the spec. Then comment `/slipway apply`.',
} as const
