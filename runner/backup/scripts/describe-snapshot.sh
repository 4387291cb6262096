# Prints the size and checksum of `file`, which the runner verifies after the download.
# shellcheck disable=SC2154 # The including script sets `file`.

echo "bytes=$(stat -c %s "$file")"
echo "sha256=$(sha256sum "$file" | cut -d' ' -f1)"
