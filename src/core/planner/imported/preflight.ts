import { ADDON_NAMES, addonRelease, defaultAddonRelease, minorOf, runsOn } from '../../catalog/catalog.ts'
import { type Facts, machinesIn } from '../../model/facts.ts'
import type { ProblemFields } from '../../base/problem.ts'
import type { BuiltSpec, EngineName, ImportedSpec } from '../../spec/cluster-spec.ts'
import { desiredRetention } from '../../model/retention.ts'
import type { ClusterContext } from '../../planning/context.ts'
import { checkEngineChange } from '../preflight/index.ts'
import { apiOutage, apiResponds, observeCluster } from '../../model/facts/observations.ts'
import { ifPresent } from '../../base/observed.ts'

type Context = ClusterContext<ImportedSpec>

/** The errors that prevent a plan. Each check relies on the ones before it, so only the first that fails is reported. */
export function preflightImported(context: Context): readonly ProblemFields[] {
  for (const check of [checkNotBuilt, checkAuthority, checkObserved, checkEngine]) {
    const problems = check(context)
    if (problems.length > 0) return problems
  }
  return []
}

/** The app plans with the facts of the last spec, which for a built cluster have no `imported`. */
export function checkNotBuilt({ spec, facts }: Context): readonly ProblemFields[] {
  const isBuilt = facts.imported === undefined ? machinesIn(facts).size > 0 : facts.imported.built === true
  if (!isBuilt) return []
  return [
    {
      code: 'plan.import-changed',
      what: `Slipway manages the machines of ${spec.name}, so an edit cannot turn it into an imported cluster`,
      remedy: `Revert the edit. To manage the machines yourself, first run \`slipway detach ${spec.name}\`.`,
      retry: 'never',
    },
  ]
}

export function checkNotImported({ name }: BuiltSpec, { imported }: Facts): readonly ProblemFields[] {
  if (imported?.recorded === undefined) return []
  return [
    {
      code: 'plan.import-changed',
      what: `${name} is imported, and Slipway cannot take over its machines`,
      remedy: 'Revert the edit. Give a new cluster another name.',
      retry: 'never',
    },
  ]
}

function checkAuthority({ spec, facts }: Context): readonly ProblemFields[] {
  const { connection, caFingerprint } = spec.imported
  const { recorded = caFingerprint, caFingerprint: observed = caFingerprint } = facts.imported ?? {}
  const problem = { code: 'plan.other-cluster', where: 'spec.imported.caFingerprint', retry: 'never' } as const
  if (recorded !== caFingerprint)
    return [
      {
        ...problem,
        what: `${spec.name} was imported with the CA ${recorded}, but the spec has ${caFingerprint}`,
        remedy: `Revert the edit, and import another cluster under another name. If you rotated the CA, apply \`lifecycle: destroy\`, which only makes Slipway forget ${spec.name}, and import it again.`,
      },
    ]
  if (observed === caFingerprint) return []
  return [
    {
      ...problem,
      what: `the connection "${connection}" leads to a cluster with the CA ${observed}, but ${spec.name} has ${caFingerprint}`,
      remedy: `In runner.yaml, set the kubeconfig of "${connection}" to that of ${spec.name}.`,
    },
  ]
}

/** Only the record can be planned without facts, because its step checks the CA itself. */
function checkObserved({ spec, facts }: Context): readonly ProblemFields[] {
  if (facts.imported !== undefined && apiResponds(facts)) return []
  if (facts.imported?.problem !== undefined) return [{ ...facts.imported.problem, retry: 'later' }]
  const problem = { code: 'plan.import-unseen', retry: 'later' } as const
  if (apiOutage(facts) !== undefined)
    return [
      {
        ...problem,
        what: `the runner cannot reach the API of ${spec.name} through the connection "${spec.imported.connection}"`,
        remedy: "Run `slipway doctor` on the runner's host to find the cause, then plan again.",
      },
    ]
  if (spec.gitops.engine === 'none' && desiredRetention(spec) === undefined) return []
  return [
    {
      ...problem,
      what: `no runner has inspected ${spec.name} yet, so what it already runs is unknown`,
      remedy: 'First merge the file with `gitops: none` and without `storage`. Add them in a second pull request.',
    },
  ]
}

/** Installing over the user's engine would replace its root object, which would then prune every workload. */
function checkEngine(context: Context): readonly ProblemFields[] {
  const { spec, facts } = context
  const { engine } = spec.gitops
  if (engine === 'none') return []
  const engines = facts.imported?.engines
  const problem = { code: 'plan.foreign-engine', where: 'spec.gitops.engine' }
  if (engines === undefined)
    return [
      {
        ...problem,
        what: `the runner cannot tell whether ${spec.name} already runs a GitOps engine, so it does not install ${ADDON_NAMES[engine]}`,
        remedy: "Run `slipway doctor` on the runner's host, and grant the permissions that it names.",
        retry: 'later',
      },
    ]
  const isInstalled = engines.some((one) => one.managed && one.engine === engine)
  // Once Slipway's engine runs, the user may deploy a different one with it.
  const other = engines.find((one) => (one.engine === engine ? !one.managed : !isInstalled))
  if (other !== undefined)
    return [
      {
        ...problem,
        what: `${spec.name} already runs ${ADDON_NAMES[other.engine]}${other.namespace === undefined ? '' : ` in ${other.namespace}`}, and Slipway does not install ${ADDON_NAMES[engine]} over or beside it`,
        remedy: other.managed
          ? `Keep \`engine: ${other.engine}\`.`
          : 'Describe your engine under `gitops.existing`, as `slipway import cluster` does, or set `gitops: none`.',
        retry: 'never',
      },
    ]
  // The user upgrades Kubernetes, which must not block the plans of an engine that already runs.
  return isInstalled ? checkEngineChange(context) : checkEngineVersion(context, engine)
}

function checkEngineVersion({ spec, facts }: Context, engine: EngineName): readonly ProblemFields[] {
  const kubernetes = ifPresent(observeCluster(facts))?.version ?? ''
  const release = addonRelease(engine, spec.gitops.version)
  if (release !== undefined && runsOn(release, kubernetes)) return []
  const compatible = defaultAddonRelease(engine, kubernetes)
  return [
    {
      code: 'compat.engine',
      what: `${ADDON_NAMES[engine]} ${spec.gitops.version} does not support Kubernetes ${minorOf(kubernetes)}, which ${spec.name} runs`,
      where: 'spec.gitops.version',
      remedy:
        compatible === undefined
          ? 'Move the cluster to a Kubernetes version that Slipway supports, or install the engine yourself and describe it under `gitops.existing`.'
          : `Use ${ADDON_NAMES[engine]} ${compatible.version}.`,
      retry: 'never',
    },
  ]
}
