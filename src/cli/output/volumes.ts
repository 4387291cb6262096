import type { Leftover } from '../../../runner/index.ts'
import type { ReleasedVolume, VolumeFacts } from '../../core/model/facts.ts'
import { visible } from '../../core/report/escape.ts'
import {
  describeExpiry,
  describeProtection,
  moveWarnings,
  restoreCommand,
  volumeWarnings,
} from '../../core/report/volumes.ts'
import { table } from './table.ts'

/** Formats the protection of a cluster's volumes, and those that have lost their claims. */
export function volumesText(cluster: string, facts: VolumeFacts, now: number): string {
  const { released } = facts
  const summary = `${facts.unprotected > 0 ? '!' : ' '} ${describeProtection(facts)}\n${moveWarnings(cluster, facts).map(warningText).join('')}`
  if (released.length === 0) return summary
  const restorable = released.filter(({ state }) => state !== 'purging')
  const [only] = restorable
  const command = only && restoreCommand(cluster, restorable.length === 1 ? only : { ...only, name: 'VOLUME' })
  return [
    summary,
    '! These volumes have lost their claims:\n',
    volumeTable(released, now),
    command === undefined ? '' : `  → to get the data back: ${visible(command)}\n`,
    ...volumeWarnings(cluster, released, now).map(warningText),
  ].join('')
}

/** Formats the expired volumes that `slipway apply` offers to purge. */
export function dueVolumesText(cluster: string, due: readonly ReleasedVolume[], now: number): string {
  return [
    '\n! Apart from the plan, applying purges these expired volumes, which permanently deletes their data:\n',
    volumeTable(due, now),
    `  → to keep one: slipway volumes keep ${cluster} VOLUME --for 30d\n`,
  ].join('')
}

export function leftoverTable(leftovers: readonly Leftover[]): string {
  const rows = leftovers.map(({ volume, claim = '', node, path }) => [volume, claim, node, path])
  return table([['volume', 'claim', 'node', 'directory'], ...rows])
}

function warningText({ what, remedy }: { readonly what: string; readonly remedy: string }): string {
  return `! ${visible(what)}\n  → ${visible(remedy)}\n`
}

function volumeTable(volumes: readonly ReleasedVolume[], now: number): string {
  const rows = volumes.map((volume) => [
    volume.name,
    volume.claim ?? '',
    volume.size ?? '',
    volume.node ?? '',
    describeExpiry(volume, now),
  ])
  return table([['volume', 'claim', 'size', 'node', 'expires'], ...rows])
}
