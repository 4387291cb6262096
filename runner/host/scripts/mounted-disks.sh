# Defines `mounted_disks`, which prints `disk=PURPOSE PATH GIB` for each additional disk that is mounted at the path of
# its /etc/fstab entry. GIB is the size of the file system.

mounted_disks() {
  [ -r /etc/fstab ] || return 0
  while read -r source path _ options _; do
    case "$source,$options" in '#'*) continue ;; *,x-slipway.disk=*) ;; *) continue ;; esac
    purpose=${options##*x-slipway.disk=}
    device=
    while read -r from on _; do if [ "$on" = "$path" ]; then device=$from; fi; done < /proc/mounts
    [ -n "$device" ] || continue
    blocks=0
    size=0
    while IFS=: read -r name value; do
      case "$name" in 'Block count') blocks=${value// /} ;; 'Block size') size=${value// /} ;; esac
    done <<LIST
$(dumpe2fs -h "$device" 2>/dev/null)
LIST
    echo "disk=${purpose%%,*} $path $((blocks * size / 1073741824))"
  done < /etc/fstab
}
