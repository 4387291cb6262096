import { accessSync, constants } from 'node:fs'
import type { DiskImage } from './disk-image.ts'
import { runCommandWith } from './command.ts'

/** With working KVM, a kernel that has no disk panics within two seconds. */
const PROBE_MS = 10_000
/** QEMU arguments for each accelerator. */
const ACCELERATORS = {
  kvm: ['-accel', 'kvm', '-cpu', 'host'],
  // The translation cache is ample for two vCPUs. The CPU model is old enough to be fully emulated and new enough for
  // the AES instructions that OpenSSH uses.
  tcg: ['-accel', 'tcg,thread=multi,tb-size=512', '-cpu', 'Westmere'],
} as const
export type Accelerator = keyof typeof ACCELERATORS

let found: Promise<Accelerator> | undefined

/**
 * Detects whether KVM works or guests must be emulated, once per process. The presence of /dev/kvm is not enough,
 * because some hosts offer one that only runs their own kernels, so this boots the image's kernel.
 */
export function detectAccelerator(image: DiskImage): Promise<Accelerator> {
  return (found ??= probe(image))
}

export const acceleratorArgs = (kind: Accelerator): readonly string[] => ACCELERATORS[kind]

async function probe({ kernel }: DiskImage): Promise<Accelerator> {
  try {
    accessSync('/dev/kvm', constants.R_OK | constants.W_OK)
    const said = await runCommandWith(
      { timeoutMs: PROBE_MS },
      'qemu-system-x86_64',
      ...ACCELERATORS.kvm,
      ...'-m 256 -nodefaults -display none -no-reboot -serial stdio'.split(' '),
      '-kernel',
      kernel,
      '-append',
      'console=ttyS0 panic=-1',
    )
    return said.includes('Kernel panic') ? 'kvm' : 'tcg'
  } catch {
    return 'tcg'
  }
}
