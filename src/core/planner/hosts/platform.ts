// The operating system and architecture of hosts, which only their facts show.
import type { ProblemFields } from '../../base/problem.ts'
import { isMember, type MachineView, type PlanContext } from '../../planning/context.ts'
import { listNames } from '../../base/name-list.ts'
import { SUPPORTED_SYSTEMS, unsupportedFamily } from '../../spec/unsupported-os.ts'
import { isInThisCluster } from '../../model/membership.ts'
import type { HostFacts } from '../../model/facts.ts'
import type { UnmetRequirement } from '../../model/facts/host-requirements.ts'
import { ifPresent } from '../../base/observed.ts'

type Platform = NonNullable<HostFacts['os']>

const RELEASES = new Set(['debian 12', 'debian 13', 'ubuntu 22.04', 'ubuntu 24.04', 'ubuntu 26.04'])
const ARCHITECTURES = new Set(['amd64', 'arm64'])

/** Host output is untrusted. */
const plain = (text: string): string => text.replaceAll(/[^\w. -]/g, '?').trim()

/** Rejects a host that cannot become a node, before anything changes on it. */
export function checkPlatforms({ machines }: PlanContext): readonly ProblemFields[] {
  return machines.flatMap((view): readonly ProblemFields[] => {
    const { name } = view.machine
    const os = ifPresent(view.host)?.os
    const unmet = os && unsupportedPlatform(name, os)
    return unmet === undefined || isNode(view) ? [] : [{ ...unmet, where: name, retry: 'later' }]
  })
}

export function unsupportedPlatform(name: string, os: Platform): UnmetRequirement | undefined {
  const what = obstacleOf(os)
  if (what === undefined) return undefined
  const remedy = `Install ${SUPPORTED_SYSTEMS} for amd64 or arm64, or use another machine.`
  return { code: 'plan.unsupported-host', what: `"${name}" ${what}`, remedy }
}

function isNode(view: MachineView): boolean {
  return isMember(view) || isInThisCluster(ifPresent(view.host))
}

function obstacleOf({ id, version, arch }: Platform): string | undefined {
  const family = unsupportedFamily(id)
  if (family !== undefined) return `runs ${plain(`${id} ${version}`)}, but ${family} is not supported`
  return ARCHITECTURES.has(arch) ? undefined : `has the architecture ${plain(arch)}, which is not supported`
}

/** Other releases and derivatives may work, so they get a warning. */
export function platformNotes({ machines }: PlanContext): readonly string[] {
  const others = machines.flatMap(({ machine, host }) => {
    const os = ifPresent(host)?.os
    if (os === undefined) return []
    const { id, version, arch } = os
    return RELEASES.has(`${id} ${version}`) && ARCHITECTURES.has(arch)
      ? []
      : [`${machine.name} (${plain(`${id} ${version} ${arch}`)})`]
  })
  return others.length === 0
    ? []
    : [
        `The operating system of ${listNames(others)} is untested. Slipway supports ${SUPPORTED_SYSTEMS} on amd64 and arm64`,
      ]
}
