import { canonical } from '../base/canonical.ts'
import { count } from '../base/count.ts'
import type { Component } from '../model/component.ts'
import { describeWindow } from '../policy/maintenance-window.ts'
import type { BuiltSpec, ClusterSpec } from '../spec/cluster-spec.ts'
import { inlineCode, plainText } from './escape.ts'
import { versionChange } from './plan-summary.ts'

/** A change to a component that the GitOps engine installs. No step of a plan shows it. */
export interface ComponentChange {
  readonly name: string
  readonly change: 'adds' | 'changes' | 'removes'
  /** Such as `37.1.0`, or `37.1.0 → 38.0.0`. */
  readonly version?: string
}

export function componentChanges(
  before: readonly Component[],
  after: readonly Component[],
): readonly ComponentChange[] {
  const byName = (components: readonly Component[]): ReadonlyMap<string, Component> =>
    new Map(
      components
        .filter(({ owner, source }) => owner === 'engine' && source.from !== 'path')
        .map((one) => [one.name, one]),
    )
  // The version of objects that Slipway renders itself means nothing to the reader.
  const versionOf = ({ source }: Component): string | undefined =>
    source.from === 'chart' || source.from === 'url' ? source.version : undefined
  const [old, now] = [byName(before), byName(after)]
  return [
    ...[...now].flatMap(([name, component]): readonly ComponentChange[] => {
      const [was, version] = [old.get(name), versionOf(component)]
      if (was === undefined) return [{ name, change: 'adds', ...(version !== undefined && { version }) }]
      if (canonical(was.source) === canonical(component.source)) return []
      const from = versionOf(was)
      const isUpgrade = from !== undefined && version !== undefined && from !== version
      return [{ name, change: 'changes', ...(isUpgrade && { version: `${from} → ${version}` }) }]
    }),
    ...[...old.keys()].filter((name) => !now.has(name)).map((name) => ({ name, change: 'removes' as const })),
  ]
}

/** The most names in one phrase of a headline. */
const MAX_HEADLINE_NAMES = 3
/** The most names in one line of a comment. */
const MAX_LISTED = 40

function phrase(verb: string, names: readonly string[], noun: string): readonly string[] {
  if (names.length === 0) return []
  return [`${verb} ${names.length > MAX_HEADLINE_NAMES ? count(names.length, noun) : names.join(' and ')}`]
}

const VERBS = ['removes', 'adds', 'changes'] as const

/** For a headline: `adds traefik`, or `traefik 37.1.0 → 38.0.0`. */
export function componentPhrases(changes: readonly ComponentChange[]): readonly string[] {
  const upgrades = changes.filter(({ change, version }) => change === 'changes' && version !== undefined)
  const named = upgrades.length < MAX_HEADLINE_NAMES ? upgrades : []
  const others = VERBS.flatMap((verb) =>
    phrase(
      verb,
      changes.filter((one) => one.change === verb && !named.includes(one)).map(({ name }) => name),
      'component',
    ),
  )
  return [...others, ...named.map(({ name, version = '' }) => `${name} ${plainText(version)}`)]
}

function listed(items: readonly string[]): string {
  const more = items.length - MAX_LISTED
  return `${items.slice(0, MAX_LISTED).join(', ')}${more > 0 ? ` and ${more} more` : ''}`
}

export function componentSection(changes: readonly ComponentChange[]): string {
  const clauses = VERBS.flatMap((verb) => {
    const items = changes
      .filter(({ change }) => change === verb)
      .map(({ name, version }) => `${inlineCode(name)}${version === undefined ? '' : ` ${plainText(version)}`}`)
    return items.length === 0 ? [] : `${verb} ${listed(items)}`
  })
  return clauses.length === 0 ? '' : `**Components:** the GitOps engine ${clauses.join('; ')}.`
}

/** A change to when nodes may restart. It takes effect with the merge, and no step of a plan shows it. */
export interface MaintenanceChange {
  /** For a headline. */
  readonly phrase: string
  /** Set if unattended updates run after the merge: `from 02:00 to 05:00 UTC on sun`. */
  readonly unattendedWindow?: string
}

export function maintenanceChange(before: ClusterSpec | undefined, after: ClusterSpec): MaintenanceChange | undefined {
  if (before === undefined) return undefined
  const [old, now] = [before, after].map(({ upgrades: { window } }) => window && describeWindow(window))
  const isUnattended = after.upgrades.unattended === true
  const runs = isUnattended && now !== undefined ? { unattendedWindow: now } : {}
  if (isUnattended !== (before.upgrades.unattended === true))
    return { phrase: `turns ${isUnattended ? 'on' : 'off'} unattended updates`, ...runs }
  if (old === now) return undefined
  if (now === undefined) return { phrase: 'removes the maintenance window' }
  return { phrase: old === undefined ? 'sets a maintenance window' : 'changes the maintenance window', ...runs }
}

export function maintenanceSection(change: MaintenanceChange | undefined): string {
  return change?.unattendedWindow === undefined
    ? ''
    : `**Unattended updates:** after the merge, nodes are drained and may reboot, one at a time and without a pull request, ${change.unattendedWindow}. If that window is open, this starts at once.`
}

/** The difference between two versions of a cluster file. It is all that is known of a fork's effect on a cluster. */
export interface SpecChanges {
  /** Such as `Kubernetes 1.36 → 1.37`. */
  readonly upgrade?: string
  readonly maintenance?: MaintenanceChange
  readonly destroys: boolean
  readonly machines: Readonly<Record<(typeof VERBS)[number], readonly string[]>>
}

/** @param before - If it is unknown, no machine is named. */
export function specChanges(before: ClusterSpec | undefined, after: ClusterSpec): SpecChanges {
  const texts = ({ machines }: ClusterSpec): ReadonlyMap<string, string> =>
    new Map(machines.map((machine) => [machine.name, canonical(machine)]))
  const [old, now] = [texts(before ?? after), texts(after)]
  const [from, to] = [before?.kubernetes?.version, after.kubernetes?.version]
  const maintenance = maintenanceChange(before, after)
  return {
    ...(maintenance && { maintenance }),
    ...(from !== undefined && to !== undefined && from !== to && { upgrade: `Kubernetes ${versionChange(from, to)}` }),
    destroys: after.lifecycle === 'destroy',
    machines: {
      removes: [...old.keys()].filter((name) => !now.has(name)),
      adds: [...now.keys()].filter((name) => !old.has(name)),
      changes: [...now].filter(([name, text]) => (old.get(name) ?? text) !== text).map(([name]) => name),
    },
  }
}

export function specPhrases({ upgrade, maintenance, destroys, machines }: SpecChanges): readonly string[] {
  return [
    ...(destroys ? ['sets lifecycle to destroy'] : []),
    ...(upgrade === undefined ? [] : [upgrade]),
    ...(maintenance === undefined ? [] : [maintenance.phrase]),
    ...VERBS.flatMap((verb) => phrase(verb, machines[verb], 'machine')),
  ]
}

/** Destructive changes come first. */
export function specSection({ destroys, machines: { removes, adds, changes } }: SpecChanges): string {
  const line = (label: string, names: readonly string[]): readonly string[] =>
    names.length === 0 ? [] : [`${label} ${listed(names.map((name) => inlineCode(name)))}.`]
  return [
    ...(destroys ? ['**`lifecycle: destroy` asks to destroy the cluster and its data.**'] : []),
    ...line('**Removes these machines, whose data would be lost:**', removes),
    ...line('**Adds machines:**', adds),
    ...line('**Changes machines:**', changes),
  ].join('\n\n')
}

/** For a pull request that takes back `lifecycle: destroy` after the cluster was destroyed. */
export function rebuildSection(cluster: string): string {
  return `**${inlineCode(cluster)} was destroyed, so this builds an empty cluster.** To get the old one back, restore a backup from this branch before you merge: ${inlineCode(`slipway backup restore ${cluster}`)}. A backup of the cluster does not hold the data of its volumes.`
}

/** The settings of a new cluster that are hard to change once it is built. */
export type ClusterOutline = Pick<BuiltSpec, 'kubernetes' | 'machines' | 'endpoint' | 'network'>

/** The most machines whose addresses are listed. */
const MAX_ADDRESSES = 12

export function outlineSection({ kubernetes, machines, endpoint, network }: ClusterOutline): string {
  const named = machines
    .slice(0, MAX_ADDRESSES)
    .map(({ name, address }) => `${inlineCode(name)} ${inlineCode(address)}`)
  const more = machines.length > named.length ? ` and ${machines.length - named.length} more` : ''
  return [
    `- **Kubernetes** ${inlineCode(kubernetes.version)} with ${kubernetes.distribution}, API at ${inlineCode(`${endpoint.host}:${endpoint.port}`)}`,
    `- **Addresses:** ${named.join(', ')}${more}; pods ${inlineCode(network.pods)}, services ${inlineCode(network.services)}`,
  ].join('\n')
}
