import { digest } from '../../canonical.ts'
import { addonRelease, minorOf, runsOn } from '../../catalog/catalog.ts'
import { readVersion } from '../../catalog/kubernetes-version.ts'
import type { ProblemFields } from '../../model/problem.ts'
import { getOwn, type PlanContext } from '../context.ts'

const UPGRADE_GUIDE = 'https://docs.cilium.io/en/stable/operations/upgrade/'

/**
 * The minor of Cilium whose Gateway API comes with a policy that refuses the definitions of those before.
 * @see https://github.com/kubernetes-sigs/gateway-api/releases/tag/v1.5.0
 */
const NO_WAY_BACK = 20

/** Cilium is tested on the way from one minor to the next and back, and on no other. @see {@link UPGRADE_GUIDE} */
export function checkCiliumUpgrade({ spec, blueprint, facts }: PlanContext): readonly ProblemFields[] {
  const { cni } = spec.network
  const component = blueprint.components.find(({ name }) => name === 'cilium')
  // What somebody has changed by hand since it was applied stays as it is.
  const stays = component !== undefined && getOwn(facts.kubernetes?.components ?? {}, 'cilium') === digest(component)
  if (cni.kind !== 'cilium' || stays) return []
  const text = facts.kubernetes?.cilium ?? ''
  // Its versions are numbered like those of Kubernetes.
  const [running, wanted] = [readVersion(text), readVersion(cni.version)]
  if (running === undefined || wanted === undefined) return []
  if (running.minor >= NO_WAY_BACK && wanted.minor < NO_WAY_BACK && changesGatewayApi(blueprint, facts))
    return [
      {
        code: 'plan.gateway-api-stays',
        what: `Cilium ${cni.version} needs an older Gateway API than the one that is there, which lets no older one in`,
        where: 'spec.network.cni.version',
        remedy: `Stay with Cilium 1.${running.minor}, or leave \`gatewayApi\` out as well.`,
        retry: 'never',
      },
    ]
  if (Math.abs(wanted.minor - running.minor) <= 1) return []
  const way = Math.sign(wanted.minor - running.minor)
  const next = `1.${running.minor + way}`
  const kubernetes = minorOf(spec.kubernetes.version)
  const release = addonRelease('cilium', next)
  return [
    {
      code: 'plan.cilium-skips-a-minor',
      what: `Cilium ${text} runs and the spec asks for ${cni.version}; Cilium goes one minor at a time, up and back`,
      where: 'spec.network.cni.version',
      remedy:
        release !== undefined && runsOn(release, kubernetes)
          ? `Ask for ${release.version} first, and for ${cni.version} when that is done.`
          : `Cilium ${next} comes next, and this release has none for Kubernetes ${kubernetes}: take Cilium to 1.${wanted.minor - way} yourself, one minor after the other (${UPGRADE_GUIDE}), and then merge this.`,
      retry: 'later',
    },
  ]
}

function changesGatewayApi(blueprint: PlanContext['blueprint'], facts: PlanContext['facts']): boolean {
  const wanted = blueprint.components.find(({ name }) => name === 'gateway-api')
  const there = getOwn(facts.kubernetes?.components ?? {}, 'gateway-api')
  return wanted !== undefined && there !== undefined && there !== digest(wanted)
}
