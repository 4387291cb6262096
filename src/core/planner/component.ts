import { getOwn } from '../base/records.ts'
import { ADMINS_COMPONENT, describeAdmins } from '../settings/access.ts'
import { digest } from '../base/canonical.ts'
import type { EarlierComponent } from '../model/blueprint.ts'
import type { ProblemFields } from '../base/problem.ts'
import type { Component } from '../model/component.ts'
import type { ClusterSpec } from '../spec/cluster-spec.ts'
import type { SourceMirrors } from '../model/steps/gitops.ts'
import type { PlanDraft } from '../planning/draft.ts'
import { initIds } from './nodes.ts'
import type { ClusterContext } from '../planning/context.ts'
import { describeValues } from '../gitops/values.ts'
import { apiResponds, clusterOr, wasCreated } from '../model/facts/observations.ts'

/** Applies and removes the components that the runner owns: the CNI, and CRDs that other components need. */
export function planComponents(context: ClusterContext, draft: PlanDraft): void {
  const { spec, blueprint, facts } = context
  const components = runnerComponents(blueprint)
  for (const component of components) {
    const componentDigest = digest(component)
    const observed = getOwn(clusterOr(facts, 'as-new')?.components ?? {}, component.name)
    if (observed === componentDigest || keptComponent(context, component) !== undefined) continue
    // CNI pods restart node by node. After a backend change, pods on different nodes cannot connect until all have it.
    const isNetwork = component.name === spec.network?.cni.kind
    const grantsAccess = component.name === ADMINS_COMPONENT
    const updated = `updated${isNetwork ? ', which may interrupt the pod network' : ''}; obsolete objects are pruned`
    draft.add({
      id: `apply-component/${component.name}`,
      step: {
        kind: 'apply-component',
        cluster: spec.name,
        component,
        componentDigest,
        mirrors: sourceMirrors(spec),
        kubernetesVersion: kubernetesVersionOf(context),
      },
      after: [...initIds(draft), ...component.waitsFor.map((name) => `apply-component/${name}`)],
      impact: observed !== undefined || (grantsAccess && apiResponds(facts)) ? 'live' : 'nothing',
      summary: grantsAccess
        ? describeAdmins(spec)
        : `${component.name} ${version(component)} ${observed === undefined ? 'installed' : updated}${isNetwork ? describeValues(spec.network?.cni.values) : ''}`,
    })
  }
  const desired = new Set(components.map(({ name }) => name))
  for (const name of Object.keys(clusterOr(facts, 'as-new')?.components ?? {}).sort())
    if (!desired.has(name))
      draft.add({
        id: `remove-component/${name}`,
        step: { kind: 'remove-component', cluster: spec.name, component: name },
        // The remaining components are updated first, so that they stop using it.
        after: [...initIds(draft), ...components.map((component) => `apply-component/${component.name}`)],
        impact: 'live',
        summary:
          name === ADMINS_COMPONENT
            ? 'cluster-admin revoked from all groups that `access.admins` listed'
            : `${name} removed, except for its CRDs and namespaces`,
      })
}

/** The version that charts are rendered for. An imported cluster gets no component before it has been inspected. */
export function kubernetesVersionOf({ spec, facts }: ClusterContext): string {
  const version = (spec.kubernetes ?? clusterOr(facts, 'last-seen'))?.version
  if (version === undefined) throw new Error(`the Kubernetes version of ${spec.name} is unknown`)
  return version
}

/** Upgrading Slipway must not by itself restart anything, so a fix waits for the component's next change. */
function keptComponent({ blueprint, facts }: ClusterContext, current: Component): EarlierComponent | undefined {
  const observed = getOwn(clusterOr(facts, 'as-new')?.components ?? {}, current.name)
  if (observed === digest(current)) return undefined
  return blueprint.earlierComponents?.find(({ component }) => digest(component) === observed)
}

export function componentNotes(context: ClusterContext): readonly string[] {
  const { blueprint } = context
  return [
    ...runnerComponents(blueprint).flatMap((component) => keptComponent(context, component)?.note ?? []),
    ...(blueprint.advisories ?? []).map(({ what, remedy }) => `${what}. ${remedy}`),
  ]
}

/** The advisories that stop a cluster from being created. */
export function checkAdvisories({ blueprint, facts }: ClusterContext): readonly ProblemFields[] {
  if (wasCreated(facts)) return []
  return (blueprint.advisories ?? []).flatMap(({ code, what, remedy }) =>
    code === undefined ? [] : [{ code, what, remedy: `${remedy}.`, retry: 'never' } as const],
  )
}

/** Components that `apply-component` installs. The engine's own are installed by `install-engine`. */
export function runnerComponents(blueprint: ClusterContext['blueprint']): readonly Component[] {
  const engine = new Set(blueprint.engine.install.map(({ name }) => name))
  return blueprint.components.filter(({ owner, name }) => owner === 'runner' && !engine.has(name))
}

export function sourceMirrors({ mirrors }: ClusterSpec): SourceMirrors {
  return { charts: mirrors.charts, manifests: mirrors.manifests, binaries: mirrors.binaries }
}

function version({ source }: Component): string {
  return source.from === 'path' ? source.path : source.version
}
