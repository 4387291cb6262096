# Defines `pin_vip_interface FILE`, which names the interface of the virtual IP's subnet in a kube-vip manifest. By itself,
# kube-vip takes that of the default route, and its ARP announcements then reach no client. Where the two are the same
# the manifest stays as it is, so that it survives a renamed interface. Digests of the manifest leave this line out.

pin_vip_interface() {
  vip_address=$(grep -A 1 -e '- name: address$' "$1" | sed -n 's/^ *value: //p' | cut -d, -f1)
  vip_device=$(ip -4 route show match "$vip_address" | sed -n 's/^[0-9][^ ]* dev \([A-Za-z0-9._-]*\) proto kernel .*/\1/p' | head -n 1)
  default_devices=$(ip -4 route show default | sed -n 's/.* dev \([^ ]*\).*/\1/p' | sort -u)
  if [ -z "$vip_device" ] || [ "$vip_device" = "$default_devices" ]; then return 0; fi
  sed -i 's/^\( *\)- name: address$/\1- { name: vip_interface, value: "'"$vip_device"'" }\n&/' "$1"
}
