# Writes each file atomically. The temporary name starts with a dot, because the kubelet treats every other file in its
# manifest directory as a static pod.
# Parameters: FILES (lines of `mode path base64`).

if [ -n "$FILES" ]; then
  printf '%s\n' "$FILES" | while read -r mode path content; do
    mkdir -p "$(dirname "$path")"
    new="$(dirname "$path")/.slipway-new"
    printf '%s' "$content" | base64 -d > "$new"
    chmod "$mode" "$new"
    mv "$new" "$path"
  done
fi
