import { type Component, BUILT_IN_NAMESPACES, type KubeObject } from '../../../src/core/model/component.ts'
import { listNames } from '../../../src/core/base/name-list.ts'
import { Problem } from '../../../src/core/base/problem.ts'
import type { SourceMirrors } from '../../../src/core/model/steps/gitops.ts'
import { monotonicNow } from '../../../src/ports/clock.ts'
import type { ActionContext } from '../../executor/action.ts'
import type { ClusterLan } from '../../lan/lan.ts'
import { recordInventory, pruneInventory } from './inventory.ts'
import { assertNoForeignObjects } from './ownership.ts'
import { pending, waitFor } from '../../clients/wait-for.ts'
import { pendingRollout, rolloutFaults, taintedNodes, workloadsAmong } from './installed-workloads.ts'

/**
 * How long pods may be unscheduled before taints are checked. Scheduling takes seconds, but the first workers take
 * longer.
 */
const SCHEDULING_GRACE_MS = 60_000

/**
 * Fetches or renders a component, applies it in its namespace and prunes the objects that it no longer has. Returns the
 * component's objects.
 */
export async function installComponent(
  component: Component,
  sources: { readonly mirrors: SourceMirrors; readonly kubernetesVersion: string },
  lan: ClusterLan,
  context: ActionContext,
  beforeApply?: () => Promise<void>,
): Promise<readonly KubeObject[]> {
  const objects = await lan.sources.objects(component, { ...sources, signal: context.signal })
  const createsNamespace = objects.some(
    (object) => object.kind === 'Namespace' && object.metadata.name === component.namespace,
  )
  const namespace: readonly KubeObject[] =
    BUILT_IN_NAMESPACES.has(component.namespace) || createsNamespace
      ? []
      : [{ apiVersion: 'v1', kind: 'Namespace', metadata: { name: component.namespace } }]
  const all = [...namespace, ...objects]
  const kube = await lan.kube()
  await assertNoForeignObjects(lan, kube, all, component.namespace)
  await beforeApply?.()
  await recordInventory(component, all, kube)
  await kube.apply(all, { namespace: component.namespace, signal: context.signal })
  await pruneInventory(component, all, kube, context)
  return objects
}

/**
 * Waits until every workload among the objects is rolled out.
 * @throws Problem `gitops.nowhere-to-run` if no node can run their pods, `gitops.not-available` at the deadline.
 */
export async function awaitWorkloads(
  objects: readonly KubeObject[],
  namespace: string,
  lan: ClusterLan,
  context: ActionContext,
): Promise<void> {
  const kube = await lan.kube()
  const checkTaintsAfter = monotonicNow(lan.clock) + SCHEDULING_GRACE_MS
  await waitFor(lan.clock, context, async () => {
    const nodes = await kube.list('v1', 'Node')
    const faults = await rolloutFaults(workloadsAmong(objects, namespace), nodes, 'none', lan)
    if (faults.length === 0) return undefined
    const tainted = monotonicNow(lan.clock) > checkTaintsAfter ? await taintedNodes(namespace, nodes, kube) : []
    if (tainted.length === 0) return pendingRollout(faults, nodes)
    throw new Problem({
      code: 'gitops.nowhere-to-run',
      what: `cannot schedule the pods of ${listNames(faults.map(({ object }) => object))} because all nodes are tainted: ${listNames(tainted)}`,
      remedy: 'Add a worker or remove a taint.',
      next: 'apply',
      retry: 'later',
    })
  })
}

/**
 * Waits until the component's controllers have created the objects that later steps need.
 * @throws Problem `gitops.not-available` at the deadline.
 */
export async function awaitCreated(component: Component, lan: ClusterLan, context: ActionContext): Promise<void> {
  const kube = await lan.kube()
  for (const ref of component.creates ?? [])
    await waitFor(lan.clock, context, async () => {
      if ((await kube.get(ref)) !== undefined) return undefined
      return pending(`waiting for ${component.name} to create ${ref.kind} ${ref.name}`, {
        code: 'gitops.not-available',
        what: `${component.name} did not create ${ref.kind} ${ref.name}`,
        remedy: `Check the pods and their logs in the namespace ${component.namespace}.`,
        next: 'apply',
      })
    })
}
