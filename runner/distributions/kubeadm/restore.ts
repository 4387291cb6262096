import { Problem } from '../../../src/core/model/problem.ts'
import type { Step } from '../../../src/core/model/step.ts'
import { START_RUNTIME } from '../../host/runtime-socket.ts'
import { GUARD } from '../../host/fence.ts'
import { fileList, kubeadmFile, WRITE_FILES } from './files.ts'
import { NO_OTHER_NETWORK } from './reset-script.ts'
import { RUNNING_CONTAINER } from './running-container.ts'
import { bootstrapToken } from './token.ts'
import { scriptProblem } from '../../host/script-problem.ts'
import type { Lan } from '../../clients/lan.ts'
import type { RemoteResult } from '../../clients/remote.ts'
import type { BackupContents } from '../../backup/archive.ts'
import { ASIDE, RESTORE_REMEDY, SET_ASIDE } from '../../backup/restore-aside.ts'
import {
  backupId,
  OCCUPIED,
  occupied,
  removeLostControlPlanes,
  type RestoreRequest,
  UPLOADED,
} from '../../backup/restore-state.ts'

/** 8 GiB at 100 Mbit/s takes about twelve minutes. */
const UPLOAD_TIMEOUT_MS = 20 * 60_000
/** kubeadm init, a restore of up to 8 GiB, and two starts of a control plane. */
const RESTORE_TIMEOUT_MS = 30 * 60_000
/** Life of the token that kubeadm wants; what it makes is replaced by what was saved. */
const TOKEN_TTL = '10m0s'
const ADMIN_BEGIN = 'slipway-admin-conf-begin'

/**
 * kubeadm makes a control plane with the authorities of the backup, so that certificates of nodes, tokens of service
 * accounts and the pins of joins stay good. Its empty etcd lends its programs: the snapshot is restored inside its pod,
 * whatever the container runtime is. Then the static pods stop, the data directories change places, and they start.
 *
 * The marker `restoring` exists from before the first change until the end; a run that finds it starts over. Existing data
 * is set aside before `kubeadm reset` and deleted once the restored API server is ready. `restored` names the backup that
 * is in place; OVER restores it again even so.
 * Expects FENCE, MARK, OVER, ID, SHA256, NODE, PEER, PORT, CONFIG and FILES.
 */
const RESTORE = `
set -eu
if [ "$OVER" = yes ] && [ -e /var/lib/slipway/fence ] && [ "$(cat /var/lib/slipway/fence)" -gt "$FENCE" ]; then FENCE=$(cat /var/lib/slipway/fence); fi
${GUARD}
${RUNNING_CONTAINER}
${SET_ASIDE}
exec 9> /var/lib/slipway/kubeadm.lock
flock -w 600 9 || { echo "kubeadm is still running on this host" >&2; exit 1; }
admin=/etc/kubernetes/admin.conf
manifests=/etc/kubernetes/manifests
folder=/var/lib/etcd/slipway-restore
held=/var/lib/slipway/static-pods
ready() {
  for attempt in $(seq 180); do
    if kubectl --kubeconfig "$admin" get --raw /readyz >/dev/null 2>&1; then return 0; fi
    sleep 2
  done
  return 1
}
# Containers outlive the kubelet. etcd must not write while its data is moved, possibly to another file system.
stop_etcd() {
  systemctl stop kubelet
  for attempt in $(seq 60); do
    container=$(running_container etcd)
    if [ -z "$container" ]; then return 0; fi
    if [ "$attempt" -le 30 ]; then signal=SIGTERM; else signal=SIGKILL; fi
    case "$socket" in
      *crio*) crictl stop --timeout 30 "$container" >/dev/null || true ;;
      *) ctr -n k8s.io tasks kill --signal "$signal" "$container" || true ;;
    esac
    sleep 1
  done
  echo "error: etcd did not stop, so its data was left in place" >&2
  exit 1
}
if [ "$OVER" = yes ] || [ "$(cat /var/lib/slipway/restored 2>/dev/null || true)" != "$ID" ]; then
  ${START_RUNTIME}
  if [ "$(sha256sum ${UPLOADED} | cut -d' ' -f1)" != "$SHA256" ]; then echo "error: the snapshot did not arrive whole" >&2; exit 1; fi
  if [ -e "$admin" ] || [ -e $manifests/kube-apiserver.yaml ] || [ -e /var/lib/etcd/member ] || [ -e /var/lib/slipway/joined ] || [ -e /var/lib/slipway/restoring ]; then
    if [ -z "$owner" ]; then echo "kubeadm files of somebody else are here" >&2; exit 91; fi
    if [ ! -e /var/lib/slipway/restoring ] && [ "$OVER" != yes ]; then exit ${OCCUPIED}; fi
    begin_restore
    stop_etcd
    copy_aside /etc/kubernetes /var/lib/kubelet/config.yaml /var/lib/kubelet/instance-config.yaml \\
      /var/lib/kubelet/kubeadm-flags.env /var/lib/kubelet/pki
    # Without these, a reboot starts no empty etcd, and kubeadm reset does not wait for the stopped API server.
    rm -f $manifests/etcd.yaml "$admin"
    move_aside /var/lib/etcd/member
    close_aside
    kubeadm reset -f --cri-socket "$socket" >/dev/null
    rm -rf /etc/cni/net.d/* /var/lib/slipway/joined /var/lib/slipway/making "$folder" "$held"
  fi
  ${NO_OTHER_NETWORK}
  printf '%s\\n' "$MARK" > /var/lib/slipway/cluster
  echo "$ID" > /var/lib/slipway/restoring
  mkdir -p /etc/kubernetes/pki/etcd
  umask 077
  ${WRITE_FILES}
  mkdir -p /run/slipway
  config=/run/slipway/kubeadm.yaml
  trap 'rm -f "$config"' EXIT
  printf '%s' "$CONFIG" > "$config"
  umask 022
  kubeadm init --config "$config"
  mkdir -p "$folder"
  chmod 0700 "$folder"
  mv ${UPLOADED} "$folder/snapshot.db"
  restored=no
  for attempt in $(seq 30); do
    rm -rf "$folder/data"
    if kubectl --kubeconfig "$admin" -n kube-system exec "etcd-$NODE" -c etcd -- etcdutl snapshot restore "$folder/snapshot.db" --data-dir "$folder/data" --name "$NODE" --initial-cluster "$NODE=$PEER" --initial-advertise-peer-urls "$PEER" --bump-revision 1000000000 --mark-compacted > /run/slipway/restore.log 2>&1; then restored=yes; break; fi
    sleep 2
  done
  if [ $restored = no ]; then tail -n 3 /run/slipway/restore.log >&2; exit 1; fi
  mkdir -p "$held"
  for pod in etcd kube-apiserver kube-controller-manager kube-scheduler; do mv "$manifests/$pod.yaml" "$held/$pod.yaml"; done
  stopped=no
  for attempt in $(seq 120); do
    if ! ss -ltn | grep -qE ":(2379|$PORT) "; then stopped=yes; break; fi
    sleep 1
  done
  if [ $stopped = no ]; then echo "error: etcd and the API server did not stop within two minutes" >&2; exit 1; fi
  rm -rf /var/lib/etcd/member
  mv "$folder/data/member" /var/lib/etcd/member
  rm -rf "$folder"
  for pod in etcd kube-apiserver kube-controller-manager kube-scheduler; do mv "$held/$pod.yaml" "$manifests/$pod.yaml"; done
  rmdir "$held"
  systemctl restart kubelet
  if ! ready; then echo "error: the API server did not come back on the restored etcd" >&2; exit 1; fi
  date -u +%FT%TZ > /var/lib/slipway/joined
  echo "$ID" > /var/lib/slipway/restored
fi
rm -f ${UPLOADED} /var/lib/slipway/restoring
rm -rf ${ASIDE}
echo ${ADMIN_BEGIN}
cat "$admin"
`

/**
 * Makes the first control plane of a cluster out of a backup, on a prepared host, and records its administrator's
 * credentials. Other control planes that the backup knew are members of nothing any more; their Nodes are removed.
 * May be called again whatever became of an earlier attempt.
 * @throws Problem `restore.occupied`, `restore.failed`, and those of the archive and of the host.
 */
export async function restoreControlPlane(
  lan: Lan,
  request: RestoreRequest<Step<'init-control-plane'>>,
): Promise<void> {
  const { step, contents, progress, signal } = request
  const { target } = step
  const { sha256 } = contents.manifest.snapshot
  progress('sending the snapshot')
  await lan.remote.upload(target, UPLOADED, request.snapshot, { timeoutMs: UPLOAD_TIMEOUT_MS, signal })
  progress('kubeadm init with the authorities of the backup, then etcd restored')
  const result = await lan.remote.run(
    target,
    RESTORE,
    {
      FENCE: String(lan.fence),
      MARK: step.mark,
      OVER: request.over ? 'yes' : 'no',
      ID: backupId(contents),
      SHA256: sha256,
      NODE: target.machine,
      PEER: `https://${target.address}:2380`,
      PORT: String(apiPort(step)),
      CONFIG: kubeadmFile(
        step.config.map((document) =>
          document.kind === 'InitConfiguration'
            ? { ...document, bootstrapTokens: [{ token: bootstrapToken(lan), ttl: TOKEN_TTL }] }
            : document,
        ),
      ),
      FILES: [...restoredFiles(contents), fileList(step.files)].filter((lines) => lines !== '').join('\n'),
    },
    { timeoutMs: RESTORE_TIMEOUT_MS, signal },
  )
  if (result.exit === OCCUPIED) throw occupied(step)
  if (result.exit !== 0)
    throw scriptProblem(target.machine, `restoring ${step.cluster} on ${target.machine}`, withoutAdmin(result), {
      code: 'restore.failed',
      remedy: RESTORE_REMEDY,
    })
  const admin = result.stdout.split(`${ADMIN_BEGIN}\n`)[1] ?? ''
  if (!admin.includes('certificate-authority-data'))
    throw new Problem({
      code: 'kubeadm.no-kubeconfig',
      what: `${target.machine} gave no administrator's kubeconfig after the restore`,
      remedy: `See /etc/kubernetes/admin.conf on ${target.machine}.`,
      retry: 'later',
    })
  lan.keys.recordKubeconfig(admin)
  progress('the API answers')
  await removeLostControlPlanes(lan, target.machine)
}

/** What a script said before it printed the administrator's credentials. */
function withoutAdmin(result: RemoteResult): RemoteResult {
  return { ...result, stdout: result.stdout.split(ADMIN_BEGIN)[0] ?? '' }
}

/**
 * Of the node's files: the authorities, the keys of service accounts, and what an administrator put beside them, such as
 * a configuration for encryption; lines as {@link fileList} makes them. All else kubeadm makes anew, with new dates and for the address of now.
 */
function restoredFiles({ node }: BackupContents): readonly string[] {
  return [...node]
    .filter(([path]) => AUTHORITIES.has(path) || (BESIDE_THEM.test(path) && !MADE_BY_KUBEADM.test(path)))
    .map(([path, content]) => {
      const mode = path.endsWith('.crt') || path.endsWith('.pub') ? '0644' : '0600'
      return `${mode} ${path} ${Buffer.from(content).toString('base64')}`
    })
}

const AUTHORITIES: ReadonlySet<string> = new Set([
  ...['ca', 'etcd/ca', 'front-proxy-ca'].flatMap((name) => [
    `/etc/kubernetes/pki/${name}.crt`,
    `/etc/kubernetes/pki/${name}.key`,
  ]),
  '/etc/kubernetes/pki/sa.key',
  '/etc/kubernetes/pki/sa.pub',
])
/** Nothing else is written as root, whatever a file says that anybody could have sealed. */
const BESIDE_THEM = /^\/etc\/kubernetes(\/[A-Za-z0-9_-][A-Za-z0-9._-]*)+$/
const MADE_BY_KUBEADM =
  /^\/etc\/kubernetes\/(manifests\/|patches\/|[a-z-]+\.conf$|pki\/(etcd\/(ca|server|peer|healthcheck-client)|ca|front-proxy-ca|front-proxy-client|apiserver|apiserver-etcd-client|apiserver-kubelet-client|sa)\.(crt|key|pub)$)/

function apiPort(step: Step<'init-control-plane'>): number {
  const local = step.config.find(({ kind }) => kind === 'InitConfiguration')?.['localAPIEndpoint']
  const port = typeof local === 'object' && local !== null && 'bindPort' in local ? local.bindPort : undefined
  return typeof port === 'number' ? port : DEFAULT_API_PORT
}

/** kubeadm's own. */
const DEFAULT_API_PORT = 6443
