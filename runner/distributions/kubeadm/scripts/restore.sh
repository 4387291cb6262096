# Restores a control plane. kubeadm initializes it with the backup's CAs, so that node certificates, service account
# tokens and CA pins stay valid. The snapshot is restored inside the new, empty etcd pod, which works with any container
# runtime. Then the static pods stop, the data directories are swapped, and the pods start again.
# The marker `restoring` exists from before the first change until the end; a run that finds it starts over. Existing
# data is set aside before `kubeadm reset` and deleted once the restored API server is ready. `restored` names the
# backup that is in place; OVER=yes restores it again even so.
# Parameters: FENCE, MARK, OVER, ID, SHA256, NODE, PEER, PORT, CONFIG, FILES.
# shellcheck disable=SC2153 # The runner supplies CONFIG.

set -eu
if [ "$OVER" = yes ] && [ -e /var/lib/slipway/fence ] && [ "$(cat /var/lib/slipway/fence)" -gt "$FENCE" ]; then FENCE=$(cat /var/lib/slipway/fence); fi
source ../../../host/scripts/guard.sh
source ../../../host/scripts/runtime-socket.sh
source ./kube-vip/during-init.sh
source ../../../backup/scripts/set-aside.sh
exec 9> /var/lib/slipway/kubeadm.lock
flock -w 600 9 || { echo "kubeadm is still running on this host" >&2; exit 1; }
admin=/etc/kubernetes/admin.conf
manifests=/etc/kubernetes/manifests
workdir=/var/lib/etcd/slipway-restore
held=/var/lib/slipway/static-pods
ready() {
  for attempt in $(seq 180); do
    if kubectl --kubeconfig "$admin" get --raw /readyz >/dev/null 2>&1; then return 0; fi
    sleep 2
  done
  return 1
}
runtime_responds() {
  case "$socket" in
    *crio*) crictl ps -q --name '^etcd$' --state Running >/dev/null ;;
    *) ctr -n k8s.io tasks ls >/dev/null ;;
  esac
}
# Containers outlive the kubelet. etcd must not write while its data is moved, possibly to another file system.
stop_etcd() {
  systemctl stop kubelet
  for attempt in $(seq 60); do
    container=$(running_container etcd)
    # A runtime that does not respond lists no container either.
    if [ -z "$container" ] && runtime_responds; then return 0; fi
    if [ "$attempt" -le 30 ]; then signal=SIGTERM; else signal=SIGKILL; fi
    case "$socket" in
      *crio*) crictl stop --timeout 30 "$container" >/dev/null || true ;;
      *) ctr -n k8s.io tasks kill --signal "$signal" "$container" || true ;;
    esac
    sleep 1
  done
  echo "error: etcd did not stop, so its data was left in place" >&2
  exit 1
}
if [ "$OVER" = yes ] || [ "$(cat /var/lib/slipway/restored 2>/dev/null || true)" != "$ID" ]; then
  source ../../../host/scripts/start-runtime.sh
  if [ "$(sha256sum /var/lib/slipway/restore.db | cut -d' ' -f1)" != "$SHA256" ]; then echo "error: the uploaded snapshot does not match its checksum" >&2; exit 1; fi
  if [ -e "$admin" ] || [ -e $manifests/kube-apiserver.yaml ] || [ -e /var/lib/etcd/member ] || [ -e /var/lib/slipway/joined ] || [ -e /var/lib/slipway/restoring ]; then
    if [ -z "$owner" ]; then echo "this host has kubeadm files that Slipway did not create" >&2; exit "$EXIT_NOT_OWNED"; fi
    if [ ! -e /var/lib/slipway/restoring ] && [ "$OVER" != yes ]; then exit "$EXIT_RESTORE_OCCUPIED"; fi
    begin_restore
    stop_etcd
    copy_aside /etc/kubernetes /var/lib/kubelet/config.yaml /var/lib/kubelet/instance-config.yaml \
      /var/lib/kubelet/kubeadm-flags.env /var/lib/kubelet/pki
    # Without these, a reboot starts no empty etcd, and kubeadm reset does not wait for the stopped API server.
    rm -f $manifests/etcd.yaml "$admin"
    move_aside /var/lib/etcd/member
    close_aside
    kubeadm reset -f --cri-socket "$socket" >/dev/null
    rm -rf /etc/cni/net.d/* /var/lib/slipway/joined /var/lib/slipway/making "$workdir" "$held"
  fi
  source ./disable-other-cni.sh
  printf '%s\n' "$MARK" > /var/lib/slipway/cluster
  echo "$ID" > /var/lib/slipway/restoring
  mkdir -p /etc/kubernetes/pki/etcd
  umask 077
  source ./write-files.sh
  mkdir -p /run/slipway
  config=/run/slipway/kubeadm.yaml
  trap 'rm -f "$config"' EXIT
  printf '%s' "$CONFIG" > "$config"
  umask 022
  switch_vip_kubeconfig admin super-admin
  kubeadm init --config "$config"
  mkdir -p "$workdir"
  chmod 0700 "$workdir"
  mv /var/lib/slipway/restore.db "$workdir/snapshot.db"
  restored=no
  for attempt in $(seq 30); do
    rm -rf "$workdir/data"
    if kubectl --kubeconfig "$admin" -n kube-system exec "etcd-$NODE" -c etcd -- etcdutl snapshot restore "$workdir/snapshot.db" --data-dir "$workdir/data" --name "$NODE" --initial-cluster "$NODE=$PEER" --initial-advertise-peer-urls "$PEER" --bump-revision 1000000000 --mark-compacted > /run/slipway/restore.log 2>&1; then restored=yes; break; fi
    sleep 2
  done
  if [ $restored = no ]; then tail -n 3 /run/slipway/restore.log >&2; exit 1; fi
  mkdir -p "$held"
  for pod in etcd kube-apiserver kube-controller-manager kube-scheduler; do mv "$manifests/$pod.yaml" "$held/$pod.yaml"; done
  stopped=no
  for attempt in $(seq 120); do
    if ! ss -ltn | grep -qE ":(2379|$PORT) "; then stopped=yes; break; fi
    sleep 1
  done
  if [ $stopped = no ]; then echo "error: etcd and the API server did not stop within two minutes" >&2; exit 1; fi
  rm -rf /var/lib/etcd/member
  mv "$workdir/data/member" /var/lib/etcd/member
  rm -rf "$workdir"
  for pod in etcd kube-apiserver kube-controller-manager kube-scheduler; do mv "$held/$pod.yaml" "$manifests/$pod.yaml"; done
  rmdir "$held"
  systemctl restart kubelet
  if ! ready; then echo "error: the API server did not become ready with the restored etcd" >&2; exit 1; fi
  switch_vip_back
  date -u +%FT%TZ > /var/lib/slipway/joined
  echo "$ID" > /var/lib/slipway/restored
fi
rm -f /var/lib/slipway/restore.db /var/lib/slipway/restoring
rm -rf /var/lib/slipway/before-restore
await_switched_vip
echo slipway-admin-conf-begin
cat "$admin"
