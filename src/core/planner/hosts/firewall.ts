// Whether a host's own firewall admits the cluster's traffic.
import { overlap, parseSubnet, rangeOf } from '../../base/ipv4.ts'
import type { HostFirewall, HostNeeds, UnmetRequirement } from '../../model/facts/host-requirements.ts'
import type { FirewallRule } from '../../model/steps/host.ts'

/** Keeps the command short enough for a message. The next inspection names the rest. */
const MAX_SOURCES = 30

const COMMANDS: Readonly<Record<HostFirewall['name'], (sources: readonly string[]) => string>> = {
  ufw: (sources) => `for from in ${sources.join(' ')}; do ufw allow from $from; done`,
  firewalld: (sources) =>
    `firewall-cmd --permanent --zone=trusted ${sources.map((from) => `--add-source=${from}`).join(' ')} && firewall-cmd --reload`,
  iptables: (sources) => `iptables -I INPUT -s ${sources.join(',')} -j ACCEPT && netfilter-persistent save`,
}

export function blockingFirewall(
  machine: string,
  { name, lines }: HostFirewall,
  { inbound, pods }: Pick<HostNeeds, 'inbound' | 'pods'>,
): UnmetRequirement | undefined {
  const rules = name === 'firewalld' ? zoneRules(lines.slice(1), lines[0] ?? '') : lines
  const blocked = inbound.flatMap((rule) =>
    rule.from.filter((from) => !mayPass(rules, { ...rule, from, pods: from === pods })),
  )
  if (blocked.length === 0) return undefined
  const sources = [...new Set([pods, ...blocked])].slice(0, MAX_SOURCES)
  return {
    code: 'host.firewall',
    what: `${name} on ${machine} blocks traffic from the cluster's pods or nodes`,
    remedy: `Run as root on ${machine}: \`${COMMANDS[name](sources)}\`.`,
  }
}

interface Traffic extends Pick<FirewallRule, 'protocol' | 'ports'> {
  readonly from: string
  readonly pods: boolean
}

/**
 * True if rules in `iptables -S` format may accept the traffic. A correct firewall must never be rejected, so DROP
 * rules and unknown match conditions are ignored.
 */
function mayPass(rules: readonly string[], traffic: Traffic, chain = 'INPUT'): boolean {
  return rules.some((rule) => {
    if (rule === `-P ${chain} ACCEPT`) return true
    if (!rule.startsWith(`-A ${chain} `) || !matches(rule, traffic)) return false
    const target = / -[jg] (\S+)/.exec(rule)?.[1] ?? ''
    return target === 'ACCEPT' || mayPass(rules, traffic, target)
  })
}

/** Interfaces through which pods reach their node. */
const POD_INTERFACES = /^(cni|cilium|lxc|veth)/
const NODE_INTERFACES = /^(?!lo$|tailscale)/

function matches(rule: string, { protocol, ports, from, pods }: Traffic): boolean {
  if (rule.includes(' ! ')) return true
  const option = (name: string): string | undefined => new RegExp(` ${name} (\\S+)`).exec(rule)?.[1]
  const [source, origin] = [parseSubnet(option('-s') ?? ''), parseSubnet(from)]
  const inputInterface = option('-i')
  return (
    (source === undefined || origin === undefined || overlap(rangeOf(source), rangeOf(origin))) &&
    (inputInterface === undefined || (pods ? POD_INTERFACES : NODE_INTERFACES).test(inputInterface)) &&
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

/** Translates the output of `firewall-cmd --list-all-zones` into iptables rules. */
function zoneRules(lines: readonly string[], defaultZone: string): readonly string[] {
  const zones = lines.join('\n').split(/\n(?=\S)/)
  return zones.flatMap((zone) => {
    const values = (name: string): readonly string[] =>
      (new RegExp(`^ +${name}: (.+)$`, 'm').exec(zone)?.[1] ?? '').split(' ').filter((word) => word !== '')
    const sources = [
      ...values('sources').map((source) => ` -s ${source}`),
      ...values('interfaces').map((name) => ` -i ${name}`),
      // The default zone receives all traffic that matches no other zone.
      ...(zone.split(/\s/)[0] === defaultZone ? [''] : []),
    ]
    const open = values('target')[0] === 'ACCEPT' || /kube|\trule /.test(zone)
    const what = open
      ? ['']
      : values('ports').map((port) => port.replace('-', ':').replace(/^(.*)\/(.*)$/, ' -p $2 --dport $1'))
    return ['-P INPUT DROP', ...sources.flatMap((from) => what.map((to) => `-A INPUT${from}${to} -j ACCEPT`))]
  })
}
