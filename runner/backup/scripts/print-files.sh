# Prints the marker line, then `path base64` for each file that `small_files` lists. They may total 700 KiB: base64 adds
# a third, and the runner keeps only the last MiB of output. Requires `small_files`.

bytes=$(small_files | while read -r path; do stat -c %s "$path"; done | awk '{ sum += $1 } END { print sum + 0 }')
if [ "$bytes" -gt 716800 ]; then echo "$((bytes / 1024)) KiB of small files, more than 700" >&2; exit "$EXIT_TOO_MANY_FILES"; fi
echo slipway-files-begin
small_files | while read -r path; do
  echo "$path $(base64 -w0 < "$path")"
done
