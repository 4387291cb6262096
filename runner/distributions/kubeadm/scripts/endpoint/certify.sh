# Reissues the API server's certificate. kubeadm keeps a certificate that exists, so it writes to another directory, and
# the API server always has one. The server reloads the pair by itself, and ignores it while the two do not match.
# Parameters: FENCE, MARK, CONFIG, STAGED (the `certificatesDir` in CONFIG).

set -eu
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
source ../../../../host/scripts/guard.sh
if [ "$owner" != "$MARK" ]; then echo "${owner:-none}" >&2; exit "$EXIT_NOT_OWNED"; fi
exec 9> /var/lib/slipway/kubeadm.lock
flock -w 240 9 || { echo "error: kubeadm is still running on this host" >&2; exit 1; }
source ../write-config.sh
pki=/etc/kubernetes/pki
rm -rf "$STAGED"
mkdir -p "$STAGED"
chmod 0700 "$STAGED"
for file in ca.crt ca.key; do ln -s "$pki/$file" "$STAGED/$file"; done
kubeadm init phase certs apiserver --config "$config" >/dev/null
sync "$STAGED/apiserver.key" "$STAGED/apiserver.crt"
# The certificate goes last, because the check reads it.
mv "$STAGED/apiserver.key" "$STAGED/apiserver.crt" "$pki/"
rm -rf "$STAGED"
