# Defines a test for an installation that was interrupted, for example by a power failure.

# Like `dpkg --audit` in a third of the time: reads dpkg's journal and status file directly.
dpkg_interrupted() {
  for file in /var/lib/dpkg/updates/[0-9]*; do if [ -e "$file" ]; then return 0; fi; done
  grep -qE '^Status: [a-z]+ (reinstreq|ok (half-|unpacked|triggers-))' /var/lib/dpkg/status
}
