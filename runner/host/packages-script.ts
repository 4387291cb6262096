import { EXIT } from './exit-status.ts'
import { shellScript } from './shell-script.ts'

export const { KEY_EXPIRED, NO_VERSION, REMOVES_OTHERS } = EXIT

export const HELPERS = shellScript('host/scripts/helpers.sh')
export const REPOSITORIES = shellScript('host/scripts/repositories.sh')
export const PACKAGES = shellScript('host/scripts/packages.sh')
