/** The exit codes that `sops` uses for the same errors, so that existing scripts keep working. */
const STATUS: Readonly<Record<string, number>> = {
  'sops.no-config': 61,
  'sops.mac-mismatch': 51,
  'sops.mac-missing': 52,
  'sops.no-recipients': 111,
  'sops.no-rule': 111,
  'sops.no-identity': 128,
  'sops.bad-identity': 128,
  'secrets.unchanged': 200,
  'sops.already-sealed': 203,
}

export function exitStatus(code: string): number {
  return STATUS[code] ?? 1
}

/** Exit code descriptions for the command reference. */
export const SOPS_EXITS: Readonly<Record<number, string>> = {
  0: 'success',
  1: 'an error occurred; any other files were still processed',
  51: 'the MAC does not match',
  52: 'the MAC is missing',
  128: 'no available identity can decrypt the file',
}
