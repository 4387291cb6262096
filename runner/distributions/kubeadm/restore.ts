import { Problem } from '../../../src/core/base/problem.ts'
import type { Step } from '../../../src/core/model/step.ts'
import { adminKubeconfigIn } from '../../host/admin-kubeconfig.ts'
import { runScript } from '../../host/run-script.ts'
import { fileList, kubeadmFile } from './files.ts'
import { bootstrapToken } from './token.ts'
import type { Lan } from '../../lan/lan.ts'
import { RESTORE_REMEDY } from '../../backup/restore-remedy.ts'
import { backupId, occupiedProblem, removeLostControlPlanes, SNAPSHOT_UPLOAD_PATH } from '../../backup/restore-state.ts'
import { EXIT } from '../../host/exit-status.ts'
import { shellScript } from '../../host/shell-script.ts'
import type { BackupContents, RestoreRequest } from '../../lan/backup.ts'
import { API_PORT } from '../../../src/core/model/steps/endpoint.ts'

/** 8 GiB at 100 Mbit/s takes about twelve minutes. */
const UPLOAD_TIMEOUT_MS = 20 * 60_000
/** Covers kubeadm init, restoring up to 8 GiB, and two starts of the control plane. */
const RESTORE_TIMEOUT_MS = 30 * 60_000
/** kubeadm requires a bootstrap token. The restored datastore replaces it. */
const TOKEN_TTL = '10m0s'

const RESTORE = shellScript('distributions/kubeadm/scripts/restore.sh')

/**
 * Restores a backup on a prepared host as the first control plane, and stores its admin kubeconfig. The backup's other
 * control planes are no longer etcd members, so their Nodes are deleted. Safe to repeat after any failure.
 * @throws Problem `restore.occupied`, `restore.failed`, and archive and host errors.
 */
export async function restoreControlPlane(
  lan: Lan,
  request: RestoreRequest<Step<'init-control-plane'>>,
): Promise<void> {
  const { step, contents, progress, signal } = request
  const { target } = step
  const { sha256 } = contents.manifest.snapshot
  progress('uploading the snapshot')
  await lan.remote.upload(target, SNAPSHOT_UPLOAD_PATH, request.snapshot, { timeoutMs: UPLOAD_TIMEOUT_MS, signal })
  progress("running kubeadm init with the backup's CAs, then restoring etcd")
  const stdout = await runScript(lan, target, RESTORE, {
    timeoutMs: RESTORE_TIMEOUT_MS,
    signal,
    mark: step.mark,
    parameters: {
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
    exits: { [EXIT.RESTORE_OCCUPIED]: () => occupiedProblem(step) },
    failure: {
      operation: `restoring ${step.cluster} on ${target.machine}`,
      code: 'restore.failed',
      remedy: RESTORE_REMEDY,
    },
  })
  const admin = adminKubeconfigIn(stdout)
  if (!admin.includes('certificate-authority-data'))
    throw new Problem({
      code: 'kubeadm.no-kubeconfig',
      what: `${target.machine} returned no admin kubeconfig after the restore`,
      remedy: `Check /etc/kubernetes/admin.conf on ${target.machine}.`,
      retry: 'later',
    })
  lan.keys.recordKubeconfig(admin)
  progress('the API server is ready')
  await removeLostControlPlanes(lan, target.machine)
}

/**
 * The files to restore, in the format of {@link fileList}: CAs, service account keys and files that an administrator
 * added, such as an encryption configuration. kubeadm recreates the rest with new validity dates and the current
 * address.
 */
function restoredFiles({ node }: BackupContents): readonly string[] {
  return [...node]
    .filter(([path]) => CA_FILES.has(path) || (RESTORABLE_PATH.test(path) && !GENERATED_BY_KUBEADM.test(path)))
    .map(([path, content]) => {
      const mode = path.endsWith('.crt') || path.endsWith('.pub') ? '0644' : '0600'
      return `${mode} ${path} ${Buffer.from(content).toString('base64')}`
    })
}

const CA_FILES: ReadonlySet<string> = new Set([
  ...['ca', 'etcd/ca', 'front-proxy-ca'].flatMap((name) => [
    `/etc/kubernetes/pki/${name}.crt`,
    `/etc/kubernetes/pki/${name}.key`,
  ]),
  '/etc/kubernetes/pki/sa.key',
  '/etc/kubernetes/pki/sa.pub',
])
/** Anyone can encrypt a forged backup to the user's public key, so no path outside this directory is written. */
const RESTORABLE_PATH = /^\/etc\/kubernetes(\/[A-Za-z0-9_-][A-Za-z0-9._-]*)+$/
const GENERATED_BY_KUBEADM =
  /^\/etc\/kubernetes\/(manifests\/|patches\/|[a-z-]+\.conf$|pki\/(etcd\/(ca|server|peer|healthcheck-client)|ca|front-proxy-ca|front-proxy-client|apiserver|apiserver-etcd-client|apiserver-kubelet-client|sa)\.(crt|key|pub)$)/

function apiPort(step: Step<'init-control-plane'>): number {
  const local = step.config.find(({ kind }) => kind === 'InitConfiguration')?.['localAPIEndpoint']
  const port = typeof local === 'object' && local !== null && 'bindPort' in local ? local.bindPort : undefined
  return typeof port === 'number' ? port : API_PORT
}
