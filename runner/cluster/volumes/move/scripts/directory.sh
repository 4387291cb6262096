# Inspects or changes a volume's directory for a move. Prints `name=value` lines, and `finished` last.
# Parameters: FENCE, MARK, MODE, DIRECTORY, STAGING (where a copy is received), and for some modes NAME.

source ../../../../host/scripts/guard.sh
source ./checksums.sh
set -euo pipefail
export LC_ALL=C
parent=$(dirname "$DIRECTORY")

# The marker shows whether another node sees this directory too. The directory keeps its modification time.
set_marker() {
  local modified
  modified=$(stat -L -c %y "$DIRECTORY")
  rm -f "$DIRECTORY"/.slipway-marker-*
  if [ -n "$1" ]; then touch "$DIRECTORY/$1"; fi
  touch -d "$modified" "$DIRECTORY"
}

case "$MODE" in
  measure)
    cd "$DIRECTORY"
    # du also fails if the running app deletes a file meanwhile, but still prints the total.
    echo "used=$(du -s -B1 . 2>/dev/null | cut -f1)"
    ;;
  stamp)
    # Any write changes a ctime, and no process can set one.
    cd "$DIRECTORY"
    stamp=$(find . -printf '%C@ %i %s %p\0' | sort -z | b2sum)
    echo "stamp=$stamp"
    ;;
  prepare)
    while read -r _ mount _; do
      case "$parent/" in "$mount"/*)
        if [ -n "$mount" ] && ! mountpoint -q "$mount"; then echo "error: the disk of $mount is not mounted" >&2; exit 1; fi ;;
      esac
    done <<< "$(grep -s '^[[:space:]]*[^#[:space:]]' /etc/fstab || true)"
    mkdir -p "$parent"
    # A tar that an interrupted run left running keeps the deleted directory, and cannot write to the new one.
    rm -rf --one-file-system "$STAGING"
    mkdir -m 0700 "$STAGING"
    free=$(df -B1 --output=avail "$parent" | tail -n 1)
    echo "free=$((free))"
    if [ -d "$DIRECTORY" ]; then set_marker "$NAME"; echo exists=yes; fi
    ;;
  find-marker) if [ -e "$DIRECTORY/$NAME" ]; then echo found=yes; fi ;;
  remove-marker) set_marker '' ;;
  checksum) checksums "$DIRECTORY" ;;
  checksum-copy)
    sync --file-system "$STAGING"
    checksums "$STAGING"
    ;;
  place)
    # rename(2) replaces only an empty directory, so neither of these can overwrite data.
    if [ -n "$NAME" ]; then mv -T "$DIRECTORY" "$NAME"; fi
    mv -T "$STAGING" "$DIRECTORY"
    sync --file-system "$DIRECTORY"
    ;;
  discard)
    rm -rf --one-file-system "$STAGING"
    if [ -e "$parent" ]; then sync --file-system "$parent"; fi
    ;;
  delete) rm -rf --one-file-system "$DIRECTORY" ;;
esac
echo finished
