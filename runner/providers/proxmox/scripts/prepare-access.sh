#!/bin/bash
# Creates the pool, roles, user and API token for Slipway. `slipway setup` prints it, and the user runs it as root on a
# Proxmox node. The subshell keeps `set -e` from closing the terminal that it is pasted into.
(
set -eu
storage='' # for VM disks; by default, the one with the most free space
images='' # for cloud images; by default local, or another active file storage if that is disabled
bridge='vmbr0'
token='runner'

[ -n "$storage" ] || storage=$(pvesm status --content images | awk '$3 == "active" { print $6, $1 }' | sort -rn | awk 'NR == 1 { print $2 }')
[ -n "$images" ] || images=$(pvesm status | awk '$3 == "active" && $2 ~ /^(dir|btrfs|nfs|cifs|cephfs)$/ { print ($1 == "local") + ($1 ~ /^local/), $6, $1 }' | sort -k1,1rn -k2,2rn | awk 'NR == 1 { print $3 }')
field() { sed -n "s/.*\"$1\" *: *\"\([^\"]*\)\".*/\1/p"; }
exists() { pvesh get "$1" >/dev/null 2>&1; }
grant() {
  if exists "/access/roles/$1"; then pveum role modify "$1" --privs "$3" --append 1; else pveum role add "$1" --privs "$3"; fi
  pveum acl modify "$2" --users slipway@pve --roles "$1"
}
content=$(pvesh get "/storage/${images:?no active storage can hold images}" --output-format json | field content)
case ",${content:?}," in *,import,*) ;; *) pvesm set "$images" --content "$content,import" ;; esac
exists /pools/slipway || pveum pool add slipway
exists /access/users/slipway@pve || pveum user add slipway@pve
grant SlipwayMachines /pool/slipway 'VM.Allocate VM.Audit VM.Clone VM.Config.CDROM VM.Config.Cloudinit VM.Config.CPU VM.Config.Disk VM.Config.HWType VM.Config.Memory VM.Config.Network VM.Config.Options VM.PowerMgmt'
grant SlipwayDisks "/storage/${storage:?no storage allows VM disks}" 'Datastore.AllocateSpace Datastore.Audit'
grant SlipwayImages "/storage/$images" 'Datastore.AllocateTemplate Datastore.AllocateSpace Datastore.Audit'
grant SlipwayNode /nodes 'Sys.Audit Sys.AccessNetwork'
grant SlipwayBridge "/sdn/zones/localnetwork/$bridge" 'SDN.Use'

certificate=/etc/pve/local/pveproxy-ssl.pem
[ -e "$certificate" ] || certificate=/etc/pve/local/pve-ssl.pem
openssl x509 -in "$certificate" -noout -fingerprint -sha256
if exists "/access/users/slipway@pve/token/$token"; then
  echo "The token $token exists, and Proxmox cannot show it again. Use your copy, or change token= above."
else
  secret=$(pveum user token add slipway@pve "$token" --privsep 0 --output-format json | field value)
  printf 'Token: slipway@pve!%s=%s\n' "$token" "${secret:?}"
fi
)
