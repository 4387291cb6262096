import { yamlDocument } from '../../../src/core/manifest.ts'
import { Problem } from '../../../src/core/model/problem.ts'
import type { Step } from '../../../src/core/model/step.ts'
import { NODE_ADDRESS_FILE } from '../../../src/core/distributions/k3s/tailnet.ts'
import { GUARD } from '../../host/fence.ts'
import { NODE_ADDRESS } from '../../host/node-address.ts'
import { OWN_K3S_HOST } from './own-k3s-host.ts'
import { saveCredentials } from './init-k3s.ts'
import { k3sState } from './k3s-state.ts'
import { START_TIMEOUT_MS, startK3s } from './start-k3s.ts'
import { AGENT_TOKEN_CONFIG, AGENT_TOKEN_FILE, TOKEN_FILE, tokenPassword } from './tokens.ts'
import { scriptProblem } from '../../host/script-problem.ts'
import type { ActionContext } from '../../executor/action.ts'
import { addressOf } from '../../facts/kube-facts.ts'
import type { Lan } from '../../clients/lan.ts'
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
/** K3s writes 8 GiB anew and starts an etcd on it once. */
const RESET_TIMEOUT_S = 20 * 60
const RESTORE_TIMEOUT_MS = RESET_TIMEOUT_S * 1_000 + 5 * 60_000
const FINISH_TIMEOUT_MS = 60_000
/** A kubelet tells its address when it starts, and every ten seconds. */
const ADDRESS_WITHIN_MS = 2 * 60_000
const LOOK_AGAIN_MS = 2_000
/** With it a machine proves that it is the node of that name. */
const PASSWORD = '/etc/rancher/node/password'

/**
 * Puts the datastore in place and leaves K3s stopped. K3s decrypts its CAs and keys from the datastore with the token, so
 * those of the previous cluster are moved aside with its data. Images and manifests from host preparation stay.
 *
 * The marker `restoring` exists from before the first change until K3s is ready; a run that finds it starts over.
 * Expects FENCE, MARK, OVER, ID, SHA256, DATASTORE, CONFIG, NODE_INTERFACE (may be empty), TOKEN, AGENT_TOKEN (may be empty) and
 * PASSWORD.
 * @see https://docs.k3s.io/datastore/backup-restore
 */
const RESTORE = `
set -eu
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
if [ "$OVER" = yes ] && [ -e /var/lib/slipway/fence ] && [ "$(cat /var/lib/slipway/fence)" -gt "$FENCE" ]; then FENCE=$(cat /var/lib/slipway/fence); fi
${OWN_K3S_HOST}
${NODE_ADDRESS}
${SET_ASIDE}
ROLE=server
server=/var/lib/rancher/k3s/server
if [ "$OVER" != yes ] && [ "$(cat /var/lib/slipway/restored 2>/dev/null || true)" = "$ID" ]; then
  rm -f ${UPLOADED}
  echo restart=no
  exit 0
fi
if [ "$(sha256sum ${UPLOADED} | cut -d' ' -f1)" != "$SHA256" ]; then fail "the snapshot did not arrive whole"; fi
if [ -e $server/token ] || [ -e $server/db/etcd ] || [ -e $server/db/state.db ] || [ -e /var/lib/slipway/joined ] || [ -e /var/lib/slipway/restoring ]; then
  if [ ! -e /var/lib/slipway/restoring ] && [ "$OVER" != yes ]; then exit ${OCCUPIED}; fi
  begin_restore
  # Disabled until the new datastore is in place: after a reboot K3s would create an empty cluster.
  systemctl disable --now k3s.service
  copy_aside /etc/rancher/k3s /etc/rancher/node
  move_aside $server/db/etcd $server/db/state.db $server/db/state.db-wal $server/db/state.db-shm \\
    $server/tls $server/cred $server/agent-token $server/token
  close_aside
  rm -f $server/db/reset-flag /etc/rancher/k3s/k3s.yaml /var/lib/slipway/joined
fi
printf '%s\\n' "$MARK" > /var/lib/slipway/cluster
echo "$ID" > /var/lib/slipway/restoring
umask 077
mkdir -p /etc/rancher/k3s/config.yaml.d /etc/rancher/node $server/db /run/slipway
printf '%s\\n' "$TOKEN" > ${TOKEN_FILE}
# The restored agents and datastore expect the agent token of the backup, or none.
rm -f ${AGENT_TOKEN_CONFIG} ${AGENT_TOKEN_FILE}
if [ -n "$AGENT_TOKEN" ]; then
  printf '%s\\n' "$AGENT_TOKEN" > ${AGENT_TOKEN_FILE}
  echo "agent-token-file: ${AGENT_TOKEN_FILE}" > ${AGENT_TOKEN_CONFIG}
fi
printf '%s\\n' "$CONFIG" > /etc/rancher/k3s/config.yaml.d/50-slipway.yaml
if [ -n "$NODE_INTERFACE" ]; then
  node_address_settings "$NODE_INTERFACE" > ${NODE_ADDRESS_FILE} || fail "$NODE_INTERFACE has no address"
fi
printf '%s\\n' "$PASSWORD" > ${PASSWORD}
if [ "$DATASTORE" = etcd ]; then
  log=/run/slipway/restore.log
  # K3s checks for --token or K3S_TOKEN here and ignores token-file. The variable keeps the token out of argv.
  if ! K3S_TOKEN=$TOKEN timeout ${RESET_TIMEOUT_S} k3s server --cluster-reset --cluster-reset-restore-path=${UPLOADED} > $log 2>&1; then
    grep -iE 'level=(fatal|error)' $log | tail -n 3 >&2 || true
    fail "K3s did not take the snapshot"
  fi
  rm -f ${UPLOADED}
else
  mv ${UPLOADED} $server/db/state.db
fi
echo restart=yes
`

/** The restored cluster works, so the data that it replaced can go. */
const FINISH = `
set -eu
${GUARD}
echo "$ID" > /var/lib/slipway/restored
rm -f /var/lib/slipway/restoring
rm -rf ${ASIDE}
`

/**
 * Makes the first server of a K3s cluster out of a backup, on a prepared host, and records its administrator's
 * credentials. May be called again whatever became of an earlier attempt.
 * @throws Problem `restore.occupied`, `restore.failed`, `restore.other`, `backup.archive`, and those of the host.
 */
export async function restoreK3s(lan: Lan, request: RestoreRequest<Step<'init-k3s'>>): Promise<void> {
  const { step, contents, progress, signal } = request
  const { target, mark } = step
  const { token, agentToken, password } = k3sSecrets(contents, target.machine)
  progress('sending the snapshot')
  await lan.remote.upload(target, UPLOADED, request.snapshot, { timeoutMs: UPLOAD_TIMEOUT_MS, signal })
  progress(`K3s begins again from ${contents.manifest.datastore === 'etcd' ? 'the snapshot' : 'the saved file'}`)
  const id = backupId(contents)
  const result = await lan.remote.run(
    target,
    RESTORE,
    {
      FENCE: String(lan.fence),
      MARK: mark,
      OVER: request.over ? 'yes' : 'no',
      ID: id,
      SHA256: contents.manifest.snapshot.sha256,
      DATASTORE: contents.manifest.datastore,
      CONFIG: yamlDocument(step.config).trimEnd(),
      NODE_INTERFACE: step.nodeInterface ?? '',
      TOKEN: token,
      AGENT_TOKEN: agentToken ?? '',
      PASSWORD: password,
    },
    { timeoutMs: RESTORE_TIMEOUT_MS, signal },
  )
  if (result.exit === OCCUPIED) throw occupied(step)
  if (result.exit !== 0)
    throw scriptProblem(target.machine, `restoring ${step.cluster} on ${target.machine}`, result, {
      code: 'restore.failed',
      remedy: RESTORE_REMEDY,
    })
  // The cluster on the machine has the token of the backup now, whatever was in the keystore.
  lan.keys.recordK3sToken(token)
  lan.keys.recordK3sAgentToken(agentToken)
  const context: ActionContext = { signal, progress, deadline: lan.clock.now() + START_TIMEOUT_MS }
  const restart = result.stdout.includes('restart=yes')
  const admin = await startK3s(
    step,
    { role: 'server', tokens: { token, agentToken }, restart, restoring: true },
    lan,
    context,
  )
  if (!admin.includes('certificate-authority-data'))
    throw new Problem({
      code: 'k3s.no-kubeconfig',
      what: `${target.machine} gave no administrator's kubeconfig after the restore`,
      remedy: `See /etc/rancher/k3s/k3s.yaml on ${target.machine}.`,
      retry: 'later',
    })
  await saveCredentials(admin, step, lan, context)
  progress('the API answers')
  await removeLostControlPlanes(lan, target.machine)
  await awaitAddress(step, lan, context)
  const finished = await lan.remote.run(
    target,
    FINISH,
    { FENCE: String(lan.fence), MARK: mark, ID: id },
    { timeoutMs: FINISH_TIMEOUT_MS, signal },
  )
  if (finished.exit !== 0)
    throw scriptProblem(target.machine, `noting the restore on ${target.machine}`, finished, {
      code: 'restore.failed',
      remedy: 'Give the same command again.',
    })
}

/**
 * A machine that was made anew has another address in its tailnet, and its node the saved one until its kubelet has said so;
 * whoever plans meanwhile would take it for one that moved.
 */
async function awaitAddress(step: Step<'init-k3s'>, lan: Lan, context: ActionContext): Promise<void> {
  const { machine } = step.target
  const { address } = await k3sState(step, lan, context)
  const kube = await lan.kube()
  const until = lan.clock.now() + ADDRESS_WITHIN_MS
  for (;;) {
    const node = await kube.get({ apiVersion: 'v1', kind: 'Node', name: machine })
    if (node !== undefined && addressOf(node) === address) return
    if (lan.clock.now() > until)
      throw new Problem({
        code: 'k3s.node-address',
        what: `${machine} answers at ${address ?? 'no address of its tailnet'}, and its node does not say so`,
        where: machine,
        remedy: `See \`journalctl -u k3s\` on ${machine}, then give the same command again.`,
        retry: 'later',
      })
    context.progress(`waiting for the node of ${machine}`)
    await lan.clock.sleep(LOOK_AGAIN_MS, context.signal)
  }
}

/**
 * What the server of a backup proves itself with.
 * @throws Problem `restore.other` on another machine than it was taken on, `backup.archive`
 */
export function k3sSecrets({ manifest, node }: BackupContents, machine: string) {
  if (manifest.node !== machine)
    throw new Problem({
      code: 'restore.other',
      what: `the backup was taken on ${manifest.node}, and ${machine} is the control plane of the file`,
      where: machine,
      remedy: `Let ${manifest.node} be the one control plane in the file, restore, then add the others.`,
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
    what: `the backup cannot be used: it has no ${token === '' ? 'token' : 'password of the node'}`,
    remedy: 'Take another one: slipway backup list.',
    retry: 'never',
  })
}
