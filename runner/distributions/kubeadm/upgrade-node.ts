import { Problem } from '../../../src/core/model/problem.ts'
import type { Step } from '../../../src/core/model/step.ts'
import type { Action } from '../../executor/action.ts'
import type { Lan } from '../../lan/lan.ts'
import { EXIT } from '../../host/exit-status.ts'
import { signingKeyExpired, signingKeyMismatch } from '../../host/signing-key.ts'
import { keyPinLines, repositoryLines } from '../../host/repository-lines.ts'
import { scriptProblem } from '../../host/script-problem.ts'
import { awaitHealthy, assertQuorum } from './etcd-quorum.ts'
import { ADMIN_BEGIN } from './init-control-plane.ts'
import { shellScript } from '../../host/shell-script.ts'

/** kubeadm pulls images, then waits up to five minutes for each of four static pods. */
const KUBEADM_SECONDS = 1_500
const TIMEOUT_MS = 40 * 60_000
const INSPECT_TIMEOUT_MS = 60_000

const INSPECT = shellScript('distributions/kubeadm/scripts/inspect-upgrade.sh')
const UPGRADE = shellScript('distributions/kubeadm/scripts/upgrade.sh')

export const upgradeNode: Action<'upgrade-node', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan, context) {
    const result = await lan.remote.run(
      step.target,
      INSPECT,
      {},
      { timeoutMs: INSPECT_TIMEOUT_MS, signal: context.signal },
    )
    if (result.exit !== 0)
      throw scriptProblem(step.target.machine, `inspecting ${step.target.machine}`, result, {
        code: 'host.look',
        remedy: `Log in to ${step.target.machine} and fix the reported error.`,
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
        KUBEADM_SECONDS: String(KUBEADM_SECONDS),
        COMMAND: step.command,
        REPOSITORIES: repositoryLines([step.repository]),
        KEY_PINS: keyPinLines([step.repository]),
        PACKAGES: `kubeadm ${step.kubernetesVersion}-* hold`,
      },
      { timeoutMs: TIMEOUT_MS, signal: context.signal },
    )
    if (result.exit === 124)
      throw new Problem({
        code: 'kubeadm.upgrade-timeout',
        what: `kubeadm did not upgrade ${machine} within ${KUBEADM_SECONDS / 60} minutes`,
        where: machine,
        remedy: `Check \`journalctl -u kubelet\` on ${machine}, then comment \`/slipway apply\` to resume the upgrade.`,
        retry: 'later',
      })
    if (result.exit === EXIT.KEY_MISMATCH) throw signingKeyMismatch(machine, result)
    if (result.exit === EXIT.KEY_EXPIRED) throw signingKeyExpired(machine, result)
    if (result.exit === EXIT.NO_VERSION)
      throw new Problem({
        code: 'host.no-version',
        what: `${machine}: ${result.stderr.trim()}`,
        where: machine,
        remedy: 'Choose a version that the package repository or its mirror provides.',
        retry: 'later',
      })
    if (result.exit !== 0)
      throw scriptProblem(machine, `upgrading ${machine}`, result, {
        code: 'kubeadm.upgrade',
        remedy:
          'Fix the reported error, then comment `/slipway apply`. kubeadm keeps the old control plane until the new one is ready.',
      })
    const admin = result.stdout.split(`${ADMIN_BEGIN}\n`)[1] ?? ''
    if (admin.includes('certificate-authority-data')) lan.keys.recordKubeconfig(admin)
    if (step.role === 'control-plane') await awaitHealthy(lan, context)
  },
}

function isDone(step: Step<'upgrade-node'>, stdout: string): boolean {
  const fields = new Map(
    stdout.split('\n').flatMap((line) => (line.includes('=') ? [line.split('=', 2) as [string, string]] : [])),
  )
  const versions = ['kube-apiserver', 'kube-controller-manager', 'kube-scheduler'].map((pod) => fields.get(pod))
  return (
    fields.get('upgraded') === step.kubernetesVersion &&
    fields.get('upgrading') === 'no' &&
    (step.role === 'worker' || versions.every((version) => version === `v${step.kubernetesVersion}`))
  )
}
