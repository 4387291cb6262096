# Prints `open=ADDRESS/PORT` for each target that accepts a TCP connection. Sends no data.
# Parameters: TARGETS (`ADDRESS/PORT`, separated by spaces).
# shellcheck disable=SC2016 # The inner shell expands "$1".

echo "$TARGETS" | xargs -n 1 -P 64 bash -c 'if timeout -k 1 5 bash -c ": </dev/tcp/$1" 2>/dev/null; then echo "open=$1"; fi' probe || exit
echo inspected
