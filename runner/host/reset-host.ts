import { Problem } from '../../src/core/model/problem.ts'
import type { Action } from '../executor/action.ts'
import { markIn, trustsAnotherCa } from '../facts/cluster-ca.ts'
import type { Lan } from '../clients/lan.ts'
import { distributionOf } from '../distributions/registry.ts'
import { virtualIp } from './virtual-ip.ts'
import { scriptProblem } from './script-problem.ts'
import { shellScript } from './shell-script.ts'

/** kubeadm asks etcd to let go of a control plane for up to two minutes, and goes on without an answer. */
const TIMEOUT_MS = 10 * 60_000
const LOOK_TIMEOUT_MS = 60_000

const LOOK = shellScript('host/scripts/inspect-reset.sh')

export const resetHost: Action<'reset-host', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan, context) {
    const { machine } = step.target
    const result = await lan.remote.run(step.target, LOOK, {}, { timeoutMs: LOOK_TIMEOUT_MS, signal: context.signal })
    if (result.exit !== 0) throw scriptProblem(machine, `looking at ${machine}`, result, HINT)
    const mark = markIn(result.stdout)
    if (mark !== '' && mark !== step.mark)
      throw new Problem({
        code: 'host.another-cluster',
        what: `${machine} carries the mark ${mark}, so it is not this cluster's to give back`,
        where: machine,
        remedy: `Take ${machine} out of the spec: nothing is done to it then.`,
        retry: 'later',
      })
    // Its owner has used it again since, and a reset by hand leaves our mark there.
    if (trustsAnotherCa(result.stdout, lan)) return 'done'
    return /^ours=yes$/m.test(result.stdout) ? 'needed' : 'done'
  },
  async apply(step, lan, context) {
    const { machine } = step.target
    const { nodes } = distributionOf(lan.spec)
    context.progress(nodes.resetProgress)
    const result = await lan.remote.run(
      step.target,
      nodes.resetHostScript,
      { FENCE: String(lan.fence), MARK: step.mark, DIALED: step.target.address, VIP: virtualIp(lan.spec) },
      { timeoutMs: TIMEOUT_MS, signal: context.signal },
    )
    if (result.exit !== 0) throw scriptProblem(machine, `giving ${machine} back`, result, HINT)
    lan.keys.forgetHostKey(machine)
  },
}

const HINT = {
  code: 'host.reset',
  remedy: 'Mend what it names on the machine, or take the machine out of the spec, then comment `/slipway apply`.',
} as const
