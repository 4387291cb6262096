import { GUARD, NOT_OWNED } from '../../host/fence.ts'
import { FOREIGN_K3S } from '../../host/foreign-k3s.ts'

/**
 * What comes before every change of K3s on a host: it is ours, nobody newer works on it, K3s on it is nobody else's and is
 * installed, and no other script starts it meanwhile (descriptor 9 holds the lock to the script's end). Defines `fail`.
 * Expects FENCE and MARK.
 */
export const OWN_K3S_HOST = `
${GUARD}
${FOREIGN_K3S}
fail() { echo "error: $1" >&2; exit 1; }
if foreign_k3s; then exit ${NOT_OWNED}; fi
[ -x /usr/local/bin/k3s ] || fail "/usr/local/bin/k3s is missing; the host is not prepared"
exec 9> /var/lib/slipway/k3s.lock
flock -w 600 9 || fail "K3s is still being started on this host"
`
