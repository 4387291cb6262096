import { Problem } from '../../../src/core/model/problem.ts'
import type { Step } from '../../../src/core/model/step.ts'
import { fileList, kubeadmFile } from './files.ts'
import { bootstrapToken } from './token.ts'
import { scriptProblem } from '../../host/script-problem.ts'
import type { Lan } from '../../clients/lan.ts'
import type { RemoteResult } from '../../clients/remote.ts'
import type { BackupContents } from '../../backup/archive.ts'
import { RESTORE_REMEDY } from '../../backup/restore-aside.ts'
import {
  backupId,
  occupied,
  removeLostControlPlanes,
  type RestoreRequest,
  UPLOADED,
} from '../../backup/restore-state.ts'
import { EXIT } from '../../host/exit-status.ts'
import { shellScript } from '../../host/shell-script.ts'

/** 8 GiB at 100 Mbit/s takes about twelve minutes. */
const UPLOAD_TIMEOUT_MS = 20 * 60_000
/** kubeadm init, a restore of up to 8 GiB, and two starts of a control plane. */
const RESTORE_TIMEOUT_MS = 30 * 60_000
/** Life of the token that kubeadm wants; what it makes is replaced by what was saved. */
const TOKEN_TTL = '10m0s'
const ADMIN_BEGIN = 'slipway-admin-conf-begin'

const RESTORE = shellScript('distributions/kubeadm/scripts/restore.sh')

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
  if (result.exit === EXIT.RESTORE_OCCUPIED) throw occupied(step)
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
