# Defines `foreign_k3s`, which succeeds if K3s was run or configured on the host outside Slipway. Slipway's config.yaml is
# recognized by its first line, and the files that K3s creates by the host's ownership marker.
# shellcheck disable=SC2154 # The including script sets `owner` to the marker.

foreign_k3s() {
  if [ -n "$owner" ]; then return 1; fi
  for file in /etc/rancher/k3s/k3s.yaml /var/lib/rancher/k3s/server/token /var/lib/rancher/k3s/agent/client-kubelet.crt; do
    if [ -e "$file" ]; then echo "K3s was set up on this host outside Slipway ($file)" >&2; return 0; fi
  done
  file=/etc/rancher/k3s/config.yaml
  if [ -e "$file" ] && [ "$(head -n 1 "$file")" != "# Slipway" ]; then echo "$file was not written by Slipway" >&2; return 0; fi
  return 1
}
