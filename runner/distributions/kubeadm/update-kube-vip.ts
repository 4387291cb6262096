import { KUBE_VIP_MANIFEST, kubeVipDigest } from '../../../src/core/distributions/kubeadm/kube-vip.ts'
import type { Step } from '../../../src/core/model/step.ts'
import type { Action } from '../../executor/action.ts'
import type { Lan } from '../../clients/lan.ts'
import type { RemoteResult } from '../../clients/remote.ts'
import { GUARD, NOT_OWNED } from '../../host/fence.ts'
import { scriptProblem } from '../../host/script-problem.ts'
import { fileList, WRITE_FILES } from './files.ts'
import { KUBE_VIP } from './kube-vip-script.ts'

/** An image over a home connection, and two pods that start one after the other when the new one does not stay up. */
const TIMEOUT_MS = 15 * 60_000
const LOOK_TIMEOUT_MS = 60_000

const LOOK = `if [ -e ${KUBE_VIP_MANIFEST} ]; then sha256sum < ${KUBE_VIP_MANIFEST}; fi\n`

/** The kubelet sees by itself that a manifest changed. Expects FENCE, MARK, IMAGE and FILES; both empty: none is wanted. */
const UPDATE = `
set -u
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
${GUARD}
if [ "$owner" != "$MARK" ]; then echo "\${owner:-nobody}" >&2; exit ${NOT_OWNED}; fi
exec 9> /var/lib/slipway/kubeadm.lock
flock -w 600 9 || { echo "error: kubeadm is still running on this host" >&2; exit 1; }
${KUBE_VIP}
if [ -z "$FILES" ]; then rm -f "$vip"; exit $?; fi
case "$socket" in
  *crio*) crictl pull "$IMAGE" >/dev/null ;;
  *) ctr -n k8s.io images pull --hosts-dir /etc/containerd/certs.d "$IMAGE" >/dev/null ;;
esac || { echo "error: $IMAGE cannot be fetched; kube-vip runs on as it was" >&2; exit 1; }
running=$(running_container kube-vip)
former=$(dirname "$vip")/.slipway-former
if [ -e "$vip" ]; then cp -p "$vip" "$former" || exit 1; fi
${WRITE_FILES}
if another_vip "$running"; then rm -f "$former"; exit 0; fi
if [ -e "$former" ]; then mv "$former" "$vip"; else rm -f "$vip"; fi
echo "error: $IMAGE does not stay up; what was there before is back" >&2
exit 1
`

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
