# Prints the K3s version and the files that a backup includes: the token, without which the snapshot cannot be
# decrypted; the node password, with which the node reclaims its name; and the CAs, which are also in the datastore but
# are useful to administrators.

echo "kubernetes=$(k3s --version | sed -n '1s/^k3s version \([^ ]*\).*/\1/p')"
small_files() {
  for top in /etc/rancher/k3s /etc/rancher/node /var/lib/rancher/k3s/server/token /var/lib/rancher/k3s/server/cred /var/lib/rancher/k3s/server/tls; do
    if [ -e "$top" ]; then find "$top" -type f -size -200k -not -path '*/temporary-certs/*' || return 1; fi
  done
}
source ../../../backup/scripts/print-files.sh
