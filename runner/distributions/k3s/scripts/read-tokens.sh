# Prints the tokens that a server is configured with, and the CA hash from the token file that K3s writes. Only a file
# that does not exist counts as no token: without an agent token, agents would be given the server token.

# read_token FILE: sets `content`.
read_token() {
  content=
  if [ ! -e "$1" ] && [ ! -L "$1" ]; then return 0; fi
  if ! content=$(cat "$1") || [ -z "$content" ]; then
    echo "error: $1 is empty or cannot be read" >&2
    exit 1
  fi
}
read_token /etc/rancher/k3s/token
echo "token=$content"
read_token /etc/rancher/k3s/agent-token
echo "agent-token=$content"
read_token /var/lib/rancher/k3s/server/token
echo "ca-hash=$(printf '%s\n' "$content" | cut -c 4-67)"
