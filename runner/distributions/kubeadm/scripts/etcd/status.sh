# Prints etcd's members, health, status and alarms. Read-only. etcdctl reports unreachable members on stderr and
# continues, so its exit status is ignored.

set -u
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
source ./etcdctl.sh
echo "members=$(ctl member list -w json 2>/dev/null | tr -d '\n')"
echo "health=$(ctl endpoint health --cluster -w json 2>/dev/null | tr -d '\n')"
echo "status=$(ctl endpoint status --cluster -w json 2>/dev/null | tr -d '\n')"
echo "alarms=$(ctl alarm list 2>/dev/null | tr '\n' ' ')"
