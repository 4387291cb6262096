import type { Machines } from '../../../../sim/machine.ts'
import { GUIDE_TOKEN } from '../../../../sim/proxmox/guide-token.ts'
import { simProxmox } from '../../../../sim/proxmox/proxmox.ts'
import { send } from '../../../unit/sim/proxmox-call.ts'
import { differences } from './compare.ts'
import { ADMIN_ACTIONS, NODE } from './node.ts'
import { recordings, upidOf, type Recorded, type Release } from './recordings.ts'

export const INSTANT = { now: () => 1_798_264_000_000, sleep: async () => undefined, work: async () => undefined }

/**
 * Sends every recorded request of a release to one simulator, in order, and returns the differences by request.
 *
 * The recorded tasks ran concurrently, so a simulated task is held until the recording shows its end or its effect. A
 * response must therefore match a state in which each running task has either not begun or finished.
 * @param forcedFailures - Requests whose task is made to fail as recorded, so that the state stays in step.
 */
export async function replay(release: Release, forcedFailures: ReadonlySet<string>, machines?: Machines) {
  const recorded = recordings(release)
  const token: { id: string; secret: string; privileges: Record<string, readonly string[]> } = { ...GUIDE_TOKEN }
  const gates = new Map<string, PromiseWithResolvers<void>>()
  await using pve = await simProxmox({
    ...NODE,
    release: release === '9.2' ? '9' : '8',
    clock: INSTANT,
    tokens: [token],
    ...(machines && { machines }),
    beforeTask({ upid }) {
      const gate = Promise.withResolvers<void>()
      gates.set(upid, gate)
      return gate.promise
    },
  })
  const { control } = pve
  /** The simulator's UPIDs and config digests, by the recorded ones. */
  const twins = new Map<unknown, string>()
  /** Held tasks by recorded UPID. `subject` is the VM id or the file that the task changes. */
  const held = new Map<string, { subject: string; failure: string | undefined }>()

  async function finish(upid: string): Promise<void> {
    const task = held.get(upid)
    if (task === undefined) return
    held.delete(upid)
    const simulated = control.tasks().find((one) => one.upid === twins.get(upid))!
    if (simulated.exitstatus !== undefined) return
    const gate = gates.get(simulated.upid)!
    if (task.failure === undefined) gate.resolve()
    else gate.reject(new Error(task.failure))
    while (simulated.exitstatus === undefined) await new Promise(setImmediate)
  }

  async function finishTasksNamedIn(text: string): Promise<void> {
    const names = text.split(/[^\w.+-]+/)
    for (const [upid, { subject }] of held) if (names.includes(subject)) await finish(upid)
  }

  async function exchange(entry: Recorded): Promise<readonly string[]> {
    const { id, method, request, status, reason, response } = entry
    const path = entry.path.replace(/UPID[^/]+/, () => encodeURIComponent(twins.get(upidOf(entry)) ?? ''))
    const digest = twins.get(request?.['digest']) ?? request?.['digest']
    const body = request && JSON.stringify({ ...request, digest })
    const authorization = status === 401 ? `PVEAPIToken=${token.id}=wrong` : pve.authorization
    const answer = await send(pve, method, path, body, 'application/json', authorization)
    if (typeof response.data?.digest === 'string') twins.set(response.data.digest, answer.data?.digest)
    const upid = upidOf(entry)
    if (method !== 'GET' && upid !== undefined && answer.status === 200) {
      twins.set(upid, answer.data)
      const end = recorded.findLast((one) => upidOf(one) === upid && one.path.endsWith('/status'))
      const failure = forcedFailures.has(id) ? end?.response.data.exitstatus : undefined
      held.set(upid, { subject: String(request?.['newid'] ?? upid.split(':')[6]), failure })
    }
    const { data, message = '', errors = {} } = response
    // A task's effect can show a moment before its end does.
    const endedEarly = data?.status === 'running' && upid !== undefined && !held.has(upid)
    const expected = { status, reason, message, errors, data }
    const actual = endedEarly
      ? { ...answer, data: { ...answer.data, status: 'running', exitstatus: undefined } }
      : answer
    return differences(path, expected, actual)
  }

  const found: Record<string, readonly string[]> = {}
  for (const entry of recorded) {
    if (entry.id.endsWith('/0')) for (const upid of held.keys()) await finish(upid)
    await ADMIN_ACTIONS[release][entry.id]?.({ control, recorded, grant: (all) => void (token.privileges = all) })
    const upid = upidOf(entry)
    if (upid !== undefined && entry.response.data.status === 'stopped') await finish(upid)
    let result = await exchange(entry)
    if (result.length > 0 && entry.method === 'GET' && upid === undefined) {
      await finishTasksNamedIn(`${entry.path} ${result.map((text) => text.split(': recorded')[0]).join(' ')}`)
      result = await exchange(entry)
    }
    if (result.length > 0) found[entry.id] = result
  }
  return { compared: recorded.length, found }
}
