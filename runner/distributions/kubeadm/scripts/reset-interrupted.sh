# Resets a host on which Slipway started kubeadm and was interrupted, and refuses to reset any other. The marker
# `making` is written before kubeadm runs and removed afterwards; without it, the node may be a healthy member.
# Requires `owner` and `socket`.
# shellcheck disable=SC2154 # The including script sets `owner` and `socket`.

if [ -z "$owner" ]; then echo "this host has kubeadm files that Slipway did not create" >&2; exit "$EXIT_NOT_OWNED"; fi
if [ ! -e /var/lib/slipway/making ]; then
  echo "error: this host is a kubeadm node with no record of an interrupted init or join; if the node is healthy, run on it: date > /var/lib/slipway/joined" >&2
  exit 1
fi
kubeadm reset -f --cri-socket "$socket" >/dev/null
# Keep the directory: containerd exits if it is removed.
rm -rf /etc/cni/net.d/*
