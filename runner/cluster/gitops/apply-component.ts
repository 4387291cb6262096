import { listNames } from '../../../src/core/base/name-list.ts'
import { Problem } from '../../../src/core/base/problem.ts'
import { SOPS_OPERATOR } from '../../../src/core/gitops/sops-operator.ts'
import { describeFault } from '../../../src/core/health/nodes.ts'
import type { Component, KubeObject } from '../../../src/core/model/component.ts'
import { monotonicNow } from '../../../src/ports/clock.ts'
import { pending, waitFor } from '../../clients/wait-for.ts'
import type { Action, ActionContext } from '../../executor/action.ts'
import type { ClusterLan } from '../../lan/lan.ts'
import { CNI_DAEMON_SETS, cniVersion } from '../cni-version.ts'
import { withCiliumCompatibility } from './cilium-compatibility.ts'
import { applyEngineCredentials } from './engine-credentials.ts'
import { installComponent } from './install.ts'
import { mayBeUnschedulable, pendingRollout, rolloutFaults, workloadsAmong } from './installed-workloads.ts'
import { claimInstallation } from './ownership.ts'
import { CHANGING, readRecord, writeRecord } from './record.ts'

/** Allows for nodes that pull an image of several hundred megabytes one after another. */
const TIMEOUT_MS = 20 * 60_000
const POLL_INTERVAL_MS = 1_000
/** The kubelet has tried five times by then. Waiting longer would keep a merged fix behind this run, with agents down. */
const PULL_FAILING_MS = 5 * 60_000

export const applyComponent: Action<'apply-component', ClusterLan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan) {
    return (await readRecord(await lan.kube())).get(`component.${step.component.name}`) === step.componentDigest
      ? 'done'
      : 'needed'
  },
  async apply(step, lan, context) {
    const kube = await lan.kube()
    await claimInstallation(lan, kube)
    const key = `component.${step.component.name}`
    if ((await readRecord(kube)).has(key)) await writeRecord(kube, { [key]: CHANGING })
    const isCilium = step.component.name === 'cilium' && lan.spec.network?.cni.kind === 'cilium'
    const component = isCilium ? await withCiliumCompatibility(step.component, kube) : step.component
    const objects = await installComponent(component, step, lan, context)
    // The operator's pod mounts the age identity, and does not start without it.
    if (component.secrets.includes(SOPS_OPERATOR.secret))
      await applyEngineCredentials(lan, kube, { sops: true, signal: context.signal, only: component.namespace })
    await awaitRollout(component, objects, lan, context)
    await writeRecord(kube, { [key]: step.componentDigest })
  },
}

/**
 * Pods that wait for a machine to join do not hold up this step, because the join may come after it. `await-cluster`
 * requires them.
 * @throws Problem `gitops.not-available` at the deadline, or sooner if an image cannot be pulled.
 */
async function awaitRollout(
  component: Component,
  objects: readonly KubeObject[],
  lan: ClusterLan,
  context: ActionContext,
): Promise<void> {
  const kube = await lan.kube()
  const cni = lan.spec.network?.cni
  // Calico's chart holds only its operator, which updates the agents some time after its own rollout.
  const calico = cni?.kind === 'calico' && component.name === cni.kind ? cni : undefined
  const { namespace, name } = CNI_DAEMON_SETS.calico
  const agents = calico === undefined ? [] : [{ apiVersion: 'apps/v1', kind: 'DaemonSet', namespace, name }]
  const workloads = [...workloadsAmong(objects, component.namespace), ...agents]
  if (workloads.length === 0) return
  let pulledAt = monotonicNow(lan.clock)
  await waitFor(lan.clock, { ...context, intervalMs: POLL_INTERVAL_MS }, async () => {
    // Read before the DaemonSet's status, which is then of this version. `values` may choose another one.
    const running = calico && calico.values === undefined ? (await cniVersion(kube, 'calico')).calico : undefined
    const nodes = await kube.list('v1', 'Node')
    const faults = await rolloutFaults(workloads, nodes, mayBeUnschedulable(lan, nodes), lan)
    const unpulled = faults.filter(({ reason }) => reason === 'ImagePullBackOff')
    if (unpulled.length === 0) pulledAt = monotonicNow(lan.clock)
    else if (monotonicNow(lan.clock) - pulledAt > PULL_FAILING_MS)
      throw new Problem({
        code: 'gitops.not-available',
        what: `${listNames(unpulled.map(describeFault))} did not roll out, because the nodes cannot pull an image`,
        remedy:
          'Check the version, and that the registry or its mirror has the image. `kubectl describe pods` in that namespace names it.',
        next: 'apply',
        retry: 'later',
      })
    if (faults.length > 0) return pendingRollout(faults, nodes)
    if (running === undefined || running === calico?.version) return undefined
    return pending(`waiting for the operator to update ${name}`, {
      code: 'gitops.not-available',
      what: `${name} still runs Calico ${running}`,
      remedy: 'Check `kubectl get tigerastatus`.',
      next: 'apply',
    })
  })
}
