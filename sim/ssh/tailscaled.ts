import type { SimHost } from './host.ts'

/** Tailscale's `BackendState`. */
export type TailnetState = 'NeedsLogin' | 'NeedsMachineAuth' | 'Running' | 'Stopped'

const STATE_FILE = '/var/lib/tailscale/tailscaled.state'

interface Saved {
  readonly nodeKey: string
  readonly wantRunning: boolean
}

export function savedLogin(host: SimHost): Saved | undefined {
  const text = host.disk.text(STATE_FILE)
  return text === undefined ? undefined : (JSON.parse(text) as Saved)
}

export function saveLogin(host: SimHost, saved: Saved | undefined): void {
  if (saved !== undefined) host.disk.put(STATE_FILE, JSON.stringify(saved), 0o600)
  else if (host.disk.find(STATE_FILE) !== undefined) host.disk.remove(STATE_FILE)
}

/** `undefined` while `tailscaled` is not running. */
export function tailnetState(host: SimHost): TailnetState | undefined {
  if (host.unit('tailscaled')?.active !== true) return undefined
  const saved = savedLogin(host)
  const node = saved === undefined ? undefined : host.world.tailnet.node(saved.nodeKey)
  if (saved === undefined || node === undefined || node.expired) return 'NeedsLogin'
  if (!node.approved) return 'NeedsMachineAuth'
  return saved.wantRunning ? 'Running' : 'Stopped'
}

/** The address of `tailscale0`. The interface exists while `tailscaled` is running. */
export function tailnetAddress(host: SimHost): string | undefined {
  const saved = savedLogin(host)
  return saved === undefined || tailnetState(host) !== 'Running'
    ? undefined
    : host.world.tailnet.node(saved.nodeKey)?.address
}

/** Simulates installing the `tailscale` package. */
export function installTailscale(host: SimHost): void {
  for (const path of ['/usr/bin/tailscale', '/usr/sbin/tailscaled']) host.disk.program(path)
  host.startUnit(host.addUnit('tailscaled.service', true, '/usr/sbin/tailscaled'))
}
