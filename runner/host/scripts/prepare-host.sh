# Prepares a host for Kubernetes. With MODE=check, prints `needed …` for the first difference. With MODE=apply, prints
# `changed …` for each fix. Everything is compared before it is changed, so a second run changes nothing. The last line of
# output is `settled`; without it the script did not finish, whatever its exit status.
#
# Parameters: MODE, FENCE, MARK, DIGEST, HOST_NAME, WORKSTATION (`yes` or empty), SWAP (`off` or `unchanged`),
# FIREWALL (nftables rules or empty), those of egress.sh and downloads.sh, and these lists with one entry per line:
#   MODULES       name
#   SYSCTLS       key value
#   REPOSITORIES  name key-url line…
#   KEY_PINS      name sha256…
#   PACKAGES      name version|- hold|-
#   DOWNLOADS     mode path url sums unit,unit|-
#   FILES         mode path unit,unit|- content (escaped for `printf %b`)
#   UNITS         unit enabled|masked
# shellcheck disable=SC2153 # Uppercase variables are parameters.
# shellcheck disable=SC2086 # Lists of units and paths are split into words.

set -u
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_MODE=a LC_ALL=C
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin

owner=
if [ -r /var/lib/slipway/cluster ]; then read -r owner < /var/lib/slipway/cluster; fi
if [ -z "$owner" ]; then
  for file in /etc/kubernetes/kubelet.conf /etc/kubernetes/admin.conf /etc/kubernetes/manifests/kube-apiserver.yaml; do
    if [ -e "$file" ]; then echo "kubeadm was run on this host outside Slipway ($file)" >&2; exit "$EXIT_NOT_OWNED"; fi
  done
fi
source ./foreign-k3s.sh
if foreign_k3s; then exit "$EXIT_NOT_OWNED"; fi
if [ "$MODE" = apply ]; then
  source ./guard.sh
fi

source ./helpers.sh
source ./containerd/guard-directories.sh

# shellcheck source=/dev/null
. /etc/os-release
source ./release/earlier.sh
# The record is replaced last, so that the plan still finds an upgrade whose preparation was interrupted.
if [ -n "$earlier_release" ]; then
  report_change "release, from $earlier_release"
  text=$earlier_release$nl
  write_file 0644 /var/lib/slipway/release || true
fi

# The marker tells restore-system.sh that the masked units of a workstation are its user's choice.
if [ -n "$WORKSTATION" ] && [ ! -e /var/lib/slipway/workstation ]; then
  report_change "workstation"
  if [ -e /var/lib/slipway/prepared ]; then
    source ./unmask/all.sh
  fi
  : > /var/lib/slipway/workstation || fail "writing /var/lib/slipway/workstation"
elif [ -z "$WORKSTATION" ] && [ -e /var/lib/slipway/workstation ]; then
  report_change "no workstation"
  rm -f /var/lib/slipway/workstation || fail "removing /var/lib/slipway/workstation"
fi

if [ -z "$WORKSTATION" ]; then
  first /proc/sys/kernel/hostname
  if [ "$first" != "$HOST_NAME" ]; then
    report_change "host name $HOST_NAME"
    hostnamectl set-hostname "$HOST_NAME" || fail "setting the host name"
  fi
  # Without this entry, every sudo call looks the host name up in DNS and hangs if DNS is down.
  named=
  if [ -r /etc/hosts ]; then
    while read -r address names || [ -n "$address" ]; do
      case " ${names//$'\t'/ } " in *" $HOST_NAME "*) named=yes ;; esac
    done < /etc/hosts
  fi
  if [ -z "$named" ]; then
    report_change "own name in /etc/hosts"
    # The file may lack a trailing newline.
    text="127.0.1.1 $HOST_NAME"
    if [ -n "$(tail -c 1 /etc/hosts 2>/dev/null)" ]; then text=$nl$text; fi
    printf '%s\n' "$text" >> /etc/hosts || fail "writing /etc/hosts"
  fi
fi

# One systemctl call for all units costs about as much as a call for one.
services='' states='' running='' activities=''
while read -r unit state; do
  [ -n "$unit" ] || continue
  services="$services $unit"
  states="$states$state$nl"
  # The kubelet restarts every few seconds until kubeadm has configured it.
  case "$unit $state" in kubelet.service* | *masked) ;; *) running="$running $unit" activities="$activities"active$nl ;; esac
done <<LIST
$UNITS
LIST
enablement() { [ -z "$services" ] || [ "$(systemctl is-enabled $services 2>/dev/null)$nl" = "$states" ]; }
activity() { [ -z "$running" ] || [ "$(systemctl is-active $running 2>/dev/null)$nl" = "$activities" ]; }

# Mask units first, because some of them take the dpkg lock on their own schedule.
unmasked=
units_match=
if enablement; then units_match=yes; else
  while read -r unit state; do
    [ "$state" = masked ] || continue
    [ "$(systemctl is-enabled "$unit" 2>/dev/null)" = masked ] && continue
    report_change "mask $unit"
    unmasked="$unmasked $unit"
  done <<LIST
$UNITS
LIST
fi
# One call, because systemd reloads every unit after each change.
if [ -n "$unmasked" ]; then
  systemctl mask --now $unmasked >/dev/null 2>&1 || true
  systemctl reset-failed $unmasked >/dev/null 2>&1 || true
fi

if [ "$SWAP" = off ]; then
  used=
  if [ -r /proc/swaps ]; then { read -r used; read -r used; } < /proc/swaps; fi
  if [ -n "$used" ]; then
    report_change "swap off"
    swapoff -a || fail "disabling swap"
  fi
  swap=
  if [ -r /etc/fstab ]; then
    while IFS= read -r line || [ -n "$line" ]; do
      case "$line" in '#'*) ;; ?*[[:blank:]]swap[[:blank:]]*) swap=yes ;; esac
    done < /etc/fstab
  fi
  if [ -n "$swap" ]; then
    report_change "no swap in fstab"
    sed -i -E 's/^([^#].*[[:space:]]swap[[:space:]].*)$/# \1/' /etc/fstab
  fi
fi

paths="/etc/modules-load.d/slipway.conf /etc/sysctl.d/90-slipway.conf"
if [ -n "$FIREWALL" ]; then paths="$paths /etc/slipway/firewall.nft /etc/systemd/system/slipway-firewall.service"; fi
while read -r name key line; do paths="$paths${name:+ /etc/apt/sources.list.d/slipway-$name.list}"; done <<LIST
$REPOSITORIES
LIST
while read -r mode path others; do paths="$paths $path"; done <<LIST
$DOWNLOADS
$FILES
LIST
cache_modes $paths

text=$MODULES$nl
if write_file 0644 /etc/modules-load.d/slipway.conf || [ -n "$earlier_release" ]; then
  for module in $MODULES; do [ -d "/sys/module/$module" ] || modprobe "$module" || fail "the kernel has no module $module; install linux-modules-extra or another kernel"; done
fi
text=
while read -r key value; do text="$text${key:+$key = $value$nl}"; done <<LIST
$SYSCTLS
LIST
if write_file 0644 /etc/sysctl.d/90-slipway.conf; then
  for module in $MODULES; do modprobe "$module" 2>/dev/null || true; done
  sysctl -q -p /etc/sysctl.d/90-slipway.conf >/dev/null || fail "setting kernel parameters"
fi
while read -r key value; do
  [ -n "$key" ] || continue
  first "/proc/sys/${key//.//}"
  [ "$first" = "$value" ] && continue
  # The key may not map directly to a path in /proc/sys.
  [ "$(sysctl -n "$key" 2>/dev/null)" = "$value" ] && continue
  report_change "kernel parameter $key"
  sysctl -q -w "$key=$value" >/dev/null || fail "setting $key"
done <<LIST
$SYSCTLS
LIST

source ../egress/scripts/egress.sh
source ./repositories.sh
source ./packages.sh
source ./downloads.sh

# keep PATH: saves the user's version of a file that Slipway replaces. restore-system.sh puts it back.
earlier=
if [ -r /var/lib/slipway/files ]; then IFS= read -rd '' earlier < /var/lib/slipway/files || true; fi
keep() {
  if [ "$MODE" = check ] || [ ! -f "$1" ] || [ -e "$1.before-slipway" ]; then return 0; fi
  case "$nl$earlier" in *"$nl$1 "*) return 0 ;; esac
  # An interrupted run wrote Slipway's version but did not record it.
  if ! IFS= read -rd '' found < "$1" && [ "$found" = "$text" ]; then return 0; fi
  # The same, with a password that has changed since.
  case "$found" in *"$nl# Registry logins from Slipway$nl"*) return 0 ;; esac
  if [ "$1" = /etc/containerd/config.toml ]; then
    # Docker keeps its images and containers in these directories too, and they may be on a separate disk.
    directories=$(sed -n -e '/^[[:space:]]*\[/q' -e '/^[[:space:]]*\(root\|state\)[[:space:]]*=/p' "$1")
    if [ -n "$directories" ]; then
      imported=/etc/containerd/conf.d/slipway-folders.toml
      # shellcheck disable=SC2015 # Fails if either command fails.
      mkdir -p /etc/containerd/conf.d && printf 'version = 2\n%s\n' "$directories" > "$imported" || fail "writing $imported"
    fi
  fi
  cp -p "$1" "$1.before-slipway" || fail "backing up $1"
}

ours=" "
record=
while read -r mode path units content; do
  [ -n "$path" ] || continue
  ours="$ours$path "
  record="$record$path $units$nl"
  printf -v text %b "$content"
  keep "$path"
  if write_file "$mode" "$path"; then
    [ "$units" = - ] || printf '%s\n' "$units" | tr ',' '\n' >> "$pending"
  fi
done <<LIST
$FILES
LIST
# Remove the files that an earlier recipe wrote and this one does not have.
if [ -e /var/lib/slipway/files ]; then
  while read -r path units; do
    [ -e "$path" ] || continue
    case "$ours" in *" $path "*) continue ;; esac
    report_change "no $path"
    if [ -e "$path.before-slipway" ]; then mv "$path.before-slipway" "$path"; else rm -f "$path"; fi || fail "removing $path"
    [ "$units" = - ] || printf '%s\n' "$units" | tr ',' '\n' >> "$pending"
  done < /var/lib/slipway/files
fi
if [ "$MODE" = apply ]; then
  printf '%s' "$record" > "$staged" || fail "writing to $staged"
  cmp -s "$staged" /var/lib/slipway/files || { cp "$staged" /var/lib/slipway/files.new && mv /var/lib/slipway/files.new /var/lib/slipway/files; } || fail "writing /var/lib/slipway/files"
fi
if [ -s "$pending" ]; then
  report_change "restart of $(sort -u "$pending" | tr '\n' ' ')"
  systemctl daemon-reload
  # shellcheck disable=SC2013 # Unit names contain no spaces.
  for unit in $(sort -u "$pending"); do
    # K3s first starts when it joins a cluster.
    case "$unit" in k3s.service | k3s-agent.service) [ -e /var/lib/slipway/joined ] || continue ;; esac
    # The kubelet first starts when kubeadm has configured it.
    case "$unit" in kubelet.service) [ -e /var/lib/kubelet/config.yaml ] || continue ;; esac
    systemctl restart "$unit" || fail "restarting $unit: see journalctl -u $unit"
  done
  rm -f "$pending"
fi

if [ -n "$FIREWALL" ]; then
  if [ "$MODE" = apply ]; then
    printf '%s' "$FIREWALL" > "$staged" || fail "writing to $staged"
    nft -c -f "$staged" || fail "nft rejected the firewall rules"
  fi
  text=$FIREWALL
  if write_file 0644 /etc/slipway/firewall.nft || { ! nft list table inet slipway >/dev/null 2>&1 && report_change "firewall rules"; }; then
    nft -f /etc/slipway/firewall.nft || fail "loading the firewall rules"
  fi
  printf -v text '[Unit]\nDescription=Firewall rules of Slipway\nAfter=nftables.service\n\n[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/usr/sbin/nft -f /etc/slipway/firewall.nft\n\n[Install]\nWantedBy=multi-user.target\n'
  if write_file 0644 /etc/systemd/system/slipway-firewall.service; then
    systemctl daemon-reload
    systemctl enable slipway-firewall.service >/dev/null 2>&1 || fail "enabling the firewall at boot"
  fi
elif [ -e /etc/slipway/firewall.nft ]; then
  report_change "no firewall"
  systemctl disable --now slipway-firewall.service >/dev/null 2>&1 || true
  nft delete table inet slipway 2>/dev/null || true
  rm -f /etc/systemd/system/slipway-firewall.service /etc/slipway/firewall.nft || fail "removing the firewall"
  systemctl daemon-reload
fi

# In check mode nothing has changed, so the earlier result still holds.
if [ "$MODE" = apply ]; then units_match=; if enablement; then units_match=yes; fi; fi
{ [ -n "$units_match" ] && activity; } ||
while read -r unit state; do
  [ "$state" = enabled ] || continue
  if [ "$(systemctl is-enabled "$unit" 2>/dev/null)" != enabled ]; then
    report_change "enable $unit"
    systemctl enable "$unit" >/dev/null 2>&1 || fail "enabling $unit"
  fi
  [ "$unit" = kubelet.service ] && continue
  if [ "$(systemctl is-active "$unit" 2>/dev/null)" != active ]; then
    report_change "start $unit"
    systemctl start "$unit" || fail "starting $unit: see journalctl -u $unit"
  fi
done <<LIST
$UNITS
LIST

if [ -n "$EGRESS_RECORD" ]; then
  text=$EGRESS_RECORD$nl
  write_file 0600 /var/lib/slipway/egress || true
fi
if [ "$MODE" = apply ]; then
  text=${VERSION_CODENAME:-}$nl
  write_file 0644 /var/lib/slipway/release || true
fi
first /var/lib/slipway/prepared
if [ "$first" != "$DIGEST" ]; then
  report_change "record"
  # multipathd reads Longhorn's blacklist only on a reload. An interrupted run has no record yet, and so repeats this.
  if [ -e /etc/multipath/conf.d/slipway-longhorn.conf ] && [ "$(systemctl is-active multipathd.service 2>/dev/null)" = active ]; then
    systemctl reload multipathd.service || fail "reloading multipathd: see journalctl -u multipathd"
  fi
  # shellcheck disable=SC2015 # Fails if either command fails.
  printf '%s\n' "$DIGEST" > /var/lib/slipway/prepared.new && mv /var/lib/slipway/prepared.new /var/lib/slipway/prepared || fail "writing /var/lib/slipway/prepared"
fi
echo "settled $MODE"
