# A server exits when its etcd member is removed, and would rejoin if systemd restarted it. This override lasts until
# the next boot. Parameters: FENCE, MARK.

set -eu
source ../../../host/scripts/guard.sh
if [ "$owner" = "$MARK" ]; then
  mkdir -p /run/systemd/system/k3s.service.d
  printf '[Service]\nRestart=no\n' > /run/systemd/system/k3s.service.d/slipway-leaves.conf
  systemctl daemon-reload
fi
