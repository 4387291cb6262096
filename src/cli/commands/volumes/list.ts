import { listLeftovers, listVolumes } from '../../../../runner/index.ts'
import type { CommandSpec } from '../../command.ts'
import { leftoverTable, volumesText } from '../../output/volumes.ts'
import { withNamedCluster } from './connect.ts'

export const volumesList: CommandSpec<Readonly<Record<string, never>>> = {
  arguments: '<cluster>',
  argumentText: 'Name of a running cluster',
  details:
    'Shows the former claim, size, node and expiry of each volume, and counts the bound volumes that are not protected. Also shows unfinished moves, and the outdated copies that moves have left. See [Restore a deleted volume](../how-to/restore-a-volume.md). Changes nothing.',
  output:
    "{ cluster: string, retention?: { days: number, exemptClasses: string[] }, protected: number, unprotected: number, released: { name, state: 'retained' | 'restoring' | 'purging', claim?, size, storageClass, node?, releasedAt?, expiresAt?, shortLived?: true, sharedWith?, succeeded?: true, purgeStartedAt?, diskPressure?: true }[], moving?: { name, claim?, from, to }[], leftovers?: { volume, claim?, node, path }[] }",
  exits: { 0: 'the volumes were listed', 1: 'error' },
  run: (call) =>
    withNamedCluster(call, async (lan) => {
      const cluster = lan.spec.name
      const { facts, released } = await listVolumes(await lan.kube())
      const all = { protected: 0, unprotected: 0, retainedByNode: {}, ...facts, released }
      const { retainedByNode: _, ...listed } = all
      call.print(volumesText(cluster, all, lan.clock.now()))
      if (released.length === 0) call.print('  No volume has lost its claim.\n')
      const leftovers = await listLeftovers(await lan.kube())
      if (leftovers.length > 0)
        call.print(
          `  Moves have left these outdated copies:\n${leftoverTable(leftovers)}  → to delete them: slipway volumes clean ${cluster} VOLUME\n`,
        )
      call.json({ cluster, ...listed, ...(leftovers.length > 0 && { leftovers }) })
      return 0
    }),
}
