# Starts the container runtime at `socket` and waits until it is ready. After a boot, SSH is up before the runtime, and
# kubeadm does not wait for it. containerd also exits for five seconds when its CNI directory is removed.
# shellcheck disable=SC2154 # runtime-socket.sh sets `socket`.

case "$socket" in *crio*) systemctl start crio ;; *) systemctl start containerd ;; esac
