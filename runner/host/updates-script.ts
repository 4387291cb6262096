import { shellScript } from './shell-script.ts'
import { GUARD } from './fence.ts'
import { CUT_OFF, HELPERS, IS_CUT_OFF } from './packages-script.ts'

/**
 * Functions that see what waits for a machine's system. Expects WHICH, `security` or `all`, and NOW in seconds.
 *
 * apt says where a version comes from: `Inst openssl [3.0.16-1] (3.0.17-1 Debian-Security:12/oldstable-security [amd64])`.
 * Held packages are not among them, nor what could only come if something else went.
 */
const UPDATES = shellScript('host/updates.sh')

/** What a plan has to know: names of what waits, and whether a restart does. Changes nothing but package lists. */
export const LOOK_FOR_UPDATES = `
export LC_ALL=C PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
${IS_CUT_OFF}
${UPDATES}
note_kernels
if cut_off; then
  half=$(awk '/^Package: / { name = $2 } /^Status: [a-z]+ (reinstreq|ok (half-|unpacked|triggers-))/ { printf "%s ", name }' /var/lib/dpkg/status)
  echo "updates=\${half:-dpkg}"
elif lists_of_today && updates; then echo "updates=$waiting"
fi
if restart_waits; then echo "restart=yes"; fi
exit 0
`

/**
 * Installs what waits, told by MODE as host preparation is. Says `changed restart` when the machine has to start anew.
 * Expects FENCE and MARK too.
 */
export const UPDATE = `
set -u
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_MODE=a LC_ALL=C
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
if [ "$MODE" = apply ]; then
${GUARD}
fi
${HELPERS}
${UPDATES}
note_kernels
${CUT_OFF}
if [ "$MODE" = apply ]; then refresh && echo "$NOW" > /var/lib/slipway/lists; else lists_of_today || need "package lists"; fi
if ! updates; then
  case "$said" in *"invalid for APT::Default-Release"*) fail "its package sources have no security archive, so that nobody knows its security updates" ;; esac
  printf '%s\\n' "$said" | tail -n 10 >&2
  fail "apt-get --simulate upgrade"
fi
if [ -n "$waiting" ]; then
  need "updates: $waiting"
  # What is installed by name would count as wanted by somebody, and stay when nothing needs it any more.
  automatic=$(apt-mark showauto $waiting)
  apt install --no-remove --no-install-recommends $waiting >"$staged" 2>&1 || { tail -n 20 "$staged" >&2; lacking "installing updates"; }
  [ -z "$automatic" ] || apt-mark auto $automatic >/dev/null || fail "marking what was updated"
  # Each kernel takes a third of a gigabyte, and nobody else takes away those that are needed no more.
  old=$(apt-get -s autoremove 2>/dev/null | awk '$1 == "Remv" && $2 ~ /^linux-(headers|image|modules)/ { printf "%s ", $2 }')
  [ -z "$old" ] || apt remove $old >"$staged" 2>&1 || { tail -n 20 "$staged" >&2; fail "removing old kernels"; }
fi
if restart_waits; then need restart; fi
echo "settled $MODE"
`

/** The file is gone when the machine has started anew: its folder lives in memory. */
export const RESTART = `
touch /run/slipway-restart && systemctl reboot
`
export const RESTARTED = `
[ ! -e /run/slipway-restart ]
`
