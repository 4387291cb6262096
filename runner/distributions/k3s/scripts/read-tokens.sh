# Prints the tokens that a server is configured with, and the CA hash from the token file that K3s writes.

echo "token=$(cat /etc/rancher/k3s/token 2>/dev/null)"
echo "agent-token=$(cat /etc/rancher/k3s/agent-token 2>/dev/null)"
echo "ca-hash=$(cut -c 4-67 /var/lib/rancher/k3s/server/token 2>/dev/null)"
