import { isProblem, Problem } from '../../src/core/base/problem.ts'
import { ownerMark } from '../../src/core/model/owner-mark.ts'
import type { Step } from '../../src/core/model/step.ts'
import type { SshTarget } from '../../src/core/model/steps/host.ts'
import { providerOf } from '../../src/core/providers/index.ts'
import type { Action, ActionContext } from '../executor/action.ts'
import { INSPECT_OWNER, parseOwnerMark, trustsAnotherCa } from '../host/cluster-ca.ts'
import type { Lan } from '../lan/lan.ts'
import { isLeaving } from './node-mark.ts'
import { kubeletAlive } from '../host/kubelet-alive.ts'
import { assertNoLastReplica } from './volume-gate.ts'
import { assertNoVolumeInTransit, forgetVolumesOn } from './volumes/journal.ts'
import { assertNoVolumeLeftBehind } from './volumes/left-behind.ts'
import { inspectionFailure, runScript } from '../host/run-script.ts'

const TIMEOUT_MS = 10 * 60_000
const INSPECT_TIMEOUT_MS = 60_000
/** The machine is gone, and a host with another key has its address. */
const OTHER_HOST = Symbol('other host')

export const removeNode: Action<'remove-node', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan, context) {
    const node = await (await lan.kube()).get({ apiVersion: 'v1', kind: 'Node', name: step.node })
    if (node !== undefined || (await isMarked(step, lan, context))) return 'needed'
    return (await lan.distribution.nodes.hasEtcdMember(step, lan, context)) ? 'needed' : 'done'
  },
  async apply(planned, lan, context) {
    await assertMachineLost(planned, lan, context)
    // A machine that stays in the spec is only rejoining: its disks are either kept or already gone.
    if (!lan.spec.machines.some(({ name }) => name === planned.node))
      await assertNoLastReplica(planned.node, await lan.kube())
    await assertNoVolumeInTransit(await lan.kube(), planned.node)
    await assertNoVolumeLeftBehind(await lan.kube(), lan.spec, planned.node)
    const step = await withOwnTarget(planned, lan, context)
    await lan.distribution.nodes.remove(step, lan, context)
    if (!lan.spec.machines.some(({ name }) => name === planned.node))
      await forgetVolumesOn(await lan.kube(), planned.node)
  },
}

/** True if the host still has this cluster's marker. An unreachable host counts as clean. */
async function isMarked({ target }: Step<'remove-node'>, lan: Lan, context: ActionContext): Promise<boolean> {
  const output = target === undefined ? undefined : await inspectOwner(target, lan, context)
  if (target === undefined || typeof output !== 'string' || trustsAnotherCa(output, lan)) return false
  return parseOwnerMark(output) === ownerMark(lan.spec, target.machine)
}

/** Drops the step's SSH target if the host has since joined another cluster, or is another host, so that it is not reset. */
async function withOwnTarget(
  step: Step<'remove-node'>,
  lan: Lan,
  context: ActionContext,
): Promise<Step<'remove-node'>> {
  const { target, ...rest } = step
  const output = target === undefined ? undefined : await inspectOwner(target, lan, context)
  if (output === undefined || (output !== OTHER_HOST && !trustsAnotherCa(output, lan))) return step
  const reason = output === OTHER_HOST ? 'no longer responds with its host key' : 'now belongs to another cluster'
  context.progress(`${step.node} ${reason} and is not reset`)
  return rest
}

/** The host's ownership marker and trusted CA. `undefined` if it is unreachable. */
async function inspectOwner(
  target: SshTarget,
  lan: Lan,
  { signal }: ActionContext,
): Promise<string | typeof OTHER_HOST | undefined> {
  const options = { timeoutMs: INSPECT_TIMEOUT_MS, signal, failure: inspectionFailure(target.machine) }
  return await runScript(lan, target, INSPECT_OWNER, options).catch((error: unknown) => {
    if (isProblem(error, 'ssh.unreachable')) return undefined
    if (isProblem(error, 'ssh.host-key-changed')) return OTHER_HOST
    throw error
  })
}

/**
 * A VM that is still in the spec is removed only because it is lost or its removal had already started. If its kubelet
 * is alive, the VM exists and the runner just cannot see it.
 */
async function assertMachineLost({ node }: Step<'remove-node'>, lan: Lan, context: ActionContext): Promise<void> {
  const machine = lan.spec.machines.find(({ name }) => name === node)
  if (machine === undefined || providerOf(machine).infrastructure === undefined) return
  const object = await (await lan.kube()).get({ apiVersion: 'v1', kind: 'Node', name: node })
  if ((object !== undefined && isLeaving(object)) || !(await kubeletAlive(node, lan, context))) return
  throw new Problem({
    code: 'kube.node-alive',
    what: `${node} was planned for removal because Proxmox lists no VM for it, but its kubelet is alive`,
    where: node,
    remedy: "Move the VM back into its pool so that the runner's token can see it.",
    next: 'plan',
    retry: 'later',
  })
}
