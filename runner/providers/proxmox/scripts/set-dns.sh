# Sets a VM's DNS servers and search domain, now and for later boots. Never reloads the network: systemd-networkd would
# drop the addresses and routes of kube-vip and the CNI. Requires helpers.sh.
# Parameters: SETTINGS, ADDRESS, NAMESERVERS, OLD_NAMESERVERS, SEARCH, OLD_SEARCH, POD_RESOLV_CONF.
# shellcheck disable=SC2034,SC2154 # Shares variables with helpers.sh.
# shellcheck disable=SC2086 # Lists of addresses are split into words.

# cloud-init writes this file for ifupdown, and one of `networks` for netplan or for systemd-networkd itself.
interfaces=/etc/network/interfaces.d/50-cloud-init
networks='/run/systemd/network/10-netplan-eth0.network /etc/systemd/network/10-cloud-init-eth0.network'
resolv_conf=/run/systemd/resolve/resolv.conf
[ -e "$resolv_conf" ] || resolv_conf=/etc/resolv.conf

# set_networkd KEY VERB VALUES: false unless systemd-networkd configures the interface.
set_networkd() {
  local network device managed=
  for network in $networks; do
    [ -e "$network" ] || continue
    managed=yes
    # An empty assignment clears the list.
    text="# Written by Slipway. Overrides netplan and cloud-init.${nl}[Network]$nl$1=$nl${3:+$1=$3$nl}"
    write_file 0644 "/etc/systemd/network/${network##*/}.d/slipway-$2.conf" || true
  done
  [ -n "$managed" ] || return 1
  device=$(ip -4 -o address show | grep -F " inet $ADDRESS/" | awk '{ print $2; exit }')
  if [ -z "$3" ]; then resolvectl "$2" "$device" ''; else resolvectl "$2" "$device" $3; fi || fail "running resolvectl $2 $device"
}
# set_ifupdown OPTION KEYWORD VALUES: cloud-init lists the settings under `lo`, and resolvconf names their record after it.
set_ifupdown() {
  [ -f "$interfaces" ] || return 0
  text=$(awk -v option="$1" -v values="$3" '$1 != option { print } $1 == "iface" && $2 == "lo" && values != "" { print "    " option " " values }' "$interfaces")$nl || fail "reading $interfaces"
  write_file 0644 "$interfaces" || true
  if [ ! -L /etc/resolv.conf ]; then
    text=$(awk -v keyword="$2" '$1 != keyword' /etc/resolv.conf)$nl || fail "reading /etc/resolv.conf"
    for value in $3; do text="$text$2 $value$nl"; done
    write_file 0644 /etc/resolv.conf || true
  elif command -v resolvconf >/dev/null 2>&1; then
    awk '$1 == "dns-nameservers" { for (i = 2; i <= NF; i++) print "nameserver " $i } $1 == "dns-search" { $1 = "search"; print }' "$interfaces" |
      resolvconf -a lo.inet || true
  fi
}
# is_in_use KEYWORD VALUES OLD: true if the resolver has all VALUES, and no other of OLD.
is_in_use() {
  local listed value
  listed=" $(grep "^$1" "$resolv_conf" | tr '\t\n' '  ') "
  for value in $2; do case "$listed" in *" $value "*) ;; *) return 1 ;; esac; done
  for value in $3; do
    case " $2 " in *" $value "*) continue ;; esac
    case "$listed" in *" $value "*) return 1 ;; esac
  done
}
# set_dns KEY VERB OPTION KEYWORD VALUES OLD: the setting's names in systemd-networkd, resolvectl, ifupdown and resolv.conf.
set_dns() {
  set_networkd "$1" "$2" "$5" || set_ifupdown "$3" "$4" "$5"
  # systemd-resolved writes its file a moment later.
  tries=0
  until is_in_use "$4" "$5" "$6"; do
    tries=$((tries + 1))
    [ "$tries" -le 10 ] || fail "$resolv_conf does not have \"$4 $5\" in place of \"$6\"; set that in the program that writes the file"
    sleep 1
  done
  # The kubelet reads its copy for each new pod, but writes it only when it starts.
  if [ -e "$POD_RESOLV_CONF" ]; then
    text=$(awk '$1 != "search" && $1 != "domain"' "$resolv_conf")$nl || fail "reading $resolv_conf"
    write_file 0644 "$POD_RESOLV_CONF" || true
  fi
}
case " $SETTINGS " in *' nameservers '*) set_dns DNS dns dns-nameservers nameserver "$NAMESERVERS" "$OLD_NAMESERVERS" ;; esac
case " $SETTINGS " in *' searchDomain '*) set_dns Domains domain dns-search search "$SEARCH" "$OLD_SEARCH" ;; esac
