import { Problem } from '../../../src/core/model/problem.ts'
import type { Step } from '../../../src/core/model/step.ts'
import type { Action } from '../../executor/action.ts'
import type { Lan } from '../../clients/lan.ts'
import { GUARD, NOT_OWNED } from '../../host/fence.ts'
import { HELPERS, KEY_EXPIRED, NO_VERSION, PACKAGES, REPOSITORIES } from '../../host/packages-script.ts'
import { signingKeyExpired } from '../../host/signing-key.ts'
import { repositoryLines } from '../../host/repository-lines.ts'
import { scriptProblem } from '../../host/script-problem.ts'
import { awaitHealthy, assertQuorum } from './etcd-quorum.ts'
import { ADMIN_BEGIN } from './init-control-plane.ts'
import { KUBE_VIP } from './kube-vip-script.ts'

/** kubeadm waits up to five minutes for each of four static pods; pulling their images comes before. */
const KUBEADM_SECONDS = 1_500
const TIMEOUT_MS = 40 * 60_000
const LOOK_TIMEOUT_MS = 60_000

/** What kubeadm's manifests name, and how far our notes say that an upgrade came. Changes nothing. */
const LOOK = `
echo "upgraded=$(cat /var/lib/slipway/upgraded 2>/dev/null)"
[ -e /var/lib/slipway/upgrading ] && echo upgrading=yes || echo upgrading=no
for pod in kube-apiserver kube-controller-manager kube-scheduler; do
  echo "$pod=$(sed -n 's/^ *-* *image: .*:\\(v[0-9][0-9.]*\\).*$/\\1/p' "/etc/kubernetes/manifests/$pod.yaml" 2>/dev/null | head -n 1)"
done
`

/**
 * kubeadm keeps what it replaced and goes back by itself when a static pod does not come up; running it again is
 * harmless. A note says that it was begun, another that it ended: the versions in the manifests alone do not tell whether
 * the cluster's own configuration was moved.
 */
const UPGRADE = `
set -u
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_MODE=a LC_ALL=C
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
MODE=apply
${GUARD}
if [ "$owner" != "$MARK" ]; then echo "\${owner:-nobody}" >&2; exit ${NOT_OWNED}; fi
${HELPERS}
${KUBE_VIP}
# A kubeadm that goes on although its connection was lost is waited for.
exec 9> /var/lib/slipway/kubeadm.lock
flock -w 600 9 || fail "kubeadm is still running on this host"
printf '%s\\n' "$KUBERNETES" > /var/lib/slipway/upgrading || fail "writing /var/lib/slipway/upgrading"
${REPOSITORIES}
${PACKAGES}
if [ "$COMMAND" = apply ]; then
  timeout ${KUBEADM_SECONDS} kubeadm upgrade apply "v$KUBERNETES" --yes || exit $?
else
  timeout ${KUBEADM_SECONDS} kubeadm upgrade node || exit $?
fi
# kubeadm renews certificates as it upgrades, the administrator's too.
restart_vip || fail "kube-vip does not come up again with the renewed certificates"
printf '%s\\n' "$KUBERNETES" > /var/lib/slipway/upgraded || fail "writing /var/lib/slipway/upgraded"
rm -f /var/lib/slipway/upgrading
if [ "$COMMAND" = apply ]; then echo ${ADMIN_BEGIN}; cat /etc/kubernetes/admin.conf; fi
`

export const upgradeNode: Action<'upgrade-node', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan, context) {
    const result = await lan.remote.run(step.target, LOOK, {}, { timeoutMs: LOOK_TIMEOUT_MS, signal: context.signal })
    if (result.exit !== 0)
      throw scriptProblem(step.target.machine, `looking at ${step.target.machine}`, result, {
        code: 'host.look',
        remedy: `Log in on ${step.target.machine} and see what is wrong.`,
      })
    return isDone(step, result.stdout) ? 'done' : 'needed'
  },
  async apply(step, lan, context) {
    const { machine } = step.target
    if (step.role === 'control-plane') await assertQuorum(lan, context, machine)
    context.progress(
      step.command === 'apply'
        ? `kubeadm upgrade apply v${step.kubernetesVersion}: pulling images and restarting the control plane`
        : 'kubeadm upgrade node',
    )
    const result = await lan.remote.run(
      step.target,
      UPGRADE,
      {
        FENCE: String(lan.fence),
        MARK: step.mark,
        KUBERNETES: step.kubernetesVersion,
        COMMAND: step.command,
        REPOSITORIES: repositoryLines([step.repository]),
        PACKAGES: `kubeadm ${step.kubernetesVersion}-* hold`,
      },
      { timeoutMs: TIMEOUT_MS, signal: context.signal },
    )
    if (result.exit === 124)
      throw new Problem({
        code: 'kubeadm.upgrade-timeout',
        what: `kubeadm did not upgrade ${machine} within ${KUBEADM_SECONDS / 60} minutes`,
        where: machine,
        remedy: `See \`journalctl -u kubelet\` on ${machine}, then comment \`/slipway apply\`: kubeadm takes it up again.`,
        retry: 'later',
      })
    if (result.exit === KEY_EXPIRED) throw signingKeyExpired(machine, result)
    if (result.exit === NO_VERSION)
      throw new Problem({
        code: 'host.no-version',
        what: `${machine}: ${result.stderr.trim()}`,
        where: machine,
        remedy: 'Name a version that the repository or its mirror has.',
        retry: 'later',
      })
    if (result.exit !== 0)
      throw scriptProblem(machine, `upgrading ${machine}`, result, {
        code: 'kubeadm.upgrade',
        remedy:
          'Mend what it names, then comment `/slipway apply`: kubeadm keeps the old control plane until the new one answers.',
      })
    const admin = result.stdout.split(`${ADMIN_BEGIN}\n`)[1] ?? ''
    if (admin.includes('certificate-authority-data')) lan.keys.recordKubeconfig(admin)
    if (step.role === 'control-plane') await awaitHealthy(lan, context)
  },
}

function isDone(step: Step<'upgrade-node'>, stdout: string): boolean {
  const said = new Map(
    stdout.split('\n').flatMap((line) => (line.includes('=') ? [line.split('=', 2) as [string, string]] : [])),
  )
  const parts = ['kube-apiserver', 'kube-controller-manager', 'kube-scheduler'].map((pod) => said.get(pod))
  return (
    said.get('upgraded') === step.kubernetesVersion &&
    said.get('upgrading') === 'no' &&
    (step.role === 'worker' || parts.every((version) => version === `v${step.kubernetesVersion}`))
  )
}
