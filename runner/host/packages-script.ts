import { ARCHITECTURE } from './architecture.ts'

/** Exit status when no version of a package matches what the recipe pins. */
export const NO_VERSION = 93
/** Exit status when apt would remove what somebody else has installed. */
export const REMOVES_OTHERS = 96
/** Exit status when a package is missing and a repository's signing key has expired, even after fetching it again. */
export const KEY_EXPIRED = 98

/**
 * Functions of scripts that change a host. Expects MODE: with `check`, the first `need` says what differs and ends the
 * script, and nothing is touched; with `apply` it says what is changed and is true.
 *
 * A host is looked at again and again, and what a look costs are the processes that it starts: what the shell can read
 * and compare itself, it does itself, and the rest is asked for many at once.
 */
export const HELPERS = `
# need WHAT: in check mode says what differs and ends, since one difference is as good as many; in apply mode says what
# is changed and is true.
need() {
  if [ "$MODE" = check ]; then echo "needed $1"; echo "settled check"; exit 0; fi
  echo "changed $1"
}
fail() { echo "error: $1" >&2; if [ $# -gt 1 ]; then exit "$2"; fi; exit 1; }
# With waits of 1, 2, 4 and 8 s: a mirror that starts again, or a line that is cut for a moment, stops nobody.
again='-o Acquire::Retries=4'
apt() { apt-get -q -y $again -o DPkg::Lock::Timeout=300 -o Dpkg::Options::=--force-confold "$@"; }
# fetch_keys URL FILE…: apt's own way to fetch: it is on every host that has apt, and goes through the proxy that apt is
# told of.
fetch_keys() {
  mkdir -p /etc/apt/keyrings && rm -f /etc/apt/keyrings/slipway-*.new
  /usr/lib/apt/apt-helper $again download-file "$@" 2>&1 >/dev/null | grep '^E:' >&2
}
# keep_key RING: puts the fetched RING.new in its place, with the ending that tells apt of armor.
keep_key() {
  first "$1.new"
  rm -f "$1.asc" "$1.gpg" && chmod 0644 "$1.new"
  case "$first" in -----BEGIN*) mv "$1.new" "$1.asc" ;; *) mv "$1.new" "$1.gpg" ;; esac
}
# Fetches our keys once more; true when a publisher has prolonged or replaced one. apt names mirrors that it was sent to,
# so nobody can tell whose key it misses.
renew_keys() {
  keys= renewed=
  for from in /etc/apt/keyrings/slipway-*.from; do first "$from"; keys="$keys\${first:+ $first \${from%.from}.new}"; done
  [ -n "$keys" ] || return 1
  fetch_keys $keys
  for new in /etc/apt/keyrings/slipway-*.new; do
    ring=\${new%.new}
    if [ ! -s "$new" ] || cmp -s "$new" "$ring.asc" || cmp -s "$new" "$ring.gpg"; then continue; fi
    keep_key "$ring"
    renewed=yes
  done
  [ -n "$renewed" ]
}
# named_by_others WORDS: files in which somebody else names a source of packages with these.
named_by_others() { grep -lF -- "$1" /etc/apt/sources.list /etc/apt/sources.list.d/* 2>/dev/null | grep -v /slipway-; }
# apt reads no source at all when two name one repository with different keys, and says so in $staged: where somebody else
# names one of ours, ours takes their key. False when that was not it.
share_keys() {
  grep -q 'Conflicting values set for option' "$staged" || return 1
  theirs=$(sed -n 's#^E: Conflicting .* Signed-By .*: \\(/[^ ]*\\) != \\(/etc/apt/keyrings/slipway-[^ ]*\\)$#s|=\\2]|=\\1]|#p' "$staged")
  if [ -n "$theirs" ]; then sed -i "$theirs" /etc/apt/sources.list.d/slipway-*.list; return 0; fi
  rm -f /etc/apt/sources.list.d/slipway-*.list
  source=$(sed -n 's#^E: Conflicting .* regarding source \\([^ ]*[^ /]\\)/* .*#\\1#p' "$staged" | head -n 1)
  others=$(named_by_others "$source" | tr '\\n' ' ')
  fail "apt takes a repository with one key and the same options only, and $source is named with others in \${others:-some file below /etc/apt}; remove it there"
}
# Refreshes the package lists. apt-get waits for dpkg's lock by itself, for the lock of the lists it does not; and a
# source that is away, gone or badly signed stops nobody: it is kept for the case that something is missing afterwards.
unfetched=
refresh() {
  tries=0
  until apt update >/dev/null 2>"$staged"; do
    tries=$((tries + 1))
    if [ "$tries" -ge 30 ]; then break; fi
    if grep -q 'Could not get lock /var/lib/apt/lists' "$staged"; then sleep 10; continue; fi
    share_keys || break
  done
  # What Debian 12 says of a key that is missing or has ended, and what Debian 13 does.
  if grep -qE 'GPG error|signature verification failed' "$staged" && renew_keys; then apt update >/dev/null 2>"$staged" || true; fi
  unfetched=$(grep -E '^(E:|W: (Failed to fetch|GPG error|OpenPGP signature))' "$staged" | head -n 5)
  lists=fresh
}
# Ends for want of packages, with the sources that gave none as the likely reason.
lacking() {
  # The wording of gpgv (Debian 12, Ubuntu) and of sqv (Debian 13).
  expired=$(printf '%s\\n' "$unfetched" | grep -E 'EXPKEYSIG|Expired on' | head -n 1)
  if [ -n "$expired" ]; then fail "$1, and the signing key of a repository has expired: $expired" ${KEY_EXPIRED}; fi
  [ -z "$unfetched" ] || printf '%s\\n' "$unfetched" >&2
  fail "$1\${unfetched:+, and not every source of packages could be read}"
}
# look NAME…: asks dpkg once for all of these. installed NAME: whether one of them is there, with its version in $have.
# held NAME: whether it is also held.
look() { present=" $(dpkg-query -W -f='\${db:Status-Want}:\${db:Status-Status}:\${Package}=\${Version} ' "$@" 2>/dev/null)"; }
installed() {
  case "$present" in *":installed:$1="*) ;; *) have=; return 1 ;; esac
  have=\${present#*":installed:$1="}
  have=\${have%% *}
}
held() { case "$present" in *" hold:installed:$1="*) return 0 ;; *) return 1 ;; esac; }
# What programs print is kept here.
if [ "$MODE" = apply ]; then
  staged=$(mktemp) || fail "making a temporary file"
  trap 'rm -f "$staged"' EXIT
fi
nl='
'
# first FILE: its first line in $first, empty when there is none.
first() { first=; if [ -r "$1" ]; then IFS= read -r first < "$1" || true; fi; }
# ask_modes PATH…: asks for the modes of all of these. has_mode MODE PATH: whether that is it, asked again if it was not.
modes=
ask_modes() { modes="$nl$(stat -c '%a %n' "$@" 2>/dev/null)$nl"; }
has_mode() { case "$modes" in *"$nl\${1#0} $2$nl"*) return 0 ;; *) [ "$(stat -c %a "$2")" = "\${1#0}" ] ;; esac; }
# put MODE PATH: makes a file hold $text when its content or mode differs, all at once; true when it did.
put() {
  # Read up to a NUL, which ours have not: finding none is what is right.
  if [ -f "$2" ] && ! IFS= read -rd '' found < "$2" && [ "$found" = "$text" ] && has_mode "$1" "$2"; then return 1; fi
  need "$2"
  mkdir -p "$(dirname "$2")" && (umask 077 && printf '%s' "$text" > "$2.slipway") && chmod "$1" "$2.slipway" && mv "$2.slipway" "$2" || fail "writing $2"
  return 0
}
# Units that wait for a restart are on the disk: a run that was cut off must not leave one with its old configuration.
pending=/var/lib/slipway/restarts
`

/** `cut_off`: whether a power cut ended an installation half way. */
export const IS_CUT_OFF = `
# What dpkg --audit would say, in a third of its time: from what dpkg wrote, and what it has not put in its place yet.
cut_off() {
  for file in /var/lib/dpkg/updates/[0-9]*; do if [ -e "$file" ]; then return 0; fi; done
  grep -qE '^Status: [a-z]+ (reinstreq|ok (half-|unpacked|triggers-))' /var/lib/dpkg/status
}
`

/** Finishes an installation that was cut off: nothing more can be installed before. Expects {@link HELPERS}. */
export const CUT_OFF = `
${IS_CUT_OFF}
# torn: packages that lost power while they were unpacked.
torn() { awk '/^Package: / { name = $2 } /^Status: [a-z]+ reinstreq / { printf "%s ", name }' /var/lib/dpkg/status; }
if cut_off; then
  need "packages that were cut off half way"
  tries=0
  until dpkg --force-confold --configure -a >"$staged" 2>&1; do
    tries=$((tries + 1))
    # Nothing was cut off but the runner that began it: what it installs goes on.
    if [ "$tries" -lt 60 ] && grep -q 'locked by another process' "$staged"; then sleep 5; continue; fi
    [ -z "$(torn)" ] || break
    tail -n 20 "$staged" >&2
    fail "dpkg --configure -a: finishing what was cut off"
  done
  # apt takes them for installed, and whatever depends on them cannot be finished before they are whole.
  halves=$(torn)
  if [ -n "$halves" ]; then
    whole() { apt install --reinstall --no-install-recommends --allow-change-held-packages $halves >"$staged" 2>&1 && [ -z "$(torn)" ]; }
    whole || { refresh; whole; } || { tail -n 20 "$staged" >&2; fail "installing again what was cut off while it was unpacked: $halves"; }
  fi
fi
`

/**
 * Finishes an installation that was cut off, then sets up package repositories and the keys that sign them. Expects
 * {@link HELPERS}, REPOSITORIES, `name key-url line…`, and PACKAGES, which it asks about too.
 */
export const REPOSITORIES = `
${CUT_OFF}
. /etc/os-release
${ARCHITECTURE}
codename=\${VERSION_CODENAME:-}
lists=old
packages=
while read -r name version hold; do packages="$packages $name"; done <<LIST
$PACKAGES
LIST
look ca-certificates $packages
# Without it no key can be fetched.
if ! installed ca-certificates; then
  need "package ca-certificates"
  refresh
  apt install --no-install-recommends ca-certificates >/dev/null || lacking "installing ca-certificates"
  lists=old
  look $packages
fi
# of_repository: the rest of a line of REPOSITORIES for this host, and its ring, which has the ending that tells apt of armor.
of_repository() {
  key=\${key//'$os'/"$ID"} key=\${key//'$codename'/"$codename"} key=\${key//'$arch'/"$arch"}
  line=\${line//'$os'/"$ID"} line=\${line//'$codename'/"$codename"} line=\${line//'$arch'/"$arch"}
  ring=/etc/apt/keyrings/slipway-$name
}
keys=
while read -r name key line; do
  [ -n "$name" ] || continue
  of_repository
  first "$ring.from"
  if [ "$first" = "$key" ] && { [ -s "$ring.asc" ] || [ -s "$ring.gpg" ]; }; then continue; fi
  need "signing key of $name"
  keys="\${keys:+$keys }$key $ring.new"
done <<LIST
$REPOSITORIES
LIST
if [ -n "$keys" ]; then
  fetch_keys $keys
fi
while read -r name key line; do
  [ -n "$name" ] || continue
  of_repository
  case " $keys " in *" $ring.new "*)
    [ -s "$ring.new" ] || fail "fetching the signing key of $name from $key"
    keep_key "$ring"
    printf '%s\\n' "$key" > "$ring.from"
    lists=stale ;;
  esac
  if [ -s "$ring.gpg" ]; then ring=$ring.gpg; else ring=$ring.asc; fi
  list=/etc/apt/sources.list.d/slipway-$name.list
  first "$list"
  theirs=\${first#"deb [arch=$arch signed-by="} theirs=\${theirs%"] $line"}
  # What share_keys wrote stays as long as somebody else has a source with that key.
  if [ -f "$theirs" ] && [ "$theirs" != "$ring" ] && named_by_others "$theirs" >/dev/null; then ring=$theirs; fi
  text="deb [arch=$arch signed-by=$ring] $line$nl"
  if put 0644 "$list"; then lists=stale; fi
done <<LIST
$REPOSITORIES
LIST
# Also where every package is there already: a repository that somebody named with another key stops apt for everybody.
if [ "$lists" = stale ]; then refresh; fi
`

/**
 * Installs packages at the versions that are wanted, and holds them. Expects what {@link REPOSITORIES} set and PACKAGES,
 * `name version|- hold|-`.
 */
export const PACKAGES = `
wanted=
holds=
while read -r name version hold; do
  [ -n "$name" ] || continue
  [ "$hold" = hold ] && holds="$holds $name"
  if installed "$name"; then
    [ "$version" = - ] && continue
    case "$have" in $version) continue ;; esac
  fi
  need "package $name"
  [ "$lists" = fresh ] || refresh
  if [ "$version" = - ]; then wanted="$wanted $name"; continue; fi
  exact=
  for candidate in $(apt-cache madison "$name" | awk '{ print $3 }'); do
    case "$candidate" in $version) exact=$candidate; break ;; esac
  done
  [ -n "$exact$unfetched" ] || fail "no version of $name matches $version in the configured repositories" ${NO_VERSION}
  [ -n "$exact" ] || lacking "$name $version was not found"
  wanted="$wanted $name=$exact"
done <<LIST
$PACKAGES
LIST
if [ -n "$wanted" ]; then
  install_wanted() { apt install --no-install-recommends --allow-change-held-packages --allow-downgrades "$@" $wanted; }
  # Debian's docker.io needs the containerd that containerd.io replaces: apt removes it, and its containers stop.
  gone=
  for name in $(install_wanted --simulate 2>/dev/null | awk '$1 == "Remv" { print $2 }'); do
    case "$name" in containerd | runc | ntp | ntpsec | openntpd | systemd-timesyncd) ;; *) gone="$gone $name" ;; esac
  done
  [ -z "$gone" ] || fail "to install what a node needs, apt would remove$gone" ${REMOVES_OTHERS}
  # A kubelet that runs goes on with its old program until it is started again.
  case "$wanted " in *" kubelet="*) [ ! -e /etc/kubernetes/kubelet.conf ] || echo kubelet.service >> "$pending" ;; esac
  install_wanted >"$staged" 2>&1 || { tail -n 20 "$staged" >&2; lacking "installing$wanted"; }
  look $packages
  for name in $wanted; do
    installed "\${name%%=*}" || fail "$name is no package by itself; name one that provides it"
  done
fi
# Through dpkg itself: apt-mark reads the lists of every repository first.
unheld=
for name in $holds; do
  if held "$name"; then continue; fi
  need "hold $name"
  unheld="$unheld $name"
done
if [ -n "$unheld" ]; then
  printf '%s hold\\n' $unheld | dpkg --set-selections 2>"$staged" || { cat "$staged" >&2; fail "holding$unheld"; }
fi
`
