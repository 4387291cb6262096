import { EXIT } from './exit-status.ts'
import { shellScript } from './shell-script.ts'

export const { FENCED, NOT_OWNED, UNKNOWN_FORMAT } = EXIT

export const GUARD = shellScript('host/scripts/guard.sh')

/** Holds the format version of /var/lib/slipway. It is not part of the host recipe, so writing it changes no plan. */
export const HOST_FORMAT_FILE = '/var/lib/slipway/format'
