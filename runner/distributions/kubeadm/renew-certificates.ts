import { daysUntil, RENEW_BEFORE_DAYS } from '../../../src/core/certificates.ts'
import type { Step } from '../../../src/core/model/step.ts'
import type { Distribution } from '../distribution.ts'
import { CERTIFICATES, earliestCertificateExpiry } from '../../facts/certificates.ts'
import type { Lan } from '../../clients/lan.ts'
import { GUARD, NOT_OWNED } from '../../host/fence.ts'
import { scriptProblem } from '../../host/script-problem.ts'
import { awaitHealthy, awaitMember, assertQuorum } from './etcd-quorum.ts'
import { ADMIN_BEGIN } from './init-control-plane.ts'
import { KUBE_VIP } from './kube-vip-script.ts'
import { KUBELET_CERTIFICATE } from './kubelet-certificate.ts'

const LOOK_TIMEOUT_MS = 60_000
/** Renewing takes a second; the kubelet notices a changed manifest within twenty, and restarts four pods. */
const RESTARTED_WITHIN_S = 8 * 60
/** With ten minutes for a kubeadm that still runs, and four for etcd afterwards. */
const TIMEOUT_MS = 25 * 60_000

const LOOK = `
[ -e /var/lib/slipway/renewing ] && echo renewing=yes || echo renewing=no
${CERTIFICATES}
exit 0
`

/**
 * The programs of a control plane read their certificates when they start. A new annotation makes the kubelet restart a
 * static pod; each manifest is replaced in one step, so at no moment is one of them missing. The note `renewing` is there
 * until all of them have started again. Where the API is SILENT, kube-vip first has to take the address at which it is
 * asked. Expects FENCE, MARK, NODE, STAMP and SILENT.
 */
const RENEW = `
set -eu
${GUARD}
if [ "$owner" != "$MARK" ]; then echo "$owner" >&2; exit ${NOT_OWNED}; fi
exec 9> /var/lib/slipway/kubeadm.lock
flock -w 600 9 || { echo "kubeadm is still running on this host" >&2; exit 1; }
admin=/etc/kubernetes/admin.conf
echo "$STAMP" > /var/lib/slipway/renewing
kubeadm certs renew all >/dev/null
${KUBELET_CERTIFICATE}
renew_ended_kubelet
for pod in etcd kube-apiserver kube-controller-manager kube-scheduler; do
  file=/etc/kubernetes/manifests/$pod.yaml
  if [ ! -e "$file" ]; then continue; fi
  new=/etc/kubernetes/.slipway-$pod.yaml
  ( umask 077; grep -v '^    slipway.dev/renewed:' "$file" > "$new" )
  if grep -q '^  annotations:$' "$new"; then
    sed -i "s|^  annotations:\\$|  annotations:\\n    slipway.dev/renewed: \\"$STAMP\\"|" "$new"
  else
    sed -i "s|^metadata:\\$|metadata:\\n  annotations:\\n    slipway.dev/renewed: \\"$STAMP\\"|" "$new"
  fi
  mv "$new" "$file"
done
${KUBE_VIP}
# It is restarted once more at the end, where a failure counts.
if [ "$SILENT" = yes ]; then restart_vip || true; fi
until=$(($(date +%s) + ${RESTARTED_WITHIN_S}))
for pod in etcd kube-apiserver kube-controller-manager kube-scheduler; do
  if [ ! -e "/etc/kubernetes/manifests/$pod.yaml" ]; then continue; fi
  restarted=no
  while [ "$(date +%s)" -lt "$until" ]; do
    if timeout 10 kubectl --kubeconfig "$admin" -n kube-system get pod "$pod-$NODE" -o yaml 2>/dev/null | grep -q "slipway.dev/renewed:.*$STAMP" &&
      timeout 10 kubectl --kubeconfig "$admin" -n kube-system wait --for=condition=Ready "pod/$pod-$NODE" --timeout=5s >/dev/null 2>&1; then
      restarted=yes
      break
    fi
    sleep 2
  done
  if [ $restarted = no ]; then echo "error: eight minutes were not enough for $pod to restart" >&2; exit 1; fi
done
restart_vip || { echo "error: kube-vip does not come up again with the renewed certificates" >&2; exit 1; }
rm -f /var/lib/slipway/renewing
echo ${ADMIN_BEGIN}
cat "$admin"
`

export const renewCertificates: Distribution['renewCertificates'] = {
  async check(step, lan, context) {
    const look = await lan.remote.run(step.target, LOOK, {}, { timeoutMs: LOOK_TIMEOUT_MS, signal: context.signal })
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
