// Values that fit the schema, but that kubeadm, the API server, Git or a load balancer would reject or misapply.
import { RE2JS, RE2JSException } from 're2js'
import type { FileProblem } from '../../base/problem.ts'
import { distributionOf } from '../../distributions/index.ts'
import { type Check, type Draft, problemAt } from '../../spec/draft.ts'
import { servicePool, withoutEdges } from '../../derived/exposure.ts'
import { type NumberRange, numbersOf, overlap, parseAddress, parseSubnet, rangeOf } from '../../base/ipv4.ts'
import { dnsLabel, hostName } from '../../spec/notation.ts'
import type { Path } from '../../spec/source-text.ts'

export const upstream: Check = (draft) => [
  ...networkSizes(draft),
  ...specialAddresses(draft),
  ...nodeNames(draft),
  ...nodeKeys(draft),
  ...poolRanges(draft),
  ...announcingInterfaces(draft),
  ...branch(draft),
  ...bucket(draft),
]

function rejected(draft: Draft, path: Path, what: string, remedy: string, at?: 'key'): readonly FileProblem[] {
  return [problemAt(draft, path, ['compat.upstream', what, remedy], at)]
}

/** The cluster's DNS service gets the tenth address. */
const SMALLEST_SERVICE_PREFIX = 28
/** The controller manager divides a network into at most 2¹⁶ node ranges, which are /24. */
const LARGEST_POD_PREFIX = 8

function networkSizes(draft: Draft): readonly FileProblem[] {
  const { pods, services } = draft.spec.network
  const servicePrefix = parseSubnet(services)?.prefix ?? 16
  const largest = distributionOf(draft.spec).spec.largestServicePrefix ?? 0
  return [
    ...(servicePrefix > SMALLEST_SERVICE_PREFIX || servicePrefix < largest
      ? rejected(
          draft,
          ['spec', 'network', 'services'],
          servicePrefix < largest
            ? `the service network ${services} is larger than the /${largest} that ${draft.spec.kubernetes.distribution} allows`
            : `the service network ${services} is too small: cluster DNS needs its tenth address`,
          `Set \`network.services\` to a network from /12 to /${SMALLEST_SERVICE_PREFIX}, such as 10.96.0.0/16.`,
        )
      : []),
    ...((parseSubnet(pods)?.prefix ?? 16) < LARGEST_POD_PREFIX
      ? rejected(
          draft,
          ['spec', 'network', 'pods'],
          `the pod network ${pods} is larger than the /${LARGEST_POD_PREFIX} that Kubernetes can divide among nodes`,
          'Set `network.pods` to a smaller network, such as 10.244.0.0/16.',
        )
      : []),
  ]
}

const block = (cidr: string): NumberRange => rangeOf(parseSubnet(cidr) ?? { base: 0, prefix: 32 })

/** The API server rejects these in the endpoints of a Service, including its own. */
const SPECIAL = [
  { name: 'unspecified', range: block('0.0.0.0/32') },
  { name: 'link-local', range: block('169.254.0.0/16') },
  { name: 'multicast', range: block('224.0.0.0/4') },
  { name: 'broadcast', range: block('255.255.255.255/32') },
]
const LOOPBACK = { name: 'loopback', range: block('127.0.0.0/8') }

function specialAddresses(draft: Draft): readonly FileProblem[] {
  const networks = (['pods', 'services'] as const).flatMap((field) => {
    const cidr = draft.spec.network[field]
    const kind = [...SPECIAL, LOOPBACK].find(({ range }) => overlap(range, block(cidr)))?.name
    const remedy = `Set \`network.${field}\` to an unused private network.`
    return kind === undefined
      ? []
      : rejected(draft, ['spec', 'network', field], `${cidr} contains ${kind} addresses`, remedy)
  })
  const machines = draft.spec.machines.flatMap((machine) => {
    const number = parseAddress(machine.address) ?? -1
    const kind = SPECIAL.find(({ range }) => overlap(range, { first: number, last: number }))?.name
    const what = `the address ${machine.address} of "${machine.name}" is ${kind}, which Kubernetes rejects for a node`
    return kind === undefined ? [] : rejected(draft, draft.addressPath(machine), what, "Use the machine's LAN address.")
  })
  return [...networks, ...machines]
}

/** The schema checks a range as written. Its names can still be too long, or start or end with a hyphen. */
function nodeNames(draft: Draft): readonly FileProblem[] {
  return draft.spec.machines.flatMap((machine) =>
    dnsLabel.safeParse(machine.name).success
      ? []
      : problemAt(
          draft,
          [...draft.placeOf(machine), 'name'],
          [
            'compat.node-name',
            `the range expands to "${machine.name}", which is not a valid node name`,
            'Use at most 63 characters, and no hyphen at the start or the end.',
          ],
        ),
  )
}

const CONTROL_PLANE_LABEL = 'node-role.kubernetes.io/control-plane'

function nodeKeys(draft: Draft): readonly FileProblem[] {
  const entries = new Map(draft.spec.machines.map((machine) => [draft.placeOf(machine).join('.'), machine]))
  return [...entries.values()].flatMap((machine) => {
    const path = draft.placeOf(machine)
    const prefix = (key: string, place: Path): readonly FileProblem[] =>
      !key.includes('/') || hostName.safeParse(key.split('/')[0]).success
        ? []
        : rejected(
            draft,
            place,
            `the prefix of "${key}" is not a DNS name`,
            'Use a prefix such as example.org/.',
            'key',
          )
    return [
      ...Object.keys(machine.labels).flatMap((key) => prefix(key, [...path, 'labels', key])),
      ...machine.taints.flatMap(({ key }, i) => prefix(key, [...path, 'taints', i])),
      ...(machine.role === 'worker' && Object.hasOwn(machine.labels, CONTROL_PLANE_LABEL)
        ? rejected(
            draft,
            [...path, 'labels', CONTROL_PLANE_LABEL],
            `this label would make Kubernetes tools treat the worker "${machine.name}" as a control plane`,
            'Remove the label, or set `role: control-plane`.',
            'key',
          )
        : []),
    ]
  })
}

/** MetalLB rejects a pool whose ranges overlap, and Cilium disables it. */
function poolRanges(draft: Draft): readonly FileProblem[] {
  const { spec } = draft
  const place = spec.components.metallb === undefined ? ['network', 'cni', 'loadBalancer'] : ['components', 'metallb']
  const ranges = servicePool(spec)
  return ranges.flatMap((range, i) => {
    const path = ['spec', ...place, 'addresses', i]
    const earlier = ranges.slice(0, i).findIndex((other) => overlap(numbersOf(other), numbersOf(range)))
    if (earlier >= 0)
      return rejected(draft, path, `this range overlaps entry ${earlier + 1} of "addresses"`, 'List each address once.')
    if (withoutEdges(spec, range) !== undefined) return []
    const what = `${range.from} is the network or broadcast address of the LAN`
    return rejected(draft, path, what, 'Set `addresses` to unused host addresses outside the DHCP range.')
  })
}

/** Cilium ignores an announcement policy with an invalid pattern, so no address would be announced. */
function announcingInterfaces(draft: Draft): readonly FileProblem[] {
  const { cni } = draft.spec.network
  return (cni.kind === 'cilium' ? (cni.loadBalancer?.interfaces ?? []) : []).flatMap((pattern, i) => {
    try {
      RE2JS.compile(pattern)
      return []
    } catch (error) {
      if (!(error instanceof RE2JSException)) throw error
      const path = ['spec', 'network', 'cni', 'loadBalancer', 'interfaces', i]
      return rejected(draft, path, `"${pattern}" is not a regular expression`, 'Use RE2 syntax, such as ^eth[0-9]+$.')
    }
  })
}

/** What git-check-ref-format(1) forbids in a branch name. */
const INVALID_BRANCH = /[\p{Cc} ~^:?*[\\]|\.\.|@\{|\/\/|(?:^|\/)\.|\.lock(?:\/|$)|^[-/]|[./]$/u

function branch(draft: Draft): readonly FileProblem[] {
  const { gitops } = draft.document.spec
  const name = 'repository' in gitops ? gitops.repository?.branch : undefined
  if (name === undefined || !INVALID_BRANCH.test(name)) return []
  return rejected(
    draft,
    ['spec', 'gitops', 'repository', 'branch'],
    `Git does not allow "${name}" as the name of a branch`,
    'Set `branch` to one existing branch, such as main.',
  )
}

/** Upper case and underscores are allowed, because older AWS buckets and some other servers have them. */
function bucket(draft: Draft): readonly FileProblem[] {
  const name = draft.spec.backup?.etcd.s3?.bucket
  if (name === undefined || /^[\w.:-]+$/.test(name)) return []
  return rejected(
    draft,
    ['spec', 'backup', 'etcd', 's3', 'bucket'],
    `"${name}" is not the name of an S3 bucket`,
    'Set `bucket` to the name alone, without s3://, a path or spaces.',
  )
}
