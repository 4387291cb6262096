# Undoes the masking of automatic updates.

for unit in apt-daily.timer apt-daily-upgrade.timer unattended-upgrades.service; do
  systemctl unmask "$unit" >/dev/null 2>&1 || true
  # Masking stopped it, and the next boot may be months away.
  if systemctl is-enabled "$unit" >/dev/null 2>&1; then systemctl start "$unit" >/dev/null 2>&1 || true; fi
done
