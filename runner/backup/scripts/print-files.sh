# Prints the marker line, then `path base64` for each file that `small_files` lists. They may total 700 KiB: base64 adds
# a third, and the runner keeps only the last MiB of output. Requires `small_files` and `set -e`.
# A file that cannot be listed or read fails the backup, which would otherwise lack a key and displace a complete one.

listed=$(small_files) || exit 1
bytes=$(echo "$listed" | while read -r path; do stat -c %s "$path"; done | awk '{ sum += $1 } END { print sum + 0 }')
if [ "$bytes" -gt 716800 ]; then echo "$((bytes / 1024)) KiB of small files, more than 700" >&2; exit "$EXIT_TOO_MANY_FILES"; fi
echo slipway-files-begin
echo "$listed" | sort | while read -r path; do
  content=$(base64 -w0 < "$path") || { echo "error: cannot read $path" >&2; exit 1; }
  echo "$path $content"
done
