import { digest } from '../../base/canonical.ts'
import { getOwn } from '../../base/records.ts'
import { addonRelease, minorOf, runsOn } from '../../catalog/catalog.ts'
import { readVersion } from '../../catalog/kubernetes-version.ts'
import type { ProblemFields } from '../../base/problem.ts'
import type { PlanContext } from '../../planning/context.ts'
import { observeCluster } from '../../model/facts/observations.ts'
import { ifPresent } from '../../base/observed.ts'

const UPGRADE_GUIDE = 'https://docs.cilium.io/en/stable/operations/upgrade/'

/**
 * From this Cilium minor on, the Gateway API includes an admission policy that rejects older CRDs.
 * @see https://github.com/kubernetes-sigs/gateway-api/releases/tag/v1.5.0
 */
const GATEWAY_API_POLICY_MINOR = 20

/** Cilium tests upgrades and rollbacks only between consecutive minors. @see {@link UPGRADE_GUIDE} */
export function checkCiliumUpgrade({ spec, blueprint, facts }: PlanContext): readonly ProblemFields[] {
  const { cni } = spec.network
  const component = blueprint.components.find(({ name }) => name === 'cilium')
  // If the component is not applied again, a manual version change is left as it is.
  const unchanged =
    component !== undefined &&
    getOwn(ifPresent(observeCluster(facts))?.components ?? {}, 'cilium') === digest(component)
  if (cni.kind !== 'cilium' || unchanged) return []
  const text = ifPresent(observeCluster(facts))?.cilium ?? ''
  // Cilium's versions have the same form as Kubernetes versions.
  const [running, desired] = [readVersion(text), readVersion(cni.version)]
  if (running === undefined || desired === undefined) return []
  if (
    running.minor >= GATEWAY_API_POLICY_MINOR &&
    desired.minor < GATEWAY_API_POLICY_MINOR &&
    changesGatewayApi(blueprint, facts)
  )
    return [
      {
        code: 'plan.gateway-api-stays',
        what: `Cilium ${cni.version} needs an older Gateway API than the installed one, which rejects downgrades`,
        where: 'spec.network.cni.version',
        remedy: `Keep Cilium 1.${running.minor}, or also remove \`gatewayApi\`.`,
        retry: 'never',
      },
    ]
  if (Math.abs(desired.minor - running.minor) <= 1) return []
  const direction = Math.sign(desired.minor - running.minor)
  const next = `1.${running.minor + direction}`
  const kubernetes = minorOf(spec.kubernetes.version)
  const release = addonRelease('cilium', next)
  return [
    {
      code: 'plan.cilium-skips-a-minor',
      what: `the cluster runs Cilium ${text}, but the spec sets ${cni.version}; Cilium can be upgraded or rolled back only one minor at a time`,
      where: 'spec.network.cni.version',
      remedy:
        release !== undefined && runsOn(release, kubernetes)
          ? `Apply ${release.version} first, then ${cni.version}.`
          : `The next minor is Cilium ${next}, which Slipway does not support on Kubernetes ${kubernetes}. Move Cilium to 1.${desired.minor - direction} by hand, one minor at a time (${UPGRADE_GUIDE}), then merge this.`,
      retry: 'later',
    },
  ]
}

function changesGatewayApi(blueprint: PlanContext['blueprint'], facts: PlanContext['facts']): boolean {
  const desired = blueprint.components.find(({ name }) => name === 'gateway-api')
  const observed = getOwn(ifPresent(observeCluster(facts))?.components ?? {}, 'gateway-api')
  return desired !== undefined && observed !== undefined && observed !== digest(desired)
}
