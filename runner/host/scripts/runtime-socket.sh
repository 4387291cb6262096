# Sets `socket` to the CRI endpoint that host preparation configured for crictl. Defaults to containerd.

socket=$(sed -n 's/^runtime-endpoint: //p' /etc/crictl.yaml 2>/dev/null | head -n 1)
[ -n "$socket" ] || socket=unix:///run/containerd/containerd.sock
