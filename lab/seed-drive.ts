import { mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { runCommand } from './command.ts'
import type { Seed } from './seed.ts'

/**
 * Writes a cloud-init ISO with the same command and arguments as Proxmox VE.
 * @param file - The output path. `<file>.making` is used as a temporary directory. @see
 * https://git.proxmox.com/?p=qemu-server.git;a=blob;f=src/PVE/QemuServer/Cloudinit.pm
 */
export async function writeSeedDrive(file: string, { userData, metaData, networkConfig }: Seed): Promise<void> {
  const making = `${file}.making`
  rmSync(making, { recursive: true, force: true })
  mkdirSync(making, { recursive: true, mode: 0o700 })
  const files = { 'user-data': userData, 'network-config': networkConfig, 'meta-data': metaData }
  for (const [name, text] of Object.entries(files)) writeFileSync(`${making}/${name}`, text, { mode: 0o600 })
  const names = Object.keys(files).map((name) => `${making}/${name}`)
  await runCommand('genisoimage', '-quiet', '-iso-level', '3', '-R', '-V', 'cidata', '-o', `${making}/drive`, ...names)
  renameSync(`${making}/drive`, file)
  rmSync(making, { recursive: true, force: true })
}
