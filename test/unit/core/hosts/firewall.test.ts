import { expect, test } from 'vitest'
import { blueprint } from '../../../../src/blueprint/blueprint.ts'
import type { HostFirewall } from '../../../../src/core/model/facts/host-requirements.ts'
import { blockingFirewall } from '../../../../src/core/planner/hosts/firewall.ts'
import { homeSpec, host } from '../plan-spec.ts'

const spec = homeSpec({
  machines: [host('cp-1', { role: 'control-plane', address: '10.4.0.11' }), host('w-1', { address: '10.4.0.21' })],
})

/**
 * `iptables -S` output of ufw 0.36 after `ufw allow ssh` and `ufw limit 2222/tcp`, without forwarding and logging
 * rules.
 */
const UFW = `-P INPUT DROP
-P FORWARD DROP
-P OUTPUT ACCEPT
-A INPUT -j ufw-before-input
-A INPUT -j ufw-after-input
-A OUTPUT -j ufw-track-output
-A ufw-after-input -p udp -m udp --dport 137 -j ufw-skip-to-policy-input
-A ufw-before-input -i lo -j ACCEPT
-A ufw-before-input -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A ufw-before-input -p icmp -m icmp --icmp-type 8 -j ACCEPT
-A ufw-before-input -p udp -m udp --sport 67 --dport 68 -j ACCEPT
-A ufw-before-input -j ufw-not-local
-A ufw-before-input -d 224.0.0.251/32 -p udp -m udp --dport 5353 -j ACCEPT
-A ufw-before-input -j ufw-user-input
-A ufw-not-local -m addrtype --dst-type LOCAL -j RETURN
-A ufw-not-local -j DROP
-A ufw-skip-to-policy-input -j DROP
-A ufw-track-output -p tcp -m conntrack --ctstate NEW -j ACCEPT
-A ufw-user-input -p tcp -m tcp --dport 22 -j ACCEPT
-A ufw-user-input -p tcp -m tcp --dport 2222 -j ufw-user-limit-accept
-A ufw-user-limit-accept -j ACCEPT`

const FIREWALLD = `public
public (active)
  target: default
  interfaces: eth0
  sources:${' '}
  services: dhcpv6-client ssh
  ports:${' '}
  source-ports:${' '}
  rich rules:${' '}

trusted
  target: ACCEPT
  interfaces:${' '}
  sources:${' '}
  services:${' '}
  ports:${' '}
  source-ports:${' '}
  rich rules:${' '}
`

const said = (name: HostFirewall['name'], text: string): HostFirewall => ({ name, lines: text.split('\n') })
const commandFor = (firewall: HostFirewall, name = 'cp-1'): string | undefined =>
  /`(.*?)`/.exec(blockingFirewall(name, firewall, blueprint(spec).hostNeeds!(name)!)?.remedy ?? '')?.[1]

test.each([
  ['as it comes', [], '10.244.0.0/16 10.4.0.21/32'],
  ['the LAN by its interface', ['-i eth0'], '10.244.0.0/16'],
  ['pods', ['-s 10.244.0.0/16'], '10.244.0.0/16 10.4.0.21/32'],
  ['the API, and no tunnel', ['-p tcp -m tcp --dport 6443'], '10.244.0.0/16 10.4.0.21/32'],
  ['pods by their bridge, nodes by their network', ['-i cni0', '-s 10.4.0.0/24'], undefined],
  [
    'the ports that Kubernetes needs',
    ['-p tcp -m multiport --dports 80,6000:7000', '-p udp -m udp --dport 8472'],
    undefined,
  ],
  ['everybody but one', ['! -s 10.9.0.0/16'], undefined],
])('ufw that allows %s', (_, rules, shut) => {
  const text = [UFW, ...rules.map((rule) => `-A ufw-user-input ${rule} -j ACCEPT`)].join('\n')
  expect(commandFor(said('ufw', text))).toBe(
    shut === undefined ? undefined : `for from in ${shut}; do ufw allow from $from; done`,
  )
})

test('a worker needs only the tunnel, and rules that drop nothing are accepted', () => {
  expect(commandFor(said('ufw', UFW), 'w-1')).toContain('for from in 10.244.0.0/16 10.4.0.11/32;')
  expect(commandFor(said('ufw', UFW.replace('INPUT DROP', 'INPUT ACCEPT')))).toBeUndefined()
})

test('evaluates firewalld zones', () => {
  const sources = '--add-source=10.244.0.0/16 --add-source=10.4.0.21/32'
  expect(commandFor(said('firewalld', FIREWALLD))).toBe(
    `firewall-cmd --permanent --zone=trusted ${sources} && firewall-cmd --reload`,
  )
  const trusted = FIREWALLD.replace(/(trusted[^]*sources:) /, '$1 10.244.0.0/16 10.4.0.0/24')
  const open = FIREWALLD.replace('  ports: ', '  ports: 6443/tcp 8000-9000/udp')
  const rich = FIREWALLD.replace(
    'rich rules: ',
    'rich rules: \n\trule family="ipv4" source address="10.0.0.0/8" accept',
  )
  for (const text of [trusted, open, rich, FIREWALLD.replace('public', 'trusted')])
    expect(commandFor(said('firewalld', text))).toBeUndefined()
})
