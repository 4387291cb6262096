# Prints the cluster CA that a node trusts, using only shell builtins. Prints nothing on a host that is not a node.
# K3s's files: https://docs.k3s.io/cli/certificate

for file in /etc/kubernetes/kubelet.conf /etc/kubernetes/admin.conf; do
  [ -r "$file" ] || continue
  while read -r name value; do if [ "$name" = certificate-authority-data: ]; then echo "authority=$value"; fi; done < "$file"
done
for file in /var/lib/rancher/k3s/server/tls/server-ca.crt /var/lib/rancher/k3s/agent/server-ca.crt; do
  [ -r "$file" ] || continue
  while read -r line; do case "$line" in -----*) ;; *) echo "trusted=$line" ;; esac; done < "$file"
done
