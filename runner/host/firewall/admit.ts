import type { Step } from '../../../src/core/model/step.ts'
import type { Lan } from '../../lan/lan.ts'
import type { ActionContext } from '../../executor/action.ts'
import { runScript, tryScript } from '../run-script.ts'
import { shellScript } from '../shell-script.ts'
import { additionalRules } from './nftables.ts'

const TIMEOUT_MS = 60_000
const ADMIT = shellScript('host/firewall/scripts/admit.sh')

/** Opens a leaving host's firewall to the new machines. A failure is only reported: a broken host must still be drained. */
export async function admitNewMachines({ admit }: Step<'drain-node'>, lan: Lan, context: ActionContext): Promise<void> {
  if (admit === undefined) return
  const { target, mark, rules } = admit
  const result = await tryScript(lan, target, ADMIT, {
    timeoutMs: TIMEOUT_MS,
    signal: context.signal,
    mark,
    parameters: { RULES: additionalRules(rules) },
    tolerate: 'all',
  })
  if (result.exit !== 0) context.progress(`could not open the firewall of ${target.machine} to the new machines`)
}

/** Opens a leaving control plane's firewall to its successors, which could not join etcd otherwise. */
export async function admitSuccessors(
  step: Step<'admit-control-plane'>,
  lan: Lan,
  context: ActionContext,
): Promise<void> {
  const { target, mark, rules } = step
  if (rules.length === 0) return
  await runScript(lan, target, ADMIT, {
    timeoutMs: TIMEOUT_MS,
    signal: context.signal,
    mark,
    parameters: { RULES: additionalRules(rules) },
    failure: {
      operation: `opening the firewall of ${target.machine} to the new machines`,
      code: 'host.admit',
      remedy: `Check \`nft list table inet slipway\` on ${target.machine}.`,
      next: 'apply',
    },
  })
}
