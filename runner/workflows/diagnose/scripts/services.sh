# Prints `UNIT=STATE` for each systemd unit. Read-only. Parameters: UNITS (separated by spaces).

for unit in $UNITS; do echo "$unit=$(systemctl is-active "$unit")"; done
echo inspected
