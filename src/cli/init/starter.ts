import {
  addressCount,
  type HostAnswers,
  machineCount,
  STARTER,
  type StarterAnswers,
  starterCluster,
  type StarterHost,
  starterOnHosts,
} from '../../../templates/starters/cluster.ts'
import type { ClusterSpec } from '../../core/spec/cluster-spec.ts'
import { formatAddress, parseAddress, parseInterface, subnetOf } from '../../core/base/ipv4.ts'
import { hostOrAddress, userName } from '../../core/spec/notation.ts'
import { knownHostKey } from '../workspace/known-host-key.ts'
import { resolveSshLogin } from '../workspace/ssh-config.ts'
import { type StarterRunner, starterRunner, starterRunnerForHosts } from '../workspace/starter-runner.ts'
import { parseVirtualAddress, shapeFlags, shapeOf, type ShapeOptions } from './cluster-shape.ts'
import { freeAddress, freeId } from './free-ranges.ts'
import { InvalidHost, invalidOption } from './invalid-option.ts'
import { ownPublicKey } from './own-key.ts'

export interface StarterOptions extends ShapeOptions {
  readonly pool?: string
  readonly vlan?: string
  readonly port?: string
  readonly sshKey?: string
  readonly engine?: string
  readonly host?: readonly string[]
  readonly distribution?: string
  readonly connection?: string
  readonly node?: string
  /** Chosen by `slipway setup`; not an option of the command line. */
  readonly nodes?: readonly string[]
  readonly storage?: string
  readonly imageStorage?: string
  readonly bridge?: string
  readonly endpoint?: string | undefined
  readonly gateway?: string
  readonly firstAddress?: string
  readonly firstId?: string
}

/** Where the user's own files are. */
interface UserFiles {
  readonly cwd: string
  readonly home: string | undefined
  /** A file to use instead of the user's `known_hosts`. */
  readonly knownHosts: string | undefined
}

interface Starter extends StarterRunner {
  /** The text of `cluster.yaml`, with backups encrypted to these recipients. */
  cluster(recovery: readonly string[] | undefined): string
  /** What the user should know about the generated files. */
  readonly notes: readonly string[]
}

/** @param others - The repository's other clusters, whose VM ids and addresses are taken. */
export function starterOf(
  name: string,
  given: StarterOptions,
  others: readonly ClusterSpec[],
  files: UserFiles,
): Starter {
  const engine = given.engine ?? STARTER.engine
  if (engine !== 'flux' && engine !== 'argocd' && engine !== 'fleet')
    throw invalidOption(`"${engine}" is not a supported GitOps engine`, 'Use flux, argocd or fleet.')
  if (!/^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/.test(name))
    throw invalidOption(
      `"${name}" is not a valid cluster name`,
      'Use lower-case letters, digits and hyphens, at most 63.',
    )
  const distribution = given.distribution?.toLowerCase() ?? 'kubeadm'
  if (distribution !== 'kubeadm' && distribution !== 'k3s')
    throw invalidOption(`"${given.distribution}" is not a supported distribution`, 'Use kubeadm or k3s.')
  const virtual = parseVirtualAddress(given.endpoint ?? '')
  const endpoint = virtual === undefined ? undefined : formatAddress(virtual)
  if (given.endpoint !== undefined && endpoint === undefined)
    throw invalidOption(
      `"${given.endpoint}" is not a valid address`,
      'Pass --endpoint an unused IPv4 address, such as 10.4.0.10.',
    )
  if (given.host !== undefined) {
    const vmOption =
      Object.entries({ '--pool': given.pool, '--vlan': given.vlan, '--ssh-key': given.sshKey }).find(
        ([, value]) => value !== undefined,
      )?.[0] ?? shapeFlags(given)[0]
    if (vmOption !== undefined)
      throw invalidOption(`${vmOption} applies only to Proxmox VMs`, `Remove ${vmOption} or --host.`)
    const hosts = given.host.map((text) => hostOf(text, given.port, files.knownHosts))
    const answers: HostAnswers = { name, engine, distribution, hosts, endpoint }
    const names = hosts.map(({ address }) => address).filter((address) => parseAddress(address) === undefined)
    return {
      cluster: (recovery) => starterOnHosts({ ...answers, ...(recovery && { recovery }) }),
      ...starterRunnerForHosts(answers),
      notes: [
        ...hosts.flatMap(({ note }) => note ?? []),
        ...(names.length === 0
          ? []
          : [
              `Add the address or network of ${names.join(', ')} to allow.hosts in runner.yaml. The runner checks the address that a name resolves to.`,
            ]),
      ],
    }
  }
  if (given.port !== undefined)
    throw invalidOption('--port requires --host', 'Remove --port. The VMs that Slipway creates listen on port 22.')
  const own = ownPublicKey(given.sshKey, files.cwd, files.home)
  const answers = {
    ...answersOf({ name, engine }, given, others),
    distribution,
    endpoint,
    ...(own && { authorizedKey: own.key }),
  } as const
  return {
    cluster: (recovery) => starterCluster({ ...answers, ...(recovery && { recovery }) }),
    ...starterRunner(answers),
    notes: own === undefined ? [] : [`The key in ${own.file} may log in to the VMs as the user slipway, with sudo.`],
  }
}

type Named = Pick<StarterAnswers, 'name' | 'engine'>

function hostOf(
  text: string,
  defaultPort: string | undefined,
  knownHosts: string | undefined,
): StarterHost & { readonly note?: string } {
  if (/:.*:/.test(text))
    throw new InvalidHost(
      `"${text}" is an IPv6 address, but IPv6 is not supported`,
      'Use an IPv4 address or a host name.',
    )
  const [, user, host = '', portText = defaultPort] = /^(?:([^@]+)@)?([^@:]+)(?::(.+))?$/.exec(text) ?? []
  const port =
    portText === undefined ? undefined : integerOf(portText, 65_535, 'SSH port', (...args) => new InvalidHost(...args))
  const login = resolveSshLogin({ host, user, port })
  if (!hostOrAddress.safeParse(login.address).success || (user !== undefined && !userName.safeParse(user).success))
    throw new InvalidHost(
      `"${text}" is not a valid host address`,
      'Use the form 192.168.1.20, ada@192.168.1.20 or ada@mini.lan:2222, or an alias from ~/.ssh/config.',
    )
  return {
    address: login.address,
    ...(login.user === undefined ? {} : { user: login.user }),
    ...(login.port === 22 ? {} : { port: login.port }),
    hostKey: knownHostKey(login, knownHosts),
    ...(login.note === undefined ? {} : { note: login.note }),
  }
}

function integerOf(text: string, max: number, what: string, invalid = invalidOption): number {
  if (/^[0-9]+$/.test(text) && Number(text) >= 1 && Number(text) <= max) return Number(text)
  throw invalid(`"${text}" is not a valid ${what}`, `Use a number from 1 to ${max}.`)
}

function poolOf(text: string | undefined): string | undefined {
  if (text === undefined) return STARTER.pool
  if (text === 'none') return undefined
  if (/^[A-Za-z][\w.-]*(?:\/[\w.-]+){0,2}$/.test(text)) return text
  throw invalidOption(
    `"${text}" is not the name of a Proxmox pool`,
    'Use a name such as slipway or infra/k8s. LoadBalancer addresses go in `components.metallb` in the spec.',
  )
}

function answersOf({ name, engine }: Named, given: StarterOptions, others: readonly ClusterSpec[]): StarterAnswers {
  const word = (text: string | undefined, fallback: string): string => {
    if (text !== undefined && !/^[A-Za-z0-9][\w.-]{0,62}$/.test(text))
      throw invalidOption(`"${text}" is not a valid name`, 'Use letters, digits, dots, hyphens and underscores.')
    return text ?? fallback
  }
  const shape = shapeOf(given)
  const firstAddress = given.firstAddress ?? freeAddress(others, addressCount(shape, given.endpoint))
  if (firstAddress.toLowerCase() === 'dhcp')
    throw invalidOption('DHCP is not supported for VMs', `Pass a static address such as ${STARTER.firstAddress}.`)
  const first = parseInterface(firstAddress)
  if (first === undefined)
    throw invalidOption(
      `"${firstAddress}" is not an address with a prefix length`,
      `Use the form ${STARTER.firstAddress}.`,
    )
  const gateway = given.gateway ?? formatAddress(subnetOf(first.address, first.prefix).base + 1)
  if (parseAddress(gateway) === undefined)
    throw invalidOption(`"${gateway}" is not a valid address`, `Use the form ${STARTER.gateway}.`)
  const id = Number(given.firstId ?? freeId(others, STARTER.firstId, machineCount(shape)))
  if (!Number.isInteger(id) || id < 100 || id + machineCount(shape) - 1 > 999_999_999)
    throw invalidOption(`"${given.firstId}" is not a valid VM id`, 'Proxmox accepts 100 to 999999999.')
  return {
    name,
    connection: word(given.connection, STARTER.connection),
    node: word(given.node, STARTER.node),
    shape,
    ...(given.nodes && { nodes: given.nodes.map((node) => word(node, STARTER.node)) }),
    storage: word(given.storage, STARTER.storage),
    imageStorage: word(given.imageStorage, STARTER.imageStorage),
    bridge: word(given.bridge, STARTER.bridge),
    pool: poolOf(given.pool),
    ...(given.vlan === undefined ? {} : { vlan: integerOf(given.vlan, 4094, 'VLAN tag') }),
    gateway,
    firstAddress,
    firstId: id,
    engine,
  }
}
