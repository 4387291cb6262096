/** Exit status when a fetched file is not what its list of sums says. */
export const CHECKSUM_MISMATCH = 95

/**
 * Fetches files that no package has, each checked before it is put in place and recorded with where it came from. Expects
 * the helpers of a preparation, `arch`, and DOWNLOADS, `mode path url sums unit,unit|-`.
 */
export const DOWNLOADS = `
case "$arch" in amd64) suffix= ;; *) suffix=-$arch ;; esac
fetched() { curl -fsSL --retry 3 --connect-timeout 15 --max-time "$3" -o "$2" "$1"; }
while read -r mode path url sums units; do
  [ -n "$path" ] || continue
  url=\${url//'$arch'/"$arch"} url=\${url//'$suffix'/"$suffix"}
  sums=\${sums//'$arch'/"$arch"} sums=\${sums//'$suffix'/"$suffix"}
  record=/var/lib/slipway/downloads/\${path##*/}
  first "$record"
  if [ -e "$path" ] && has_mode "$mode" "$path" && [ -n "$first" ]; then
    sum=$(sha256sum "$path")
    if [ "$first" = "$url \${sum%% *}" ]; then continue; fi
  fi
  need "$path"
  file=$(basename "$url" | sed -e 's/%2B/+/g')
  mkdir -p "$(dirname "$path")" /var/lib/slipway/downloads || fail "making the folder of $path"
  fetched "$sums" "$staged" 60 || fail "fetching the sums $sums"
  expected=$(sed -n "s/^\\([0-9a-f]\\{64\\}\\) [ *]$file\\$/\\1/p" "$staged" | head -n 1)
  [ -n "$expected" ] || fail "$sums has no sum of $file"
  # Two hundred megabytes over a home connection.
  fetched "$url" "$path.slipway" 1200 || { rm -f "$path.slipway"; fail "fetching $url"; }
  sum=$(sha256sum "$path.slipway" | cut -d' ' -f1)
  if [ "$sum" != "$expected" ]; then rm -f "$path.slipway"; fail "$url is not what $sums says" ${CHECKSUM_MISMATCH}; fi
  chmod "$mode" "$path.slipway"
  # Before it is in place: a run that was cut off must not leave the old one running.
  [ "$units" = - ] || printf '%s\\n' "$units" | tr ',' '\\n' >> "$pending"
  mv "$path.slipway" "$path" || fail "writing $path"
  printf '%s %s\\n' "$url" "$sum" > "$record"
done <<LIST
$DOWNLOADS
LIST
`
