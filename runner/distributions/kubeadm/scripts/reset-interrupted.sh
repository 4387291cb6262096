# Resets a host on which Slipway started kubeadm and was interrupted, and refuses to reset any other. The marker
# `making` is written before kubeadm runs and removed afterwards; without it, the node may be a healthy member.
# Requires `owner` and `socket`.
# shellcheck disable=SC2154 # The including script sets `owner` and `socket`.

if [ -z "$owner" ]; then echo "kubeadm files of somebody else are here" >&2; exit "$EXIT_NOT_OWNED"; fi
if [ ! -e /var/lib/slipway/making ]; then
  echo "error: kubeadm has made a node here, and no note says that it was cut off; if it is whole, run here: date > /var/lib/slipway/joined" >&2
  exit 1
fi
kubeadm reset -f --cri-socket "$socket" >/dev/null
# Its files only: containerd ends itself when the folder is gone.
rm -rf /etc/cni/net.d/*
