# Defines `running_container NAME`, which prints the ID of the running pod container with that name, or nothing.
# containerd ships `ctr`. crictl is installed only with CRI-O, because the kubeadm package stopped depending on it in
# 1.32.

source ../../../host/scripts/runtime-socket.sh
running_container() {
  case "$socket" in
    *crio*) crictl ps -q --name "^$1\$" --state Running 2>/dev/null | head -n 1 ;;
    *)
      for id in $(ctr -n k8s.io containers ls -q "labels.\"io.kubernetes.container.name\"==$1" 2>/dev/null); do
        if ctr -n k8s.io tasks ls 2>/dev/null | grep -q "^$id .*RUNNING"; then echo "$id"; fi
      done | tail -n 1
      ;;
  esac
}
