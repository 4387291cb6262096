import { freePorts } from '../../lab/free-ports.ts'

/** A port for a program that cannot choose one itself, or that must keep it across a restart. */
export async function freePort(address = '127.0.0.1'): Promise<number> {
  return (await freePorts(address, 1))[0]!
}
