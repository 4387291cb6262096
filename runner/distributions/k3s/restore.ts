import { yamlDocument } from '../../../src/core/gitops/manifest.ts'
import { Problem } from '../../../src/core/base/problem.ts'
import type { Step } from '../../../src/core/model/step.ts'
import { monotonicNow } from '../../../src/ports/clock.ts'
import { pending, waitFor } from '../../clients/wait-for.ts'
import { runScript } from '../../host/run-script.ts'
import { saveCredentials } from './init-k3s.ts'
import { k3sState } from './k3s-state.ts'
import { START_TIMEOUT_MS, startK3s } from './start-k3s.ts'
import { AGENT_TOKEN_FILE, TOKEN_FILE, tokenPassword } from './tokens.ts'
import type { ActionContext } from '../../executor/action.ts'
import { addressOf } from '../../facts/kube-facts.ts'
import type { Lan } from '../../lan/lan.ts'
import { RESTORE_REMEDY } from '../../backup/restore-remedy.ts'
import { backupId, occupiedProblem, removeLostControlPlanes, SNAPSHOT_UPLOAD_PATH } from '../../backup/restore-state.ts'
import { EXIT } from '../../host/exit-status.ts'
import { shellScript } from '../../host/shell-script.ts'
import type { BackupContents, RestoreRequest } from '../../lan/backup.ts'

/** 8 GiB at 100 Mbit/s takes about twelve minutes. */
const UPLOAD_TIMEOUT_MS = 20 * 60_000
/** K3s rewrites up to 8 GiB and starts etcd on it once. */
const RESET_TIMEOUT_S = 20 * 60
const RESTORE_TIMEOUT_MS = RESET_TIMEOUT_S * 1_000 + 5 * 60_000
const FINISH_TIMEOUT_MS = 60_000
/** A kubelet reports its address at startup and every ten seconds. */
const ADDRESS_WITHIN_MS = 2 * 60_000
/** The node password, with which a machine proves that it owns its node name. */
const PASSWORD = '/etc/rancher/node/password'

const RESTORE = shellScript('distributions/k3s/scripts/restore.sh')
const FINISH = shellScript('distributions/k3s/scripts/finish-restore.sh')

/**
 * Restores a backup on a prepared host as the first server, and stores its admin kubeconfig. Safe to repeat after any
 * failure.
 * @throws Problem `restore.occupied`, `restore.failed`, `restore.other`, `backup.archive`, and host errors.
 */
export async function restoreK3s(lan: Lan, request: RestoreRequest<Step<'init-k3s'>>): Promise<void> {
  const { step, contents, progress, signal } = request
  const { target, mark } = step
  const { token, agentToken, password } = k3sSecrets(contents, target.machine)
  progress('uploading the snapshot')
  await lan.remote.upload(target, SNAPSHOT_UPLOAD_PATH, request.snapshot, { timeoutMs: UPLOAD_TIMEOUT_MS, signal })
  progress(`restoring K3s from ${contents.manifest.datastore === 'etcd' ? 'the etcd snapshot' : 'the SQLite database'}`)
  const id = backupId(contents)
  const stdout = await runScript(lan, target, RESTORE, {
    timeoutMs: RESTORE_TIMEOUT_MS,
    signal,
    mark,
    parameters: {
      OVER: request.over ? 'yes' : 'no',
      ID: id,
      SHA256: contents.manifest.snapshot.sha256,
      DATASTORE: contents.manifest.datastore,
      CNI: lan.spec.network.cni.kind,
      CONFIG: yamlDocument(step.config).trimEnd(),
      NODE_INTERFACE: step.nodeInterface ?? '',
      TOKEN: token,
      AGENT_TOKEN: agentToken ?? '',
      PASSWORD: password,
      RESET_TIMEOUT_S: String(RESET_TIMEOUT_S),
    },
    exits: { [EXIT.RESTORE_OCCUPIED]: () => occupiedProblem(step) },
    failure: {
      operation: `restoring ${step.cluster} on ${target.machine}`,
      code: 'restore.failed',
      remedy: RESTORE_REMEDY,
    },
  })
  // The cluster now uses the backup's tokens, whatever the keystore held.
  lan.keys.recordK3sToken(token)
  lan.keys.recordK3sAgentToken(agentToken)
  const context: ActionContext = { signal, progress, deadline: monotonicNow(lan.clock) + START_TIMEOUT_MS }
  const restart = stdout.includes('restart=yes')
  const admin = await startK3s(
    step,
    { role: 'server', tokens: { token, agentToken }, restart, restoring: true },
    lan,
    context,
  )
  if (!admin.includes('certificate-authority-data'))
    throw new Problem({
      code: 'k3s.no-kubeconfig',
      what: `${target.machine} returned no admin kubeconfig after the restore`,
      remedy: `Check /etc/rancher/k3s/k3s.yaml on ${target.machine}.`,
      retry: 'later',
    })
  await saveCredentials(admin, step, lan, context)
  progress('the API server is ready')
  await removeLostControlPlanes(lan, target.machine)
  await awaitAddress(step, lan, context)
  await runScript(lan, target, FINISH, {
    timeoutMs: FINISH_TIMEOUT_MS,
    signal,
    mark,
    parameters: { ID: id },
    failure: {
      operation: `recording the restore on ${target.machine}`,
      code: 'restore.failed',
      remedy: 'Run the same command again.',
    },
  })
}

/**
 * A recreated machine has a new tailnet address, but its restored Node keeps the old one until the kubelet reports. A
 * plan made in between would conclude that the node has moved.
 */
async function awaitAddress(step: Step<'init-k3s'>, lan: Lan, context: ActionContext): Promise<void> {
  const { machine } = step.target
  const { address } = await k3sState(step, lan, context)
  const kube = await lan.kube()
  await waitFor(lan.clock, { ...context, withinMs: ADDRESS_WITHIN_MS }, async () => {
    const node = await kube.get({ apiVersion: 'v1', kind: 'Node', name: machine })
    if (node !== undefined && addressOf(node) === address) return undefined
    return pending(`waiting for ${machine} to report its address`, {
      code: 'k3s.node-address',
      what: `the Node of ${machine} does not report the machine's address (${address ?? 'none in its tailnet'})`,
      where: machine,
      remedy: `Check \`journalctl -u k3s\` on ${machine}, then run the same command again.`,
    })
  })
}

/**
 * The tokens and node password in a backup.
 * @throws Problem `restore.other` if the backup was taken on a different machine, or `backup.archive`.
 */
export function k3sSecrets({ manifest, node }: BackupContents, machine: string) {
  if (manifest.node !== machine)
    throw new Problem({
      code: 'restore.other',
      what: `the backup was taken on ${manifest.node}, but the control plane in the spec is ${machine}`,
      where: machine,
      remedy: `Make ${manifest.node} the only control plane in the spec, restore, then add the others.`,
      retry: 'never',
    })
  const line = (path: string): string =>
    Buffer.from(node.get(path) ?? [])
      .toString('utf8')
      .trim()
  const token = tokenPassword(line(TOKEN_FILE))
  const agentToken = node.has(AGENT_TOKEN_FILE) ? line(AGENT_TOKEN_FILE) : undefined
  const password = line(PASSWORD)
  if (/^\S+$/.test(token) && /^\S+$/.test(password)) return { token, agentToken, password }
  throw new Problem({
    code: 'backup.archive',
    what: `the backup cannot be used: it has no ${token === '' ? 'token' : 'node password'}`,
    remedy: 'Choose another backup from `slipway backup list`.',
    retry: 'never',
  })
}
