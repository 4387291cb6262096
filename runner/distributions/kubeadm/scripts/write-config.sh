# Writes kubeadm's configuration to `config`. It contains a token, so it exists only in tmpfs and only until the script
# ends.
# Parameters: CONFIG.
# shellcheck disable=SC2153 # The runner supplies CONFIG.

mkdir -p /run/slipway
chmod 0700 /run/slipway
config=/run/slipway/kubeadm.yaml
trap 'rm -f "$config"' EXIT
( umask 077; printf '%s' "$CONFIG" > "$config" )
