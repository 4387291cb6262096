import { shellScript } from './shell-script.ts'

export const RUNTIME_SOCKET = shellScript('host/scripts/runtime-socket.sh')
export const START_RUNTIME = shellScript('host/scripts/start-runtime.sh')
