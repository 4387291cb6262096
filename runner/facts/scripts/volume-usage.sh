# Prints the file system of each directory and the used size of each volume, in KiB. Read-only.
# Parameters: DIRECTORIES and VOLUMES (one path per line), VOLUME_SECONDS and TOTAL_SECONDS (time limits for `du`).

export LC_ALL=C DU_BLOCK_SIZE=1024 BLOCKSIZE=1024
while IFS= read -r path; do
  directory=$path
  # The provisioner creates its directory with the first volume.
  while [ -n "$directory" ] && [ ! -e "$directory" ] && [ "${directory%/*}" != "$directory" ]; do directory=${directory%/*}; done
  while read -r _ size _ available _ mount; do
    case "$available" in *[0-9]) printf 'disk\t%s\t%s\t%s\t%s\n' "$path" "$size" "$available" "$mount" ;; esac
  done <<< "$(timeout "$VOLUME_SECONDS" df -P -k "${directory:-/}" 2>/dev/null)"
done <<< "$DIRECTORIES"
while IFS= read -r path; do
  if [ -z "$path" ] || [ "$SECONDS" -ge "$TOTAL_SECONDS" ]; then continue; fi
  # `du` also fails if a file disappears while it reads, but it prints a total only if it got to the end.
  read -r used _ <<< "$(timeout "$VOLUME_SECONDS" du -s "$path/" 2>/dev/null)"
  printf 'volume\t%s\t%s\n' "$path" "$used"
done <<< "$VOLUMES"
echo inspected
