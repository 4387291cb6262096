import { digest } from '../canonical.ts'
import type { Component } from '../model/component.ts'
import type { ClusterSpec } from '../spec/cluster-spec.ts'
import type { SourceMirrors } from '../model/steps/gitops.ts'
import type { PlanDraft } from './draft.ts'
import { initId } from './step-ids.ts'
import { getOwn, type PlanContext } from './context.ts'

/** What the runner itself keeps on the cluster: the network, and definitions that others wait for. */
export function planComponents(situation: PlanContext, draft: PlanDraft): void {
  const { spec, blueprint, facts } = situation
  const components = runnerComponents(blueprint)
  for (const component of components) {
    const componentDigest = digest(component)
    const present = getOwn(facts.kubernetes?.components ?? {}, component.name)
    if (present === componentDigest) continue
    // Its pods restart node by node; with another back end, nodes do not reach each other's pods until all have it.
    const isNetwork = component.name === spec.network.cni.kind
    const updated = `updated${isNetwork ? ', which may interrupt the pod network' : ''}; what it no longer has is removed`
    draft.add({
      id: `apply-component/${component.name}`,
      step: {
        kind: 'apply-component',
        cluster: spec.name,
        component,
        componentDigest,
        mirrors: sourceMirrors(spec),
        kubernetesVersion: spec.kubernetes.version,
      },
      after: [initId(situation), ...component.waitsFor.map((name) => `apply-component/${name}`)],
      impact: present === undefined ? 'nothing' : 'live',
      summary: `${component.name} ${version(component)} ${present === undefined ? 'installed' : updated}`,
    })
  }
  const wanted = new Set(components.map(({ name }) => name))
  for (const name of Object.keys(facts.kubernetes?.components ?? {}).sort())
    if (!wanted.has(name))
      draft.add({
        id: `remove-component/${name}`,
        step: { kind: 'remove-component', cluster: spec.name, component: name },
        // What used it until now is told first that it goes.
        after: [initId(situation), ...components.map((component) => `apply-component/${component.name}`)],
        impact: 'live',
        summary: `${name} removed, but for its definitions and namespaces`,
      })
}

/** Components that a step installs; the engine's own parts come with `install-engine`. */
export function runnerComponents(blueprint: PlanContext['blueprint']): readonly Component[] {
  const engine = new Set(blueprint.engine.install.map(({ name }) => name))
  return blueprint.components.filter(({ owner, name }) => owner === 'runner' && !engine.has(name))
}

export function sourceMirrors({ mirrors }: ClusterSpec): SourceMirrors {
  return { charts: mirrors.charts, manifests: mirrors.manifests, binaries: mirrors.binaries }
}

function version({ source }: Component): string {
  return source.from === 'path' ? source.path : source.version
}
