import { mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { LabNetwork } from './network.ts'

/**
 * Creates the directory for the disks of a network's machines. The caller owns the network, so anything already there
 * was left by a killed lab and is removed.
 * @param cacheDir - The lab's cache directory.
 * @param group - Names a set of machines on the network that are created and removed together.
 */
export function machinesDirectory(
  cacheDir: string,
  network: LabNetwork,
  group: string,
): { readonly path: string } & Disposable {
  const path = join(cacheDir, 'machines', network.bridge, group)
  const remove = (): void => rmSync(path, { recursive: true, force: true })
  remove()
  mkdirSync(path, { recursive: true, mode: 0o700 })
  return { path, [Symbol.dispose]: remove }
}
