# Restarts kube-vip if a restart of K3s renewed the admin kubeconfig. Parameters: FENCE, MARK, PHASE (`before` or
# `after`).

set -u
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
source ./guard.sh
source ./kube-vip.sh
if [ "$PHASE" = before ]; then note_kubeconfig; else refresh_kube_vip; fi
