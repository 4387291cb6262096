import { KUBE_VIP_MANIFEST } from '../../../src/core/distributions/kubeadm/kube-vip.ts'
import { RUNNING_CONTAINER } from './running-container.ts'

/** A pod that ends has thirty seconds for it; its image is there already. */
const LOOKS = 60

/**
 * Functions of scripts that replace or restart kube-vip on a control plane. `another_vip ID` waits until another container
 * of it than this one runs, and still does five seconds later; `restart_vip` does nothing where there is none.
 */
export const KUBE_VIP = `
${RUNNING_CONTAINER}
vip=${KUBE_VIP_MANIFEST}
another_vip() {
  for look in $(seq ${LOOKS}); do
    now=$(running_container kube-vip)
    if [ -n "$now" ] && [ "$now" != "$1" ]; then
      sleep 5
      if [ "$(running_container kube-vip)" = "$now" ]; then return 0; fi
    fi
    sleep 2
  done
  return 1
}
# It reads the administrator's credentials when it starts: with old ones it loses the address on the day that they end.
restart_vip() {
  if [ ! -e "$vip" ]; then return 0; fi
  running=$(running_container kube-vip)
  case "$running:$socket" in
    :*) ;;
    *crio*) crictl stop --timeout 20 "$running" >/dev/null || return 1 ;;
    *) ctr -n k8s.io tasks kill --signal SIGTERM "$running" || return 1 ;;
  esac
  another_vip "$running"
}
`
