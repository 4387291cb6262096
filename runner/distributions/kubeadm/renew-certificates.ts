import { daysUntil, RENEW_BEFORE_DAYS } from '../../../src/core/certificates.ts'
import type { Step } from '../../../src/core/model/step.ts'
import type { Distribution } from '../distribution.ts'
import { earliestCertificateExpiry } from '../../facts/certificates.ts'
import type { Lan } from '../../clients/lan.ts'
import { scriptProblem } from '../../host/script-problem.ts'
import { awaitHealthy, awaitMember, assertQuorum } from './etcd-quorum.ts'
import { ADMIN_BEGIN } from './init-control-plane.ts'
import { shellScript } from '../../host/shell-script.ts'

const LOOK_TIMEOUT_MS = 60_000
/** With ten minutes for a kubeadm that still runs, and four for etcd afterwards. */
const TIMEOUT_MS = 25 * 60_000

const INSPECT = shellScript('distributions/kubeadm/scripts/inspect-certificates.sh')
const RENEW = shellScript('distributions/kubeadm/scripts/renew-certificates.sh')

export const renewCertificates: Distribution['renewCertificates'] = {
  async check(step, lan, context) {
    const look = await lan.remote.run(step.target, INSPECT, {}, { timeoutMs: LOOK_TIMEOUT_MS, signal: context.signal })
    if (look.exit !== 0) throw failed(step, look, `looking at the certificates of ${step.target.machine}`)
    const until = earliestCertificateExpiry(look.stdout, lan.keys.kubeconfig())
    const lasting = until !== undefined && daysUntil(until, lan.clock.now()) > RENEW_BEFORE_DAYS
    return lasting && look.stdout.includes('renewing=no') ? 'done' : 'needed'
  },
  async apply(step, lan, context) {
    const { machine } = step.target
    const others = lan.spec.machines.filter(({ role }) => role === 'control-plane').length > 1
    if (others && step.silent !== true) await assertQuorum(lan, context, machine)
    context.progress('kubeadm certs renew all, then the control plane restarts')
    const result = await lan.remote.run(
      step.target,
      RENEW,
      {
        FENCE: String(lan.fence),
        MARK: step.mark,
        NODE: machine,
        STAMP: stamp(lan),
        SILENT: step.silent === true ? 'yes' : 'no',
      },
      { timeoutMs: TIMEOUT_MS, signal: context.signal },
    )
    if (result.exit !== 0) throw failed(step, result, `renewing the certificates of ${machine}`)
    const admin = result.stdout.split(`${ADMIN_BEGIN}\n`)[1] ?? ''
    if (admin.includes('certificate-authority-data')) lan.keys.recordKubeconfig(admin)
    if (!others) return
    // Those of others have ended too, and may be renewed after these.
    await (step.silent === true ? awaitMember(lan, context, machine) : awaitHealthy(lan, context))
  },
}

/** Letters and digits only: it stands in a YAML file and in a pattern. */
function stamp({ clock }: Lan): string {
  return new Date(clock.now()).toISOString().replaceAll(/[-:.]/g, '')
}

function failed(
  { target: { machine } }: Step<'renew-certificates'>,
  result: Parameters<typeof scriptProblem>[2],
  doing: string,
) {
  return scriptProblem(
    machine,
    doing,
    { ...result, stdout: result.stdout.split(ADMIN_BEGIN)[0] ?? '' },
    {
      code: 'kubeadm.renew',
      remedy: `See \`kubeadm certs check-expiration\` and \`journalctl -u kubelet\` on ${machine}, then comment \`/slipway apply\`.`,
    },
  )
}
