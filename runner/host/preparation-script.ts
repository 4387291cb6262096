import { GUARD, NOT_OWNED } from './fence.ts'
import { FOREIGN_K3S } from './foreign-k3s.ts'
import { DOWNLOADS } from './downloads-script.ts'
import { OWNERS_FIREWALL } from './existing-firewall.ts'
import { HELPERS, PACKAGES, REPOSITORIES } from './packages-script.ts'

/** Exit status when the host's clock is too far from the runner's for certificates to be valid. */
export const CLOCK_WRONG = 92
/** Exit status when a machine has not more than what is to be kept from pods. */
export const RESERVED_ALL = 94
/** Exit status when the kernel's memory cgroup is disabled. */
export const NO_MEMORY_CGROUP = 97

/**
 * Host preparation in one script, told by MODE: `check` only says the first thing that differs, `needed …`; `apply` makes
 * it so and says `changed …` for each. Everything is compared before it is touched, so a second pass changes nothing. The
 * last line is `settled`: without it the script has not run to its end, whatever its exit status says.
 *
 * Lists arrive as lines in shell variables: REPOSITORIES `name key-url line…`, PACKAGES `name version|- hold|-`, MODULES,
 * DOWNLOADS `mode path url sums unit,unit|-`, SYSCTLS `key value`, FILES `mode path unit,unit|- content` as `printf %b`
 * reads it, UNITS `unit enabled|masked`; FIREWALL is a file's content or empty, RESERVED `millicores MiB` or empty.
 */
export const PREPARATION = `
set -u
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_MODE=a LC_ALL=C
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin

owner=
if [ -r /var/lib/slipway/cluster ]; then read -r owner < /var/lib/slipway/cluster; fi
if [ -z "$owner" ]; then
  for file in /etc/kubernetes/kubelet.conf /etc/kubernetes/admin.conf /etc/kubernetes/manifests/kube-apiserver.yaml; do
    if [ -e "$file" ]; then echo "kubeadm has been run here before ($file) by somebody else" >&2; exit ${NOT_OWNED}; fi
  done
fi
${FOREIGN_K3S}
if foreign_k3s; then exit ${NOT_OWNED}; fi
# Neither K3s nor a kubelet starts without it, and Raspberry Pi OS disables it.
if [ -r /sys/fs/cgroup/cgroup.controllers ]; then
  read -r controllers < /sys/fs/cgroup/cgroup.controllers
  case " $controllers " in *" memory "*) ;; *) exit ${NO_MEMORY_CGROUP} ;; esac
elif grep -qs '^memory[[:space:]].*[[:space:]]0$' /proc/cgroups; then
  exit ${NO_MEMORY_CGROUP}
fi
if [ "$MODE" = apply ]; then
${GUARD}
  now=$(date -u +%s)
  apart=$((now - NOW))
  if [ "$apart" -gt 300 ] || [ "$apart" -lt -300 ]; then echo "the clock is $apart seconds off" >&2; exit ${CLOCK_WRONG}; fi
fi

${HELPERS}

if [ "$MODE" = check ]; then
${OWNERS_FIREWALL}
fi

# The kubelet would not start.
if [ -n "$RESERVED" ]; then
  memory=$(($(sed -n 's/^MemTotal: *\\([0-9]*\\) kB$/\\1/p' /proc/meminfo) / 1024))
  if [ "\${RESERVED% *}" -ge $(($(nproc) * 1000)) ]; then fail "it has $(nproc) cores, which is not more than what is kept from pods" ${RESERVED_ALL}; fi
  if [ "\${RESERVED#* }" -ge "$memory" ]; then fail "it has $memory MiB of memory, which is not more than what is kept from pods" ${RESERVED_ALL}; fi
fi

first /proc/sys/kernel/hostname
if [ "$first" != "$HOST_NAME" ]; then
  need "host name $HOST_NAME"
  hostnamectl set-hostname "$HOST_NAME" || fail "setting the host name"
fi
# Without it every sudo asks the name servers for the machine's own name, and waits where they are silent.
named=
if [ -r /etc/hosts ]; then
  while read -r address names || [ -n "$address" ]; do
    case " \${names//$'\\t'/ } " in *" $HOST_NAME "*) named=yes ;; esac
  done < /etc/hosts
fi
if [ -z "$named" ]; then
  need "own name in /etc/hosts"
  # Its last line may lack an end.
  text="127.0.1.1 $HOST_NAME"
  if [ -n "$(tail -c 1 /etc/hosts 2>/dev/null)" ]; then text=$nl$text; fi
  printf '%s\\n' "$text" >> /etc/hosts || fail "writing /etc/hosts"
fi

# One question costs as much for one as for all.
services= states= running= activities=
while read -r unit state; do
  [ -n "$unit" ] || continue
  services="$services $unit"
  states="$states$state$nl"
  # The kubelet starts anew every few seconds until kubeadm has given it a configuration.
  case "$unit $state" in kubelet.service* | *masked) ;; *) running="$running $unit" activities="$activities"active$nl ;; esac
done <<LIST
$UNITS
LIST
enablement() { [ -z "$services" ] || [ "$(systemctl is-enabled $services 2>/dev/null)$nl" = "$states" ]; }
activity() { [ -z "$running" ] || [ "$(systemctl is-active $running 2>/dev/null)$nl" = "$activities" ]; }

# Units that take the package lock at their own time go first.
unmasked=
enabled_as_wanted=
if enablement; then enabled_as_wanted=yes; else
  while read -r unit state; do
    [ "$state" = masked ] || continue
    [ "$(systemctl is-enabled "$unit" 2>/dev/null)" = masked ] && continue
    need "mask $unit"
    unmasked="$unmasked $unit"
  done <<LIST
$UNITS
LIST
fi
# All at once: with each change systemd reads every unit anew.
if [ -n "$unmasked" ]; then
  systemctl mask --now $unmasked >/dev/null 2>&1 || true
  systemctl reset-failed $unmasked >/dev/null 2>&1 || true
fi

used=
if [ -r /proc/swaps ]; then { read -r used; read -r used; } < /proc/swaps; fi
if [ -n "$used" ]; then
  need "swap off"
  swapoff -a || fail "switching swap off"
fi
swap=
if [ -r /etc/fstab ]; then
  while IFS= read -r line || [ -n "$line" ]; do
    case "$line" in '#'*) ;; ?*[[:blank:]]swap[[:blank:]]*) swap=yes ;; esac
  done < /etc/fstab
fi
if [ -n "$swap" ]; then
  need "no swap in fstab"
  sed -i -E 's/^([^#].*[[:space:]]swap[[:space:]].*)$/# \\1/' /etc/fstab
fi

paths="/etc/modules-load.d/slipway.conf /etc/sysctl.d/90-slipway.conf"
if [ -n "$FIREWALL" ]; then paths="$paths /etc/slipway/firewall.nft /etc/systemd/system/slipway-firewall.service"; fi
while read -r name key line; do paths="$paths\${name:+ /etc/apt/sources.list.d/slipway-$name.list}"; done <<LIST
$REPOSITORIES
LIST
while read -r mode path others; do paths="$paths $path"; done <<LIST
$DOWNLOADS
$FILES
LIST
ask_modes $paths

text=$MODULES$nl
if put 0644 /etc/modules-load.d/slipway.conf; then
  for module in $MODULES; do modprobe "$module" || fail "the kernel has no module $module; install linux-modules-extra or another kernel"; done
fi
text=
while read -r key value; do text="$text\${key:+$key = $value$nl}"; done <<LIST
$SYSCTLS
LIST
if put 0644 /etc/sysctl.d/90-slipway.conf; then
  for module in $MODULES; do modprobe "$module" 2>/dev/null || true; done
  sysctl -q -p /etc/sysctl.d/90-slipway.conf >/dev/null || fail "setting kernel parameters"
fi
while read -r key value; do
  [ -n "$key" ] || continue
  first "/proc/sys/\${key//.//}"
  [ "$first" = "$value" ] && continue
  # A name that is written in another way.
  [ "$(sysctl -n "$key" 2>/dev/null)" = "$value" ] && continue
  need "kernel parameter $key"
  sysctl -q -w "$key=$value" >/dev/null || fail "setting $key"
done <<LIST
$SYSCTLS
LIST

${REPOSITORIES}
${PACKAGES}
${DOWNLOADS}

# keep PATH: what somebody else has in the place of a file of ours stays beside it until the machine is given back.
earlier=
if [ -r /var/lib/slipway/files ]; then IFS= read -rd '' earlier < /var/lib/slipway/files || true; fi
keep() {
  if [ "$MODE" = check ] || [ ! -f "$1" ] || [ -e "$1.before-slipway" ]; then return 0; fi
  case "$nl$earlier" in *"$nl$1 "*) return 0 ;; esac
  # A run that was cut off has written ours, and not yet that it did.
  if ! IFS= read -rd '' found < "$1" && [ "$found" = "$text" ]; then return 0; fi
  if [ "$1" = /etc/containerd/config.toml ]; then
    # Docker's images and containers are in these folders too, which may be on a disk of their own.
    folders=$(sed -n -e '/^[[:space:]]*\\[/q' -e '/^[[:space:]]*\\(root\\|state\\)[[:space:]]*=/p' "$1")
    if [ -n "$folders" ]; then
      imported=/etc/containerd/conf.d/slipway-folders.toml
      mkdir -p /etc/containerd/conf.d && printf 'version = 2\\n%s\\n' "$folders" > "$imported" || fail "writing $imported"
    fi
  fi
  cp -p "$1" "$1.before-slipway" || fail "keeping $1"
}

ours=" "
record=
while read -r mode path units content; do
  [ -n "$path" ] || continue
  ours="$ours$path "
  record="$record$path $units$nl"
  printf -v text %b "$content"
  keep "$path"
  if put "$mode" "$path"; then
    [ "$units" = - ] || printf '%s\\n' "$units" | tr ',' '\\n' >> "$pending"
  fi
done <<LIST
$FILES
LIST
# What an earlier recipe left and this one has not any more.
if [ -e /var/lib/slipway/files ]; then
  while read -r path units; do
    [ -e "$path" ] || continue
    case "$ours" in *" $path "*) continue ;; esac
    need "no $path"
    if [ -e "$path.before-slipway" ]; then mv "$path.before-slipway" "$path"; else rm -f "$path"; fi || fail "removing $path"
    [ "$units" = - ] || printf '%s\\n' "$units" | tr ',' '\\n' >> "$pending"
  done < /var/lib/slipway/files
fi
if [ "$MODE" = apply ]; then
  printf '%s' "$record" > "$staged" || fail "writing to $staged"
  cmp -s "$staged" /var/lib/slipway/files || { cp "$staged" /var/lib/slipway/files.new && mv /var/lib/slipway/files.new /var/lib/slipway/files; } || fail "writing /var/lib/slipway/files"
fi
if [ -s "$pending" ]; then
  need "restart of $(sort -u "$pending" | tr '\\n' ' ')"
  systemctl daemon-reload
  for unit in $(sort -u "$pending"); do
    # K3s starts when it is given a cluster.
    case "$unit" in k3s.service | k3s-agent.service) [ -e /var/lib/slipway/joined ] || continue ;; esac
    # And the kubelet when kubeadm has made a configuration for it.
    case "$unit" in kubelet.service) [ -e /var/lib/kubelet/config.yaml ] || continue ;; esac
    systemctl restart "$unit" || fail "restarting $unit: see journalctl -u $unit"
  done
  rm -f "$pending"
fi

if [ -n "$FIREWALL" ]; then
  if [ "$MODE" = apply ]; then
    printf '%s' "$FIREWALL" > "$staged" || fail "writing to $staged"
    nft -c -f "$staged" || fail "the firewall rules are refused"
  fi
  text=$FIREWALL
  if put 0644 /etc/slipway/firewall.nft || { ! nft list table inet slipway >/dev/null 2>&1 && need "firewall rules"; }; then
    nft -f /etc/slipway/firewall.nft || fail "loading the firewall rules"
  fi
  printf -v text '[Unit]\\nDescription=Firewall rules of Slipway\\nAfter=nftables.service\\n\\n[Service]\\nType=oneshot\\nRemainAfterExit=yes\\nExecStart=/usr/sbin/nft -f /etc/slipway/firewall.nft\\n\\n[Install]\\nWantedBy=multi-user.target\\n'
  if put 0644 /etc/systemd/system/slipway-firewall.service; then
    systemctl daemon-reload
    systemctl enable slipway-firewall.service >/dev/null 2>&1 || fail "enabling the firewall at boot"
  fi
elif [ -e /etc/slipway/firewall.nft ]; then
  need "no firewall"
  systemctl disable --now slipway-firewall.service >/dev/null 2>&1 || true
  nft delete table inet slipway 2>/dev/null || true
  rm -f /etc/systemd/system/slipway-firewall.service /etc/slipway/firewall.nft || fail "removing the firewall"
  systemctl daemon-reload
fi

# What was found above is still so when nothing has been changed.
if [ "$MODE" = apply ]; then enabled_as_wanted=; if enablement; then enabled_as_wanted=yes; fi; fi
{ [ -n "$enabled_as_wanted" ] && activity; } ||
while read -r unit state; do
  [ "$state" = enabled ] || continue
  if [ "$(systemctl is-enabled "$unit" 2>/dev/null)" != enabled ]; then
    need "enable $unit"
    systemctl enable "$unit" >/dev/null 2>&1 || fail "enabling $unit"
  fi
  [ "$unit" = kubelet.service ] && continue
  if [ "$(systemctl is-active "$unit" 2>/dev/null)" != active ]; then
    need "start $unit"
    systemctl start "$unit" || fail "starting $unit: see journalctl -u $unit"
  fi
done <<LIST
$UNITS
LIST

first /var/lib/slipway/prepared
if [ "$first" != "$DIGEST" ]; then
  need "record"
  printf '%s\\n' "$DIGEST" > /var/lib/slipway/prepared.new && mv /var/lib/slipway/prepared.new /var/lib/slipway/prepared || fail "writing /var/lib/slipway/prepared"
fi
echo "settled $MODE"
`
