# Hands a host over to its user, and restarts nothing. Package holds, the firewall and the masked swap stay, because the
# node depends on them. So does the fence, which stops an earlier job of another runner.
# Parameters: FENCE, MARK, RUNNER_KEY (the base64 of its public key), JUMP_USER (keeps that key; or empty),
# CLOUD_INIT_FILE and CLOUD_INIT (path and content; empty except on a VM).

export LC_ALL=C PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
source ../../../host/scripts/guard.sh
fail() { echo "error: $1" >&2; exit 1; }

# The VM's cloud-init settings change next. Without this file, it would get new host keys at its next start.
if [ -n "$CLOUD_INIT_FILE" ] && [ ! -e "$CLOUD_INIT_FILE" ]; then
  mkdir -p "${CLOUD_INIT_FILE%/*}" || fail "creating the directory of $CLOUD_INIT_FILE"
  printf %s "$CLOUD_INIT" > "$CLOUD_INIT_FILE.new" || fail "writing $CLOUD_INIT_FILE"
  mv "$CLOUD_INIT_FILE.new" "$CLOUD_INIT_FILE" || fail "writing $CLOUD_INIT_FILE"
fi

# On a workstation, masked units are its user's choice.
if [ ! -e /var/lib/slipway/workstation ]; then
  source ../../../host/scripts/unmask/updates.sh
fi

# cloud-init also gives root a copy of every key, so all accounts are searched.
while IFS=: read -r account _ _ _ _ home _; do
  [ "$account" != "$JUMP_USER" ] || continue
  for file in "$home/.ssh/authorized_keys" "$home/.ssh/authorized_keys2"; do
    if [ ! -f "$file" ] || ! grep -qF "$RUNNER_KEY" "$file"; then continue; fi
    # sed replaces the file in one step, and keeps its owner and mode. The dots stand for the slashes of base64.
    sed -i "/${RUNNER_KEY//\//.}/d" "$(readlink -f "$file")" || fail "removing the runner's key from $file"
  done
done < /etc/passwd

rm -f /var/lib/slipway/prepared /var/lib/slipway/cluster || fail "removing /var/lib/slipway/cluster"
echo released
