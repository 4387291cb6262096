import { getOwn } from '../../../src/core/base/records.ts'
import type { HostFacts, KubernetesFacts } from '../../../src/core/model/facts.ts'
import type { Finding } from '../../../src/core/health/finding.ts'
import { Problem } from '../../../src/core/base/problem.ts'
import { listNames } from '../../../src/core/base/name-list.ts'
import { refusedLoginRemedy } from '../../../src/core/planner/preflight/login.ts'
import type { Machine } from '../../../src/core/spec/cluster-spec.ts'
import { type ClusterLan, hasMachines, type Lan } from '../../lan/lan.ts'
import { hostFacts } from '../../facts/host-facts.ts'
import { inheritedVmFacts } from '../../facts/inherited-vms.ts'
import { kubeFacts } from '../../facts/kube-facts.ts'
import { type Check, type Diagnosis, failedCheck, mapHosts } from './check.ts'
import { certificates } from './checks/certificates.ts'
import { engineSync } from './checks/engine-sync.ts'
import { gpus } from './checks/gpus.ts'
import { ports } from './checks/ports.ts'
import { services } from './checks/services.ts'
import { sops } from './checks/sops.ts'
import { tailnet } from './checks/tailnet.ts'
import { diagnoseImported } from './diagnose-imported.ts'
import type { Power } from '../../lan/provider.ts'
import { providersByKind } from '../../providers/index.ts'
import { isInThisCluster } from '../../../src/core/model/membership.ts'

const API_REMEDY = 'The API needs most of the control planes, so fix what is reported about them first.'

/** Causes come before their effects. */
const CHECKS: Readonly<Record<string, Check>> = {
  tailnet,
  services,
  ports,
  certificates,
  GitOps: engineSync,
  SOPS: sops,
  GPUs: gpus,
}

/** Checks a running cluster and changes nothing in it. Without its credentials, only the login to its VMs is checked. */
export async function* diagnoseCluster(lan: ClusterLan): AsyncGenerator<Finding> {
  const { spec } = lan
  if (spec.lifecycle === 'destroy') return
  const named = (finding: Finding): Finding => ({ ...finding, about: `${spec.name} ${finding.about}` })
  if (!hasMachines(lan)) {
    for await (const finding of diagnoseImported(lan)) yield named(finding)
    return
  }
  if (lan.keys.kubeconfig() === undefined) {
    yield* await refusedVms(lan)
    return
  }
  await lan.distribution.facts.refreshCredentials(lan)
  const [cluster, hosts] = await Promise.all([
    kubeFacts(lan).catch((error: unknown) => failedCheck('API', error, API_REMEDY)),
    mapHosts(spec.machines, async (machine) => {
      const host = await hostFacts(spec, machine, lan)
      return { machine, host, power: host?.reachable === true ? undefined : await readPower(machine, lan) }
    }),
  ])
  const { kubernetes, gitops } = 'about' in cluster ? {} : cluster
  if ('about' in cluster) yield named(cluster)
  const faults = hosts.flatMap((one) => nodeFault(spec.name, one, kubernetes) ?? [])
  yield* faults.map(named)
  if (kubernetes !== undefined && faults.length === 0)
    yield named({ about: 'nodes', state: 'fine', what: 'every node is Ready and reachable over SSH' })
  const diagnosis: Diagnosis = {
    lan,
    gitops,
    members: hosts.flatMap(({ machine, host }) =>
      isInThisCluster(host) ? [{ machine, host, node: getOwn(kubernetes?.nodes ?? {}, machine.name) }] : [],
    ),
    api: kubernetes && { lan, kube: await lan.kube(), signal: new AbortController().signal, progress: () => undefined },
  }
  for (const [about, check] of Object.entries(CHECKS))
    yield* (await check(diagnosis).catch((error: unknown) => [failedCheck(about, error)])).map(named)
}

/** Existing hosts are left to their provider's checks. */
async function refusedVms(lan: Lan): Promise<readonly Finding[]> {
  const { spec } = lan
  const refused = await mapHosts(spec.machines, async (machine) => {
    const host = await inheritedVmFacts(spec, machine, lan).catch((error: unknown) => {
      // The provider's checks report a broken connection.
      if (!(error instanceof Problem)) throw error
    })
    return host?.loginRefused === true ? [machine.name] : []
  })
  if (refused.flat().length === 0) return []
  return [
    {
      about: `${spec.name} login`,
      state: 'problem',
      what: `the runner's SSH login is refused on ${listNames(refused.flat())}, created for another runner's key`,
      remedy: refusedLoginRemedy(spec.name, (await lan.keys.site()).publicKey),
    },
  ]
}

/** The provider's checks report why a power state is unknown. An existing host has none. */
function readPower(machine: Machine, lan: Lan): Promise<Power | 'unknown' | undefined> {
  return lan.providers[machine.kind].power(machine, lan).catch((error: unknown) => {
    if (!(error instanceof Problem)) throw error
    return 'unknown' as const
  })
}

function nodeFault(
  cluster: string,
  { machine, host, power }: { machine: Machine; host: HostFacts | undefined; power: Power | 'unknown' | undefined },
  kubernetes: KubernetesFacts | undefined,
): Finding | undefined {
  const { name } = machine
  const about = 'nodes'
  const state = machine.optional ? 'warning' : 'problem'
  const node = getOwn(kubernetes?.nodes ?? {}, name)
  if (kubernetes !== undefined && node === undefined)
    return { about, state: 'warning', what: `${name} has not joined`, remedy: `See \`slipway plan ${cluster}\`.` }
  if (power !== 'unknown' && power?.isRunning === false)
    return {
      about,
      state,
      what: `the VM of ${name} is stopped on ${power.node}`,
      remedy: machine.optional
        ? 'Start it in Proxmox. A run skips an optional machine that is off.'
        : `Start it in Proxmox, or run \`slipway apply ${cluster}\`.`,
    }
  if (host?.loginRefused === true)
    return {
      about,
      state,
      what: `${name} refuses the runner's SSH login`,
      remedy: "Add `site/key.pub` from the runner's state directory to `~/.ssh/authorized_keys` there.",
    }
  if (host?.sudoProblem !== undefined)
    return { about, state, what: host.sudoProblem.what, remedy: host.sudoProblem.remedy }
  if (host?.reachable !== true)
    return {
      about,
      state,
      what: `${name} is unreachable over SSH`,
      remedy:
        power === 'unknown'
          ? 'Proxmox did not report its VM either, so check its Proxmox node first.'
          : providersByKind[machine.kind].unreachableRemedy,
    }
  if (node?.ready === false)
    return { about, state, what: `${name} is not Ready`, remedy: `Run \`kubectl describe node ${name}\`.` }
  return undefined
}
