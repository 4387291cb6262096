import { parse } from 'yaml'
import type { SimHost } from '../host.ts'
import { isOption } from './options.ts'

const FOLDER = '/etc/rancher/k3s'

/** Option values as lists of strings: `true`, a single value, or several. */
export type K3sSettings = Readonly<Record<string, readonly string[]>>

/**
 * Reads `config.yaml`, then `config.yaml.d` in name order. A later key replaces an earlier one; `key+` appends to a
 * list.
 * @returns The settings, or K3s's error message if they are invalid. @see
 * https://docs.k3s.io/installation/configuration#configuration-file
 */
export function readSettings(host: SimHost, role: 'server' | 'agent'): K3sSettings | string {
  const paths = [
    `${FOLDER}/config.yaml`,
    ...host.disk
      .names(`${FOLDER}/config.yaml.d`)
      .filter((name) => /\.ya?ml$/.test(name))
      .toSorted()
      .map((name) => `${FOLDER}/config.yaml.d/${name}`),
  ]
  const settings: Record<string, readonly string[]> = {}
  for (const path of paths) {
    const source = host.disk.text(path)
    if (source === undefined) continue
    const values = parse(source) as Record<string, unknown> | null
    for (const [key, value] of Object.entries(values ?? {})) {
      if (!isOption(role, key)) return `flag provided but not defined: -${key}`
      const bare = key.replace(/\+$/, '')
      settings[bare] = [...(bare === key ? [] : (settings[bare] ?? [])), ...words(value)]
    }
  }
  return settings
}

const words = (value: unknown): readonly string[] =>
  Array.isArray(value)
    ? value.map((one: unknown) => (typeof one === 'string' ? one : JSON.stringify(one)))
    : typeof value === 'string'
      ? value.split(',')
      : [JSON.stringify(value)]

/**
 * Options that must match on all servers, in addition to `disable: servicelb`. @see
 * https://docs.k3s.io/cli/server#critical-configuration-values and `CriticalControlArgs` in
 * https://github.com/k3s-io/k3s/blob/master/pkg/daemons/config/types.go
 */
const CRITICAL = [
  'agent-token',
  'cluster-cidr',
  'cluster-dns',
  'cluster-domain',
  'disable-cloud-controller',
  'disable-helm-controller',
  'disable-network-policy',
  'egress-selector-mode',
  'embedded-registry',
  'flannel-backend',
  'flannel-external-ip',
  'flannel-ipv6-masq',
  'secrets-encryption',
  'secrets-encryption-provider',
  'service-cidr',
  'supervisor-metrics',
]

export function criticalSettings(settings: K3sSettings): string {
  const servicelb = settings['disable']?.includes('servicelb') === true
  return JSON.stringify([servicelb, ...CRITICAL.map((name) => settings[name] ?? null)])
}
