import { versionOf } from '../gitops/bundle-directory.ts'
import { digest } from '../base/canonical.ts'
import { ADDON_NAMES } from '../catalog/catalog.ts'
import type { Component } from '../model/component.ts'
import { kindsWithRole, type StepId } from '../model/step.ts'
import { type ClusterContext, isMember, type PlanContext } from '../planning/context.ts'
import { kubernetesVersionOf, runnerComponents, sourceMirrors } from './component.ts'
import type { PlanDraft } from '../planning/draft.ts'
import { initIds } from './nodes.ts'
import { describeValues, withoutFlags } from '../gitops/values.ts'

/** Registers the deploy key, installs the engine and points it at the repository. */
export function planGitops(context: ClusterContext, draft: PlanDraft, firstJoin: readonly StepId[] = []): void {
  const { spec, blueprint, facts } = context
  const { gitops } = spec
  if (gitops.engine === 'none') return
  const observed = facts.gitops
  const title = ADDON_NAMES[gitops.engine]
  const key = `register-deploy-key/${spec.name}`
  if (observed?.deployKey?.registered !== true)
    draft.add({
      id: key,
      step: {
        kind: 'register-deploy-key',
        cluster: spec.name,
        repository: gitops.repository,
        title: `Slipway cluster ${spec.name} (read-only)`,
      },
      impact: 'nothing',
      summary: 'read-only deploy key, generated on the LAN',
    })

  const { install, point } = blueprint.engine
  const host = engineHost(context)
  const version = host === undefined ? gitops.version : `${host.name}-${versionOf(host)}`
  const componentsDigest = digest(install)
  const engine = `install-engine/${gitops.engine}`
  // An engine from before the flags gets them when the spec asks, or with its next update, because they restart it.
  const earlierDigests = gitops.cancelHealthChecks === undefined ? [digest(install.map(withoutFlags))] : []
  const isInstalled = [componentsDigest, ...earlierDigests].includes(observed?.installedDigest ?? '')
  if (observed?.engine !== gitops.engine || !isInstalled)
    draft.add({
      id: engine,
      step: {
        kind: 'install-engine',
        cluster: spec.name,
        engine: gitops.engine,
        version,
        components: install,
        componentsDigest,
        mirrors: sourceMirrors(spec),
        kubernetesVersion: kubernetesVersionOf(context),
      },
      after: [
        ...initIds(draft),
        ...runnerComponents(blueprint).map(({ name }) => `apply-component/${name}`),
        ...firstJoin,
        ...draft.ids('uncordon-node'),
      ],
      impact: observed?.installedDigest === undefined ? 'nothing' : 'live',
      summary: `${title} ${host === undefined ? version : `of ${host.name} ${versionOf(host)}`} ${observed?.installedDigest === undefined ? 'installed' : 'updated'}${describeValues(gitops.values)}`,
    })

  // A new deploy key also triggers this step, because the engine cannot pull with the old one.
  const ageIdentity = gitops.secrets.sops
  const objectsDigest = digest({ objects: point, ageIdentity, repository: gitops.repository })
  // So does installing the engine, which overwrites the objects that point it at the repository.
  if (observed?.pointedDigest !== objectsDigest || draft.has(key) || draft.has(engine))
    draft.add({
      id: `point-engine/${gitops.engine}`,
      step: {
        kind: 'point-engine',
        cluster: spec.name,
        engine: gitops.engine,
        repository: gitops.repository,
        objects: point,
        objectsDigest,
        ageIdentity,
      },
      after: [
        engine,
        key,
        ...initIds(draft),
        // The decryption operator may be new, and its namespace must exist first. `install-engine` already waits for it.
        ...(draft.has(engine) ? [] : runnerComponents(blueprint).map(({ name }) => `apply-component/${name}`)),
      ],
      impact: observed?.pointedDigest === undefined ? 'nothing' : 'live',
      summary: `${title} syncs from branch ${gitops.repository.branch}`,
    })
}

/** The component that brings the engine with it, as Rancher brings Fleet. */
function engineHost({ blueprint }: ClusterContext): Component | undefined {
  return blueprint.engine.install.find(({ name }) =>
    blueprint.components.some((other) => other.name === name && other.owner === 'runner'),
  )
}

/** The names of the components that bring the running engine and the desired one. A standalone engine has none. */
export function engineHosts(context: ClusterContext): Readonly<Record<'running' | 'desired', string | undefined>> {
  return { running: /^([a-z]+)-/.exec(context.facts.gitops?.version ?? '')?.[1], desired: engineHost(context)?.name }
}

/** While the only nodes are tainted control planes, the engine's pods need the first worker to join. */
export function firstWorkerJoin(context: PlanContext, draft: PlanDraft): readonly StepId[] {
  const { machines } = context
  const workers = machines.filter(({ machine }) => machine.role === 'worker')
  if (workers.length === 0 || workers.some(isMember)) return []
  const joinKinds = kindsWithRole('join')
  return workers
    .flatMap(({ machine }) => joinKinds.map((kind) => `${kind}/${machine.name}`))
    .filter((id) => draft.has(id))
    .slice(0, 1)
}
