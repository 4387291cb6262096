import type { HostFirewall, HostInspection } from '../../../src/core/model/facts/host-requirements.ts'

const FIREWALLS: readonly HostFirewall['name'][] = ['ufw', 'firewalld', 'iptables']
/** Bounds on what a host can put into a message. */
const MAX_CHARACTERS = 100
const MAX_NAMES = 20

/** Host output is untrusted. */
const plain = (text: string): string => text.slice(0, MAX_CHARACTERS).replaceAll(/[^\w./+ -]/g, '?')
const words = (text: string): readonly string[] => text.split(' ').filter((word) => word !== '')

/**
 * Parses the output of `scripts/inspect.sh`.
 * @param ran - The runner's clock before and after the script, in epoch milliseconds.
 */
export function parseInspection(stdout: string, ran: { readonly from: number; readonly to: number }): HostInspection {
  const lines = stdout.split('\n')
  const all = (key: string): readonly string[] =>
    lines.flatMap((line) => (line.startsWith(`${key}=`) ? [line.slice(key.length + 1)] : []))
  const names = (key: string): readonly string[] => all(key).slice(0, MAX_NAMES).map(plain)
  const text = (key: string): string | undefined => names(key).find((value) => value !== '')
  const number = (key: string): number | undefined =>
    /^[1-9]\d*$/.test(text(key) ?? '') ? Number(text(key)) : undefined
  const [id, time, memoryKiB] = [text('os'), number('time'), number('memory')]
  const [directory, fileSystem] = [text('image-directory'), text('file-system')]
  const [[packages], [ports]] = [all('packages'), all('ports')]
  const [images, kubelet] = [freePercent(text('image-space')), freePercent(text('kubelet-space'))]
  const resolver = text('resolver')
  return {
    isMember: text('member') === 'yes',
    os: id === undefined ? undefined : { id, version: text('version') ?? '', arch: text('arch') ?? '' },
    kernel: text('kernel') ?? 'unknown',
    container: text('container'),
    withheld: names('withheld'),
    cgroups: cgroupsOf(all),
    // A slow login must not count as skew.
    clockSkewSeconds: time && time - Math.min(Math.max(time, ran.from / 1_000), ran.to / 1_000),
    cores: number('cores'),
    memoryMiB: memoryKiB && Math.floor(memoryKiB / 1024),
    imageStore: directory === undefined || fileSystem === undefined ? undefined : { directory, fileSystem },
    freePercent: images === undefined || kubelet === undefined ? undefined : { images, kubelet },
    resolver: resolver === undefined ? undefined : { file: resolver, nameservers: all('nameserver') },
    zfsVersion: text('zfs'),
    missingModules: names('missing-module'),
    conflictingPackages: packages === undefined ? undefined : installed(packages),
    listeningPorts: ports === undefined ? undefined : words(ports).map((port) => Number.parseInt(port, 16)),
    firewalls:
      text('firewall') === 'unreadable'
        ? undefined
        : FIREWALLS.map((name) => ({ name, lines: all(name) })).filter((firewall) => firewall.lines.length > 0),
    otherKubernetes: text('kubernetes'),
  }
}

/** @param space - A file system's size and its available space. */
function freePercent(space = ''): number | undefined {
  const [, size, available] = /^([1-9]\d*) (-?\d+)$/.exec(space) ?? []
  return size === undefined ? undefined : (100 * Number(available)) / Number(size)
}

function cgroupsOf(all: (key: string) => readonly string[]): HostInspection['cgroups'] {
  const unified = all('cgroup2')[0] ?? all('cgroup2-elsewhere').find((list) => words(list).includes('memory'))
  if (unified !== undefined) return { version: 2, controllers: words(unified) }
  const controllers = all('cgroup1')
  return controllers.length === 0 ? undefined : { version: 1, controllers }
}

/** @param packages - Words of the form `status:name`. */
function installed(packages: string): readonly string[] {
  return words(packages)
    .filter((word) => !/^(not-installed|config-files):/.test(word))
    .slice(0, MAX_NAMES)
    .map((word) => plain(word.slice(word.indexOf(':') + 1)))
}
