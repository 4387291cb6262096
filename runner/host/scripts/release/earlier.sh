# Sets `earlier_release` to the codename of the release that the host was prepared on, if it has been upgraded since.
# Needs VERSION_CODENAME from /etc/os-release. Read-only.

earlier_release=
if [ -r /var/lib/slipway/release ]; then
  read -r earlier_release < /var/lib/slipway/release || true
elif [ -r /var/lib/slipway/prepared ]; then
  # A host without the record has the codename in Docker's source. An upgrade may have commented that out or renamed it.
  for docker_source in /etc/apt/sources.list.d/slipway-docker.list*; do
    [ -r "$docker_source" ] || continue
    while read -r source_line; do
      case "$source_line" in *'deb '*' stable'*) source_line=${source_line%' stable'*} earlier_release=${source_line##* } ;; esac
    done < "$docker_source"
    break
  done
fi
if [ -z "${VERSION_CODENAME:-}" ] || [ "$earlier_release" = "$VERSION_CODENAME" ]; then earlier_release=; fi
