# Starts a stopped K3s server with the configuration that it has. Parameters: FENCE, MARK.

set -u
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
source ../guard.sh
source ./is-stopped.sh
if is_k3s_server_stopped; then
  # The unit becomes active only once etcd has quorum, which may need the next server.
  systemctl start --no-block k3s.service || fail "starting k3s.service"
fi
