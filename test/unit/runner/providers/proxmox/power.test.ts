import { expect, test, vi } from 'vitest'
import type { Lan } from '../../../../../runner/lan/lan.ts'
import type { ProxmoxApi, ProxmoxVm } from '../../../../../runner/providers/proxmox/api.ts'
import { powerOn, shutDown } from '../../../../../runner/providers/proxmox/power.ts'

const OFF = { vmid: 401, node: 'pve1', running: false } as ProxmoxVm
const context = { progress: () => undefined, signal: new AbortController().signal, deadline: 600_000 }

/** A Proxmox whose tasks end with a warning and leave the VM in this state. */
function proxmox(after: ProxmoxVm) {
  let now = 0
  const sleep = vi.fn<(ms: number) => Promise<void>>(async (ms) => void (now += ms))
  const change = vi.fn<ProxmoxApi['change']>(async (_method, _path, _body, { warn }) => warn?.('no EFI disk'))
  const api = { change, findVm: async () => after } as unknown as ProxmoxApi
  return { api, change, sleep, lan: { clock: { now: () => now, sleep } } as unknown as Lan }
}

test('reports the warnings of a start and of a shutdown, as progress if nothing else shows them', async () => {
  const lines: string[] = []
  const starting = proxmox({ ...OFF, running: true })
  await powerOn(starting.api, OFF, starting.lan, { ...context, warn: (text) => lines.push(`! ${text}`) })
  const stopping = proxmox(OFF)
  await shutDown(stopping.api, OFF, 60, stopping.lan, { ...context, progress: (text) => lines.push(text) })
  expect(lines).toEqual(['! no EFI disk', 'no EFI disk'])
})

test.each([
  ['started', 1],
  ['error', 0],
])('does not wait for a VM that the HA manager gives up on, from state %s', async (haState, requests) => {
  const { api, change, sleep, lan } = proxmox({ ...OFF, haState: 'error' })
  await expect(powerOn(api, { ...OFF, haState }, lan, context)).rejects.toMatchObject({
    code: 'proxmox.vm-off',
    remedy: expect.stringContaining('ha-manager set vm:401 --state disabled'),
  })
  expect(change).toHaveBeenCalledTimes(requests)
  expect(sleep).not.toHaveBeenCalled()
})
