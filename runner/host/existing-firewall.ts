import { Problem } from '../../src/core/model/problem.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { overlap, parseSubnet, rangeOf } from '../../src/core/spec/ipv4.ts'
import type { FirewallRule } from '../../src/core/model/steps/host.ts'
import { vitalRules } from '../../templates/machines/kubeadm/firewall.ts'

/** The problem with a firewall behind which no cluster comes up, by what {@link OWNERS_FIREWALL} said of it. */
export function blockingFirewallProblem(said: string, spec: ClusterSpec, name: string): Problem | undefined {
  const machine = spec.machines.find((one) => one.name === name)
  if (machine === undefined) return undefined
  const linesOf = (program: string): readonly string[] =>
    said.split('\n').flatMap((line) => (line.startsWith(`${program} `) ? [line.slice(program.length + 1)] : []))
  const ufw = linesOf('ufw')
  const [zone, ...zones] = linesOf('firewalld')
  const rules = zone === undefined ? ufw : zoneRules(zones, zone)
  if (rules.length === 0) return undefined
  const shut = vitalRules(spec, machine).flatMap((rule) =>
    rule.from.filter((from) => !mayPass(rules, { ...rule, from, pods: from === spec.network.pods })),
  )
  if (shut.length === 0) return undefined
  const sources = [...new Set([spec.network.pods, ...shut])]
  const command =
    zone === undefined
      ? `for from in ${sources.join(' ')}; do ufw allow from $from; done`
      : `firewall-cmd --permanent --zone=trusted ${sources.map((from) => `--add-source=${from}`).join(' ')} && firewall-cmd --reload`
  return new Problem({
    code: 'host.firewall',
    what: `${zone === undefined ? 'ufw' : 'firewalld'} on ${name} keeps pods or nodes of the cluster out`,
    where: name,
    remedy: `As root on ${name}: \`${command}\`. Then comment \`/slipway apply\`.`,
    retry: 'later',
  })
}

interface Caller extends Pick<FirewallRule, 'protocol' | 'ports'> {
  readonly from: string
  readonly pods: boolean
}

/**
 * Whether rules, as `iptables -S` prints them, may let somebody in. In doubt they do: nobody whose rules are right is to be
 * stopped, so one that drops does not count, nor does what a rule asks for beyond this.
 */
function mayPass(rules: readonly string[], caller: Caller, chain = 'INPUT'): boolean {
  return rules.some((rule) => {
    if (rule === `-P ${chain} ACCEPT`) return true
    if (!rule.startsWith(`-A ${chain} `) || !concerns(rule, caller)) return false
    const target = / -[jg] (\S+)/.exec(rule)?.[1] ?? ''
    return target === 'ACCEPT' || mayPass(rules, caller, target)
  })
}

/** Interfaces by which pods reach their machine. */
const OF_PODS = /^(cni|cilium|lxc|veth)/
const OF_NODES = /^(?!lo$|tailscale)/

function concerns(rule: string, { protocol, ports, from, pods }: Caller): boolean {
  if (rule.includes(' ! ')) return true
  const option = (name: string): string | undefined => new RegExp(` ${name} (\\S+)`).exec(rule)?.[1]
  const [source, own] = [parseSubnet(option('-s') ?? ''), parseSubnet(from)]
  const by = option('-i')
  return (
    (source === undefined || own === undefined || overlap(rangeOf(source), rangeOf(own))) &&
    (by === undefined || (pods ? OF_PODS : OF_NODES).test(by)) &&
    [undefined, 'all', protocol].includes(option('-p')) &&
    (option('--ctstate') ?? 'NEW').includes('NEW') &&
    // Multicast.
    !/^2(2[4-9]|3\d)\./.test(option('-d') ?? '') &&
    (option('--dports?') ?? ports).split(',').some((range) => {
      const [first = 0, last = first] = range.split(':').map(Number)
      return first <= Number(ports) && Number(ports) <= last
    })
  )
}

/** Zones of firewalld, as `--list-all-zones` prints them, in the words of iptables. */
function zoneRules(lines: readonly string[], normal: string): readonly string[] {
  const zones = lines.join('\n').split(/\n(?=\S)/)
  return zones.flatMap((zone) => {
    const words = (name: string): readonly string[] =>
      (new RegExp(`^ +${name}: (.+)$`, 'm').exec(zone)?.[1] ?? '').split(' ').filter((word) => word !== '')
    const who = [
      ...words('sources').map((source) => ` -s ${source}`),
      ...words('interfaces').map((name) => ` -i ${name}`),
      // Whoever is in no other one.
      ...(zone.split(/\s/)[0] === normal ? [''] : []),
    ]
    const open = words('target')[0] === 'ACCEPT' || /kube|\trule /.test(zone)
    const what = open
      ? ['']
      : words('ports').map((port) => port.replace('-', ':').replace(/^(.*)\/(.*)$/, ' -p $2 --dport $1'))
    return ['-P INPUT DROP', ...who.flatMap((from) => what.map((to) => `-A INPUT${from}${to} -j ACCEPT`))]
  })
}
