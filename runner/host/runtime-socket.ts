/**
 * Sets `socket` to the container runtime that preparation has set up, as it has told crictl; containerd where nobody has
 * said anything.
 */
export const RUNTIME_SOCKET = `
socket=$(sed -n 's/^runtime-endpoint: //p' /etc/crictl.yaml 2>/dev/null | head -n 1)
[ -n "$socket" ] || socket=unix:///run/containerd/containerd.sock
`

/**
 * Starts that container runtime and waits until it answers. A machine that has just booted answers before it does, kubeadm does
 * not wait for it, and containerd ends itself for five seconds when somebody removes the folder of its CNI.
 */
export const START_RUNTIME = `
case "$socket" in *crio*) systemctl start crio ;; *) systemctl start containerd ;; esac
`
