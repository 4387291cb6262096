# Finishes an interrupted installation, then configures apt repositories and their signing keys. Requires helpers.sh.
# Parameters: REPOSITORIES (lines of `name key-url line…`), KEY_PINS (lines of `name sha256…`) and PACKAGES, whose
# state is queried for packages.sh.
# shellcheck disable=SC2034,SC2153,SC2154 # Shares variables with helpers.sh and packages.sh.
# shellcheck disable=SC2086 # `packages` and `keys` are lists of arguments.
# shellcheck disable=SC2016 # '$os', '$codename' and '$arch' are literal placeholders in recipes.

source ./dpkg-repair.sh
# shellcheck source=/dev/null
. /etc/os-release
source ./architecture.sh
codename=${VERSION_CODENAME:-}
lists=old
packages=
while read -r name _; do packages="$packages $name"; done <<LIST
$PACKAGES
LIST
query_packages ca-certificates $packages
# Required to download signing keys.
if ! installed ca-certificates; then
  report_change "package ca-certificates"
  refresh
  apt install --no-install-recommends ca-certificates >/dev/null || lacking "installing ca-certificates"
  lists=old
  query_packages $packages
fi
# of_repository: fills in the placeholders of $key and $line, and sets $ring to the keyring path without its extension
# and $pins to the accepted digests of its key.
of_repository() {
  key=${key//'$os'/"$ID"} key=${key//'$codename'/"$codename"} key=${key//'$arch'/"$arch"}
  line=${line//'$os'/"$ID"} line=${line//'$codename'/"$codename"} line=${line//'$arch'/"$arch"}
  ring=/etc/apt/keyrings/slipway-$name
  pins=$nl${KEY_PINS:-}
  case "$pins" in *"$nl$name "*) pins=${pins#*"$nl$name "} pins=${pins%%"$nl"*} ;; *) pins= ;; esac
}
keys=
while read -r name key line; do
  [ -n "$name" ] || continue
  of_repository
  # The pins stay on the host, so that renewing a key in a later step checks them too.
  if [ -n "$pins" ]; then
    text=$pins$nl
    write_file 0644 "$ring.pins" || true
    for file in "$ring.asc" "$ring.gpg"; do
      if [ -f "$file" ] && ! is_pinned_key "$file" "$pins"; then report_change "pinned key of $name"; rm -f "$file"; fi
    done
  elif [ -e "$ring.pins" ]; then
    report_change "no pinned key of $name"
    rm -f "$ring.pins"
  fi
  first "$ring.from"
  if [ "$first" = "$key" ] && { [ -s "$ring.asc" ] || [ -s "$ring.gpg" ]; }; then continue; fi
  report_change "signing key of $name"
  keys="${keys:+$keys }$key $ring.new"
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
    if ! is_pinned_key "$ring.new" "$pins"; then
      rm -f "$ring.new"
      fail "the signing key of $name from $key has the SHA-256 $key_sum, which is not pinned" "$EXIT_KEY_MISMATCH"
    fi
    keep_key "$ring"
    printf '%s\n' "$key" > "$ring.from"
    lists=stale ;;
  esac
  if [ -s "$ring.gpg" ]; then ring=$ring.gpg; else ring=$ring.asc; fi
  list=/etc/apt/sources.list.d/slipway-$name.list
  # `apt modernize-sources` converts the list, and the result would keep the codename of an earlier release.
  if [ -e "${list%.list}.sources" ]; then
    report_change "no ${list%.list}.sources"
    rm -f "${list%.list}.sources"
  fi
  first "$list"
  theirs=${first#"deb [arch=$arch signed-by="} theirs=${theirs%"] $line"}
  # Keep the key that share_keys chose while one of the user's sources still uses it.
  if [ -f "$theirs" ] && [ "$theirs" != "$ring" ] && named_by_others "$theirs" >/dev/null; then ring=$theirs; fi
  text="deb [arch=$arch signed-by=$ring] $line$nl"
  if write_file 0644 "$list"; then lists=stale; fi
done <<LIST
$REPOSITORIES
LIST
# Refresh even if all packages are installed: a repository that is listed with two keys breaks apt on the whole host.
if [ "$lists" = stale ]; then refresh; fi
