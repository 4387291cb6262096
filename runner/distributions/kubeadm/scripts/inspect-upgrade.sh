# Prints the upgrade markers and the versions in the static pod manifests. Read-only.

echo "upgraded=$(cat /var/lib/slipway/upgraded 2>/dev/null)"
[ -e /var/lib/slipway/upgrading ] && echo upgrading=yes || echo upgrading=no
for pod in kube-apiserver kube-controller-manager kube-scheduler; do
  echo "$pod=$(sed -n 's/^ *-* *image: .*:\(v[0-9][0-9.]*\).*$/\1/p' "/etc/kubernetes/manifests/$pod.yaml" 2>/dev/null | head -n 1)"
done
