# Prints a server's tokens and admin kubeconfig.

source ./read-tokens.sh
cat /etc/rancher/k3s/k3s.yaml
