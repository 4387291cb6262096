import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { lockIfFree } from './lock.ts'
import { openNameServer } from './name-server.ts'
import { runCommand } from './command.ts'

/** Maximum number of concurrent labs. */
const NETWORKS = 16

/** An isolated bridge without forwarding or NAT. The host is at `.1` and runs a DNS server for the lab's machines. */
export interface LabNetwork extends AsyncDisposable {
  readonly bridge: string
  /** The host's address. */
  readonly gateway: string
  /** Address of the machine with this number, 2 to 250. */
  address(number: number): string
  /** The DNS server's records: address by name. */
  readonly names: Map<string, string>
}

/**
 * Opens the first free lab network in the RFC 2544 test range. A network left by a killed lab is cleaned up and reused.
 */
export async function openNetwork(): Promise<LabNetwork> {
  for (let number = 0; number < NETWORKS; number++) {
    const bridge = `lab${number}`
    const subnet = `198.18.${number}`
    const held = await lockIfFree(join(tmpdir(), `${bridge}.lock`))
    if (held === undefined) continue
    const parts = new AsyncDisposableStack()
    parts.use(held)
    try {
      if (await exists(bridge)) {
        // An unrelated bridge may have the same name.
        if (!(await runCommand('ip', 'address', 'show', 'dev', bridge)).includes(`inet ${subnet}.1/24 `)) {
          await parts.disposeAsync()
          continue
        }
        await runCommand('ip', 'link', 'delete', bridge)
      }
      await removePods(bridge)
      await runCommand('ip', 'link', 'add', bridge, 'type', 'bridge')
      parts.defer(async () => void (await runCommand('ip', 'link', 'delete', bridge)))
      await runCommand('ip', 'address', 'add', `${subnet}.1/24`, 'dev', bridge)
      await runCommand('ip', 'link', 'set', bridge, 'up')
      const { names } = parts.use(await openNameServer(`${subnet}.1`))
      return {
        bridge,
        gateway: `${subnet}.1`,
        address: (machine) => `${subnet}.${machine}`,
        names,
        [Symbol.asyncDispose]: () => parts.disposeAsync(),
      }
    } catch (error) {
      await parts.disposeAsync()
      throw error
    }
  }
  throw new Error(
    `bridges lab0 to lab${NETWORKS - 1} all exist; remove an unused one, for example with: ip link delete lab0`,
  )
}

async function exists(bridge: string): Promise<boolean> {
  return (await runCommand('ip', '-o', 'link', 'show', 'type', 'bridge')).includes(`: ${bridge}: `)
}

/** Removes the pod networks of a killed lab. */
async function removePods(bridge: string): Promise<void> {
  for (const line of (await runCommand('ip', 'netns', 'list')).split('\n')) {
    const name = line.split(' ')[0] ?? ''
    if (name.startsWith(`${bridge}-pod`)) await runCommand('ip', 'netns', 'delete', name)
  }
}
