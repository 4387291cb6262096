import { EXIT } from './exit-status.ts'
import { shellScript } from './shell-script.ts'

export const { CHECKSUM_MISMATCH } = EXIT

export const DOWNLOADS = shellScript('host/scripts/downloads.sh')
