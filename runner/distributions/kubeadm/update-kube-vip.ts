import { KUBE_VIP_MANIFEST, kubeVipDigest } from '../../../src/core/distributions/kubeadm/kube-vip.ts'
import type { Step } from '../../../src/core/model/step.ts'
import { pullsWithCrictl } from '../../../templates/machines/kubeadm/recipe.ts'
import { assertVipFreeOrOurs } from '../../cluster/endpoint/move.ts'
import type { Action } from '../../executor/action.ts'
import { type ScriptFailure, runScript } from '../../host/run-script.ts'
import type { Lan } from '../../lan/lan.ts'
import { fileList } from './files.ts'
import { shellScript } from '../../host/shell-script.ts'

/** Covers an image pull over a slow connection, the start of the new pod, and a rollback. */
const TIMEOUT_MS = 15 * 60_000
const INSPECT_TIMEOUT_MS = 60_000

/** Without the line that `pin-interface.sh` adds. */
const MANIFEST_DIGEST = `if [ -e ${KUBE_VIP_MANIFEST} ]; then sed '/{ name: vip_interface,/d' ${KUBE_VIP_MANIFEST} | sha256sum; fi\n`

const UPDATE = shellScript('distributions/kubeadm/scripts/kube-vip/update.sh')

export const updateKubeVip: Action<'update-kube-vip', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan, context) {
    const stdout = await runScript(lan, step.target, MANIFEST_DIGEST, {
      timeoutMs: INSPECT_TIMEOUT_MS,
      signal: context.signal,
      failure: failure(step),
    })
    return stdout.slice(0, 64) === (kubeVipDigest(step.files) ?? '') ? 'done' : 'needed'
  },
  async apply(step, lan, context) {
    if (step.claimsAddress === true) await assertVipFreeOrOurs(lan)
    await runScript(lan, step.target, UPDATE, {
      timeoutMs: TIMEOUT_MS,
      signal: context.signal,
      mark: step.mark,
      parameters: { IMAGE: imageOf(step), FILES: fileList(step.files), CRICTL: pullsWithCrictl(lan.spec) ? 'yes' : '' },
      failure: failure(step),
    })
  },
}

/** The image in the kube-vip manifest. Empty if kube-vip is being removed. */
function imageOf({ files }: Step<'update-kube-vip'>): string {
  return files.flatMap(({ content }) => /^ *(?:- )?image: *"?([^"\s]+)"?$/m.exec(content)?.[1] ?? [])[0] ?? ''
}

function failure({ target: { machine } }: Step<'update-kube-vip'>): ScriptFailure {
  return {
    operation: `updating kube-vip on ${machine}`,
    code: 'kubeadm.kube-vip',
    remedy: `Fix the reported error or check \`journalctl -u kubelet\` on ${machine}.`,
    next: 'apply',
  }
}
