import {
  addressCount,
  type HostAnswers,
  machineCount,
  STARTER,
  STARTER_SHAPE,
  type StarterAnswers,
} from '../../../templates/starters/cluster.ts'
import { formatAddress, parseAddress, parseInterface, subnetOf } from '../../core/base/ipv4.ts'
import { runnerYaml } from './runner-yaml.ts'

const STATE = '.slipway'

/** VMs that can be added to a cluster before its `runner.yaml` needs an edit. */
export const SPARE_VMS = 7

export interface StarterRunner {
  /** The text of `runner.example.yaml`, which allows the starter cluster and leaves room for more VMs. */
  readonly runner: string
  /** The entries to add to an existing `runner.yaml`, by field. */
  readonly allowed: Readonly<Record<string, string>>
}

export function starterRunner(answers: StarterAnswers): StarterRunner {
  const { name, firstId, vlan, pool, shape = STARTER_SHAPE } = answers
  const { address: first = 0, prefix = 32 } = parseInterface(answers.firstAddress) ?? {}
  const vmids = `${firstId}-${firstId + machineCount(shape) - 1 + SPARE_VMS}`
  const broadcast = subnetOf(first, prefix).base + 2 ** (32 - prefix) - 1
  const taken = [answers.gateway, answers.endpoint ?? ''].map(parseAddress)
  const following = Array.from(
    { length: SPARE_VMS + taken.length },
    (_, step) => first + addressCount(shape, answers.endpoint) + step,
  )
  const spare = following.filter((address) => address < broadcast && !taken.includes(address))
  const own = Array.from({ length: machineCount(shape) }, (_, step) => first + step)
  const hosts = [...own, ...spare.slice(0, SPARE_VMS)].map(formatAddress)
  return {
    runner: runnerYaml({
      state: STATE,
      clusters: [name],
      connections: {
        [answers.connection]: {
          kind: 'proxmox',
          url: 'https://pve1.example:8006',
          tokenFile: `${STATE}/proxmox-token`,
          tls: { check: 'fingerprint', sha256: Array.from({ length: 32 }, () => '00').join(':') },
        },
      },
      allow: {
        vmids: [vmids],
        nodes: [...new Set([answers.node, ...(answers.nodes ?? [])])],
        storages: [...new Set([answers.storage, answers.imageStorage])],
        bridges: [answers.bridge],
        vlans: vlan === undefined ? [] : [vlan],
        pools: pool === undefined ? [] : [pool],
        hosts,
      },
    }),
    allowed: {
      clusters: `[${name}]`,
      vmids: `['${vmids}']`,
      hosts: `[${hosts.join(', ')}]`,
      ...(vlan === undefined ? {} : { vlans: `[${vlan}]` }),
      ...(pool === undefined || pool === STARTER.pool ? {} : { pools: `[${pool}]` }),
    },
  }
}

/** Like {@link starterRunner}, for existing hosts. */
export function starterRunnerForHosts({ name, hosts }: HostAnswers): StarterRunner {
  const addresses = hosts.map(({ address }) => address).filter((address) => parseAddress(address) !== undefined)
  return {
    runner: runnerYaml({ state: STATE, clusters: [name], allow: { hosts: addresses } }),
    allowed: { clusters: `[${name}]`, hosts: `[${addresses.join(', ')}]` },
  }
}
