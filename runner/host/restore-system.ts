import { shellScript } from './shell-script.ts'

export const HAND_BACK = shellScript('host/scripts/restore-system.sh')
