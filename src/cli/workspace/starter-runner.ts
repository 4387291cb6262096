import { type HostAnswers, STARTER, type StarterAnswers } from '../../../templates/starters/cluster.ts'
import { formatAddress, parseAddress, parseInterface } from '../../core/spec/ipv4.ts'
import { runnerYaml } from './runner-yaml.ts'

const STATE = '.slipway'

export interface StarterRunner {
  /** The text of `runner.example.yaml`, which allows exactly what the starter cluster needs. */
  readonly runner: string
  /** The entries to add to an existing `runner.yaml`, by field. */
  readonly allowed: Readonly<Record<string, string>>
}

export function starterRunner(answers: StarterAnswers): StarterRunner {
  const { name, firstId, vlan, pool } = answers
  const first = parseInterface(answers.firstAddress)?.address ?? 0
  const vmids = `${firstId}-${firstId + 2}`
  const hosts = [0, 1, 2].map((step) => formatAddress(first + step))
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
        nodes: [...new Set([answers.node, ...(answers.workerNodes ?? [])])],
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
