# Uploads the control plane certificates for a joining control plane. Parameters: FENCE, MARK, CONFIG.
# shellcheck disable=SC2153 # The runner supplies CONFIG.

set -eu
source ../../../host/scripts/guard.sh
mkdir -p /run/slipway
chmod 0700 /run/slipway
config=/run/slipway/upload-certs.yaml
trap 'rm -f "$config"' EXIT
( umask 077; printf '%s' "$CONFIG" > "$config" )
kubeadm init phase upload-certs --upload-certs --config "$config" >/dev/null
