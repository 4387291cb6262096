import { RUNTIME_SOCKET } from '../../host/runtime-socket.ts'

/**
 * `running_container NAME` prints the id of the container of that name which runs in a pod, or nothing. containerd comes
 * with `ctr`; crictl, which CRI-O needs, is on hosts that have CRI-O (kubeadm's package does not bring it since 1.32).
 */
export const RUNNING_CONTAINER = `
${RUNTIME_SOCKET}
running_container() {
  case "$socket" in
    *crio*) crictl ps -q --name "^$1\\$" --state Running 2>/dev/null | head -n 1 ;;
    *)
      for id in $(ctr -n k8s.io containers ls -q "labels.\\"io.kubernetes.container.name\\"==$1" 2>/dev/null); do
        if ctr -n k8s.io tasks ls 2>/dev/null | grep -q "^$id .*RUNNING"; then echo "$id"; fi
      done | tail -n 1
      ;;
  esac
}
`
