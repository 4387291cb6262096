# Prints the highest fence that the host has seen. Read-only.

echo "fence=$(cat /var/lib/slipway/fence 2>/dev/null || echo 0)"
