import type { Dial } from './https-agent.ts'

/** Linux gives up on ARP after 3 s, so a free address on the same segment fails before this. */
const PROBE_TIMEOUT_MS = 8_000

/** Whether a device has this address. A refused connection proves that as well as an accepted one. */
export async function isAddressInUse(dial: Dial, address: string, port: number): Promise<boolean> {
  try {
    const socket = await dial(address, port, { timeoutMs: PROBE_TIMEOUT_MS })
    socket.destroy()
    return true
  } catch (error) {
    return isRefusedByTarget(error)
  }
}

/** A proxy that is itself down gives neither the code nor the SOCKS5 reply, so it does not count. */
function isRefusedByTarget(error: unknown): boolean {
  if (!(error instanceof Error)) return false
  return ('code' in error && error.code === 'ECONNREFUSED') || error.message.endsWith('ConnectionRefused')
}
