import { KUBE_VIP_MANIFEST, kubeVipDigest } from '../../../src/core/distributions/kubeadm/kube-vip.ts'
import type { Step } from '../../../src/core/model/step.ts'
import type { Action } from '../../executor/action.ts'
import type { Lan } from '../../clients/lan.ts'
import type { RemoteResult } from '../../clients/remote.ts'
import { scriptProblem } from '../../host/script-problem.ts'
import { fileList } from './files.ts'
import { shellScript } from '../../host/shell-script.ts'

/** An image over a home connection, and two pods that start one after the other when the new one does not stay up. */
const TIMEOUT_MS = 15 * 60_000
const LOOK_TIMEOUT_MS = 60_000

const LOOK = `if [ -e ${KUBE_VIP_MANIFEST} ]; then sha256sum < ${KUBE_VIP_MANIFEST}; fi\n`

const UPDATE = shellScript('distributions/kubeadm/scripts/update-kube-vip.sh')

export const updateKubeVip: Action<'update-kube-vip', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan, context) {
    const look = await lan.remote.run(step.target, LOOK, {}, { timeoutMs: LOOK_TIMEOUT_MS, signal: context.signal })
    if (look.exit !== 0) throw failed(step, look)
    return look.stdout.slice(0, 64) === (kubeVipDigest(step.files) ?? '') ? 'done' : 'needed'
  },
  async apply(step, lan, context) {
    const result = await lan.remote.run(
      step.target,
      UPDATE,
      { FENCE: String(lan.fence), MARK: step.mark, IMAGE: imageOf(step), FILES: fileList(step.files) },
      { timeoutMs: TIMEOUT_MS, signal: context.signal },
    )
    if (result.exit !== 0) throw failed(step, result)
  },
}

/** What its only container runs; empty when none is wanted. */
function imageOf({ files }: Step<'update-kube-vip'>): string {
  return files.flatMap(({ content }) => /^ *(?:- )?image: *"?([^"\s]+)"?$/m.exec(content)?.[1] ?? [])[0] ?? ''
}

function failed({ target: { machine } }: Step<'update-kube-vip'>, result: RemoteResult) {
  return scriptProblem(machine, `changing kube-vip on ${machine}`, result, {
    code: 'kubeadm.kube-vip',
    remedy: `Mend what it names, or see \`journalctl -u kubelet\` on ${machine}; then comment \`/slipway apply\`.`,
  })
}
