import { shellScript } from './shell-script.ts'

export const ARCHITECTURE = shellScript('host/scripts/architecture.sh')
