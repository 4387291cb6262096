import { cleanVolume } from '../../../../runner/index.ts'
import type { CommandSpec } from '../../command.ts'
import { assertCanPrompt, confirm } from '../../output/confirm.ts'
import { leftoverTable } from '../../output/volumes.ts'
import { namedBuiltCluster } from './connect.ts'
import { unlessInterrupted } from './interrupted.ts'

export const volumesClean: CommandSpec<{ readonly yes?: true }> = {
  arguments: '<cluster> <volume>',
  argumentText: ['Cluster name', 'Name of the PersistentVolume'],
  options: [['--yes', 'Skip the confirmation prompt']],
  details:
    'Deletes the directories that `slipway volumes list` shows as outdated copies of the volume. This cannot be undone. It refuses a directory that a volume or a pod on that node uses.',
  output: '{ cluster: string, deleted: { volume, claim?, node, path }[] }',
  exits: { 0: 'the copies were deleted', 1: 'error, or the deletion was declined', 130: 'interrupted' },
  run: (call) =>
    unlessInterrupted(call, 'Run the same command again.', async () => {
      const { args, options, terminal, print, json } = call
      const request = await namedBuiltCluster(call)
      const deleted = await cleanVolume(request, args[1] ?? '', async (leftovers) => {
        print(`This permanently deletes these outdated copies:\n${leftoverTable(leftovers)}`)
        if (options.yes === true) return true
        assertCanPrompt(call, 'volume.not-confirmed', 'Pass --yes to delete them.')
        return await confirm(terminal, 'Delete them?')
      })
      json({ cluster: request.spec.name, deleted })
      print(deleted.length === 0 ? 'Nothing was changed.\n' : '✔ Deleted.\n')
      return deleted.length === 0 ? 1 : 0
    }),
}
