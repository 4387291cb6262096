import { NODE_ADDRESS } from './node-address.ts'
import { shellScript } from './shell-script.ts'

/** Succeeds on Tailscale's status of a machine that has a login, be it one that has ended or waits for approval. */
export const HAS_LOGIN = `grep -q '^[[:space:]]*"HaveNodeKey": *true'`

export const TAILNET_STATE = shellScript('host/scripts/tailnet-state.sh')

export const LEAVE_TAILNET = shellScript('host/scripts/leave-tailnet.sh')
