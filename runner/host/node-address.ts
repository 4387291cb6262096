/**
 * Shell functions for the address that a machine has by an interface: `interface_address`, and `node_address_settings`,
 * K3s' settings for a node with that address. Expects ROLE (`server` or `agent`) for the second.
 */
export const NODE_ADDRESS = `
interface_address() {
  ip -4 -o address show dev "$1" 2>/dev/null | sed -n 's|.* inet \\([0-9.]*\\)/.*|\\1|p' | head -n 1
}
node_address_settings() {
  address=$(interface_address "$1")
  if [ -z "$address" ]; then return 1; fi
  echo "node-ip: $address"
  if [ "$ROLE" = server ]; then echo "advertise-address: $address"; fi
}
`
