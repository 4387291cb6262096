# Reports cloud-init's status. A host without cloud-init counts as done. `cloud-init status` takes half a second on a small
# machine, so it is skipped if the status files show that cloud-init is still running or finished without errors.
# See cloudinit/cmd/status.py.

if [ -e /run/cloud-init/result.json ]; then
  case "$(< /run/cloud-init/result.json)" in *'"errors": []'*) exit 0 ;; esac
elif [ -e /run/cloud-init/status.json ]; then exit "$EXIT_CLOUD_INIT_RUNNING"; fi
command -v cloud-init >/dev/null 2>&1 || exit 0
status=$(cloud-init status 2>&1)
code=$?
case "$status" in
  *running*|*"not started"*|*"not run"*) exit "$EXIT_CLOUD_INIT_RUNNING" ;;
  *disabled*) exit 0 ;;
esac
if [ "$code" = 0 ] || [ "$code" = 2 ]; then exit 0; fi
cloud-init status --long >&2
exit "$EXIT_CLOUD_INIT_FAILED"
