import type { Socket } from 'node:net'
import type { Connection } from 'ssh2'

/** The underlying TCP socket, which ssh2 does not expose. */
export const socketOf = (connection: Connection): Socket => (connection as unknown as { readonly _sock: Socket })._sock
