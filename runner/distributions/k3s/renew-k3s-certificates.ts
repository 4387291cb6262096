import { daysUntil, RENEW_BEFORE_DAYS } from '../../../src/core/certificates.ts'
import { Problem } from '../../../src/core/model/problem.ts'
import type { Step } from '../../../src/core/model/step.ts'
import type { ActionContext } from '../../executor/action.ts'
import { CERTIFICATES, earliestCertificateExpiry } from '../../facts/certificates.ts'
import { takeOverCredentials } from './credentials.ts'
import type { Lan } from '../../clients/lan.ts'
import { NOT_OWNED } from '../../host/fence.ts'
import { scriptProblem } from '../../host/script-problem.ts'
import { awaitServers, assertServersHealthy } from './etcd-quorum.ts'
import { K3S_KUBE_VIP, KUBE_VIP_PENDING } from './kube-vip-script.ts'
import { OWN_K3S_HOST } from './own-k3s-host.ts'
import { RESTART_K3S } from './restart-script.ts'
import { ADMIN_BEGIN } from './start-script.ts'
import { START_TIMEOUT_MS } from './start-k3s.ts'

const LOOK_TIMEOUT_MS = 60_000

const UNIT = `if [ "$ROLE" = server ]; then unit=k3s.service; else unit=k3s-agent.service; fi`

/** Expects ROLE, `server` or `agent`. */
const LOOK = `
${UNIT}
echo "unit=$(systemctl is-active "$unit" 2>/dev/null)"
if [ -e ${KUBE_VIP_PENDING} ]; then echo kube-vip=pending; fi
${CERTIFICATES}
exit 0
`

/**
 * K3s renews at a start what ends soon, and has its kubelet's certificates signed anew each time: by those it is seen that
 * an agent has been with its server. Its containers run on meanwhile. Expects FENCE, MARK and ROLE.
 * @see https://github.com/k3s-io/k3s/blob/master/pkg/daemons/control/deps/deps.go (createClientCertKey)
 * @see https://github.com/k3s-io/k3s/blob/master/pkg/agent/config/config.go (getKubeletClientCert)
 */
const RENEW = `
set -u
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
${OWN_K3S_HOST}
if [ "$owner" != "$MARK" ]; then echo "\${owner:-nobody}" >&2; exit ${NOT_OWNED}; fi
${UNIT}
${RESTART_K3S}
${K3S_KUBE_VIP}
kubelet() { cat /var/lib/rancher/k3s/agent/client-kubelet.crt 2>/dev/null; }
before=$(kubelet)
there() {
  [ "$(kubelet)" != "$before" ] || return 1
  [ "$ROLE" = agent ] || k3s kubectl get --raw /readyz >/dev/null 2>&1
}
if [ "$ROLE" = server ]; then note_kubeconfig; fi
restart_k3s
await_k3s
refresh_kube_vip
${CERTIFICATES}
if [ "$ROLE" = server ]; then echo ${ADMIN_BEGIN}; cat /etc/rancher/k3s/k3s.yaml; fi
`

type Renewal = Step<'renew-certificates'> & { readonly k3s: 'server' | 'agent' }

/** The planner sets `k3s` on every renewal in a K3s cluster. */
export function asRenewal(step: Step<'renew-certificates'>): Renewal {
  if (step.k3s === undefined) throw new TypeError(`the renewal step for ${step.target.machine} has no K3s role`)
  return { ...step, k3s: step.k3s }
}

/** Whether K3s runs with certificates that do not expire soon, and no restart of kube-vip is pending. */
export async function hasValidCertificates(step: Renewal, lan: Lan, context: ActionContext): Promise<boolean> {
  const { target, k3s } = step
  const limits = { timeoutMs: LOOK_TIMEOUT_MS, signal: context.signal }
  const look = await lan.remote.run(target, LOOK, { ROLE: k3s }, limits)
  if (look.exit !== 0)
    throw scriptProblem(target.machine, `looking at the certificates of ${target.machine}`, look, hint(step))
  if (look.stdout.includes('kube-vip=pending\n')) return false
  return look.stdout.includes('unit=active\n') && isLasting(earliestCertificateExpiry(look.stdout), lan)
}

/** Restarts K3s on one machine; a server only while etcd goes on without it. */
export async function renewK3sCertificates(step: Renewal, lan: Lan, context: ActionContext): Promise<void> {
  const { target, mark, k3s, silent } = step
  const { machine } = target
  if (k3s === 'server' && silent !== true) await assertServersHealthy(lan, context, machine)
  context.progress('K3s restarts and renews its certificates')
  const result = await lan.remote.run(
    target,
    RENEW,
    { FENCE: String(lan.fence), MARK: mark, ROLE: k3s },
    { timeoutMs: START_TIMEOUT_MS, signal: context.signal },
  )
  const [said = '', admin = ''] = result.stdout.split(`${ADMIN_BEGIN}\n`)
  if (result.exit !== 0)
    throw scriptProblem(machine, `renewing the certificates of ${machine}`, { ...result, stdout: said }, hint(step))
  const until = earliestCertificateExpiry(said)
  if (!isLasting(until, lan))
    throw new Problem({
      code: 'k3s.not-renewed',
      what: `K3s has restarted on ${machine}, and the first of its certificates still ends on ${until ?? 'an unknown day'}`,
      where: machine,
      remedy: `See the clock of ${machine} and \`k3s certificate check\`. As root there, this renews all of them: \`systemctl stop ${unitOf(step)}; k3s certificate rotate; systemctl start ${unitOf(step)}\`. Then comment \`/slipway apply\`.`,
      retry: 'later',
    })
  if (k3s === 'agent') return
  takeOverCredentials(admin, lan)
  await awaitServers(lan, context)
}

function isLasting(until: string | undefined, { clock }: Lan): boolean {
  return until !== undefined && daysUntil(until, clock.now()) > RENEW_BEFORE_DAYS
}

function unitOf({ k3s }: Renewal): string {
  return k3s === 'server' ? 'k3s' : 'k3s-agent'
}

function hint(step: Renewal): { readonly code: string; readonly remedy: string } {
  const { machine } = step.target
  return {
    code: 'k3s.renew',
    remedy: `See \`journalctl -u ${unitOf(step)}\` on ${machine}, then comment \`/slipway apply\`.`,
  }
}
