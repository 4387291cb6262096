# Logs the host out of its tailnet, but only if Slipway logged it in and is not connected through the tailnet. If the control
# server is unreachable, it keeps listing the host. Parameters: DIALED (the address that the runner connected to).

if [ -e /var/lib/slipway/tailnet ]; then
  if [ "$(tailscale ip -4 2>/dev/null | head -n 1)" != "$DIALED" ]; then timeout 60 tailscale logout >/dev/null 2>&1 || true; fi
  rm -f /var/lib/slipway/tailnet
fi
