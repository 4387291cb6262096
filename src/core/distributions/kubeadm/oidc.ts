import { oidcFlags } from '../../settings/access.ts'
import { isMember, type MachineView, type PlanContext } from '../../planning/context.ts'
import type { PlanDraft } from '../../planning/draft.ts'
import { apiOutage, apiResponds, clusterOr } from '../../model/facts/observations.ts'

/**
 * Changes one API server at a time and stores the flags last, as for feature gates. The flags are managed from the first
 * spec that sets `access.oidc` until they have been removed again, so flags that were set by hand are left alone.
 */
export function planOidc({ spec, facts, machines }: PlanContext, draft: PlanDraft): void {
  const flags = oidcFlags(spec)
  const observed = clusterOr(facts, 'as-new')?.oidc
  if ((observed === undefined && flags.length === 0) || apiOutage(facts) !== undefined) return
  const desired = flags.join(' ')
  // Joins and upgrades write the stored flags into the manifest, so a change to those concerns every control plane.
  const isStale = (observed?.stored ?? '') !== desired
  const differs = (view: MachineView): boolean =>
    isMember(view) && view.host.state === 'present' && (view.host.value.oidc ?? '') !== desired
  const outdated = machines.filter(
    (view) =>
      view.machine.role === 'control-plane' && !view.skipped && apiResponds(facts) && (isStale || differs(view)),
  )
  const oidc = spec.access?.oidc
  const effect = oidc === undefined ? 'without OIDC' : `and trusts ${oidc.issuer} for client ${oidc.clientId}`
  for (const view of outdated) {
    const { machine, target, mark } = view
    draft.add({
      id: `set-oidc/${machine.name}`,
      step: { kind: 'set-oidc', target, mark, cluster: spec.name, flags },
      after: draft.leaves,
      machine: machine.name,
      impact: isMember(view) ? 'restart' : 'nothing',
      summary: `kube-apiserver restarts ${effect}`,
      uses: [`etcd:${spec.name}`],
    })
  }
  if (observed !== undefined && observed.interrupted !== true && outdated.length === 0) return
  draft.add({
    id: `store-oidc/${spec.name}`,
    step: { kind: 'store-oidc', cluster: spec.name, flags },
    after: draft.leaves,
    impact: !apiResponds(facts) ? 'nothing' : 'live',
    summary: `OIDC ${oidc === undefined ? 'turned off' : `issuer ${oidc.issuer} stored`} for joins and upgrades`,
  })
}
