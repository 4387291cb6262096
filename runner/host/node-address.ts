import { shellScript } from './shell-script.ts'

export const NODE_ADDRESS = shellScript('host/scripts/node-address.sh')
