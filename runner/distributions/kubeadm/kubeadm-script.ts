import { GUARD } from '../../host/fence.ts'
import { RUNTIME_SOCKET, START_RUNTIME } from '../../host/runtime-socket.ts'
import { ONLY_CUT_OFF, WRITE_FILES } from './files.ts'
import { NO_OTHER_NETWORK } from './reset-script.ts'

/** What differs between the scripts that make a node with kubeadm. */
interface Making {
  /** Files that an earlier kubeadm leaves; one of them is enough to reset the host first. */
  readonly leftovers: readonly string[]
  /** Lines before kubeadm's leftovers are looked at. */
  readonly first?: string
  /** Runs kubeadm with the file `$config`. */
  readonly command: string
  /** Whether the node's files are written before kubeadm or after it, when its credentials are there. */
  readonly files: 'before' | 'after'
}

/**
 * Has kubeadm make a node of a host, once: the note `joined` says that it ended well. What we began and did not end is
 * reset first, and nothing else ever is. The configuration holds a token and exists only in memory and only while
 * kubeadm runs. Expects FENCE, MARK, CONFIG and FILES as shell variables.
 */
export function kubeadmScript({ leftovers, first = '', command, files }: Making): string {
  return `
set -eu
${GUARD}
${RUNTIME_SOCKET}
# A kubeadm that goes on although its connection was lost is waited for, never reset under its feet.
exec 9> /var/lib/slipway/kubeadm.lock
flock -w 600 9 || { echo "kubeadm is still running on this host" >&2; exit 1; }
${first}
if [ ! -e /var/lib/slipway/joined ]; then
  ${START_RUNTIME}
  if ${leftovers.map((path) => `[ -e ${path} ]`).join(' || ')}; then
    if [ -z "$owner" ]; then echo "kubeadm files of somebody else are here" >&2; exit 91; fi
    ${ONLY_CUT_OFF}
    kubeadm reset -f --cri-socket "$socket" >/dev/null
    # Its files only: containerd ends itself when the folder is gone.
    rm -rf /etc/cni/net.d/*
  fi
  ${NO_OTHER_NETWORK}
  printf '%s\\n' "$MARK" > /var/lib/slipway/cluster
  date -u +%FT%TZ > /var/lib/slipway/making
  # A restore that was begun here and given up: what is made now is no part of it, and must not be taken for one.
  rm -f /var/lib/slipway/restoring
  ${files === 'before' ? WRITE_FILES : ''}
  mkdir -p /run/slipway
  chmod 0700 /run/slipway
  config=/run/slipway/kubeadm.yaml
  trap 'rm -f "$config"' EXIT
  ( umask 077; printf '%s' "$CONFIG" > "$config" )
  ${command}
  ${files === 'after' ? WRITE_FILES : ''}
  date -u +%FT%TZ > /var/lib/slipway/joined
fi
rm -f /var/lib/slipway/making /var/lib/slipway/restoring
`
}
