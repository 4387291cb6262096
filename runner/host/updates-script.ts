import { shellScript } from './shell-script.ts'

export const LOOK_FOR_UPDATES = shellScript('host/scripts/list-updates.sh')
export const UPDATE = shellScript('host/scripts/update-packages.sh')

export const RESTART = 'touch /run/slipway-restart && systemctl reboot'
export const RESTARTED = '[ ! -e /run/slipway-restart ]'
