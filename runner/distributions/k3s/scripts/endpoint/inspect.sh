# Prints the endpoint that this node registers through. Read-only.

source ./server.sh
echo "server=$(k3s_server)"
echo inspected
