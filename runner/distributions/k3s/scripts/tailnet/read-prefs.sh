# Prints Tailscale's current settings as JSON.

export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
tailscale debug prefs
