import { Problem } from '../../../src/core/base/problem.ts'
import type { NodeFile } from '../../../src/core/model/blueprint.ts'
import type { Action } from '../../executor/action.ts'
import { adminKubeconfigIn } from '../../host/admin-kubeconfig.ts'
import { runScript } from '../../host/run-script.ts'
import type { Lan } from '../../lan/lan.ts'
import { assertVipFree } from '../../host/virtual-ip.ts'
import { assertNoExistingCluster } from '../../cluster/existing-cluster.ts'
import { fileList, kubeadmFile } from './files.ts'
import { hostState } from './host-state.ts'
import { bootstrapToken } from './token.ts'
import { shellScript } from '../../host/shell-script.ts'

/** kubeadm pulls images, then waits up to four minutes for the control plane. */
const TIMEOUT_MS = 15 * 60_000
const TOKEN_TTL = '2h0m0s'

const PATCHES = '/run/slipway/patches'
/**
 * CoreDNS is ready a moment after its first probe, and by default the second comes ten seconds later. It may still fail
 * for 30 seconds. The first `kubeadm upgrade` restores the default.
 */
const DNS_PROBE: NodeFile = {
  path: `${PATCHES}/corednsdeployment+strategic.json`,
  mode: '0644',
  content: JSON.stringify({
    spec: {
      template: {
        spec: { containers: [{ name: 'coredns', readinessProbe: { periodSeconds: 1, failureThreshold: 30 } }] },
      },
    },
  }),
}

const INIT = shellScript('distributions/kubeadm/scripts/init.sh')

export const initControlPlane: Action<'init-control-plane', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan, context) {
    const state = await hostState(step.target, step.mark, lan, context)
    return state.joined && state.ready && lan.keys.kubeconfig() !== undefined ? 'done' : 'needed'
  },
  async apply(step, lan, context) {
    const { joined, mark } = await hostState(step.target, step.mark, lan, context)
    if (!joined) await assertNoExistingCluster(step, mark !== '', lan)
    if (!joined && mark === '') await assertVipFree(lan)
    const token = bootstrapToken(lan)
    const config = kubeadmFile(
      step.config.map((document) =>
        document.kind === 'InitConfiguration'
          ? { ...document, bootstrapTokens: [{ token, ttl: TOKEN_TTL }], patches: { directory: PATCHES } }
          : document,
      ),
    )
    context.progress('kubeadm init: pulling images and starting the control plane')
    const stdout = await runScript(lan, step.target, INIT, {
      timeoutMs: TIMEOUT_MS,
      signal: context.signal,
      mark: step.mark,
      parameters: { CONFIG: config, FILES: fileList([...step.files, DNS_PROBE]) },
      failure: {
        operation: `kubeadm init on ${step.target.machine}`,
        code: 'kubeadm.init',
        remedy: 'Fix the reported error. The incomplete control plane is reset first.',
        next: 'apply',
      },
    })
    const admin = adminKubeconfigIn(stdout)
    if (!admin.includes('certificate-authority-data'))
      throw new Problem({
        code: 'kubeadm.no-kubeconfig',
        what: `${step.target.machine} returned no admin kubeconfig after kubeadm init`,
        remedy: `Check /etc/kubernetes/admin.conf on ${step.target.machine}.`,
        retry: 'later',
      })
    lan.keys.recordKubeconfig(admin)
  },
}
