import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'

/** A port that is free now, for a program that cannot choose one itself. */
export async function freePort(address = '127.0.0.1'): Promise<number> {
  await using server = createServer().listen(0, address)
  await once(server, 'listening')
  return (server.address() as AddressInfo).port
}
