/**
 * A shell function that succeeds when K3s has been run or set up on the host by somebody else. What only preparation
 * leaves is ours by its first line; what K3s itself makes is ours when the host carries our mark. Expects `owner`, the
 * mark that the host carries.
 */
export const FOREIGN_K3S = `
foreign_k3s() {
  if [ -n "$owner" ]; then return 1; fi
  for file in /etc/rancher/k3s/k3s.yaml /var/lib/rancher/k3s/server/token /var/lib/rancher/k3s/agent/client-kubelet.crt; do
    if [ -e "$file" ]; then echo "K3s has been run here before ($file) by somebody else" >&2; return 0; fi
  done
  for file in /etc/rancher/k3s/config.yaml; do
    if [ -e "$file" ] && [ "$(head -n 1 "$file")" != "# Slipway" ]; then echo "somebody else has written $file" >&2; return 0; fi
  done
  return 1
}
`
