# Defines `interface_address INTERFACE`, which prints an interface's IPv4 address, and `node_address_settings INTERFACE`,
# which prints the K3s settings for a node with that address. The latter needs the parameter ROLE (`server` or `agent`).

interface_address() {
  ip -4 -o address show dev "$1" 2>/dev/null | sed -n 's|.* inet \([0-9.]*\)/.*|\1|p' | head -n 1
}
node_address_settings() {
  address=$(interface_address "$1")
  if [ -z "$address" ]; then return 1; fi
  echo "node-ip: $address"
  if [ "$ROLE" = server ]; then echo "advertise-address: $address"; fi
}
