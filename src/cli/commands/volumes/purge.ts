import { purgeVolume } from '../../../../runner/index.ts'
import { visible } from '../../../core/report/escape.ts'
import type { CommandSpec } from '../../command.ts'
import { assertCanPrompt, confirm } from '../../output/confirm.ts'
import { withNamedCluster } from './connect.ts'
import { unlessInterrupted } from './interrupted.ts'

const IF_INTERRUPTED = 'A purge that has started continues. `slipway volumes list` shows its state.'

export const volumesPurge: CommandSpec<{ readonly yes?: boolean }> = {
  arguments: '<cluster> <volume>',
  argumentText: ['Cluster name', 'Name of the PersistentVolume'],
  options: [['--yes', 'Skip the confirmation prompt']],
  details:
    'Sets the reclaim policy back to `Delete`, and waits up to three minutes for the provisioner to delete the data. This cannot be undone. It refuses a volume that is in use, whose storage another volume names, or that you set to `Retain` yourself.',
  output: "{ cluster: string, volume: string, outcome: 'purged' | 'declined' }",
  exits: { 0: 'the volume was deleted', 1: 'error, or the purge was declined or has not finished', 130: 'interrupted' },
  run: (call) =>
    unlessInterrupted(call, IF_INTERRUPTED, () =>
      withNamedCluster(call, async (lan) => {
        const { args, options, terminal, print, json } = call
        const [cluster, volume] = [lan.spec.name, args[1] ?? '']
        const outcome = await purgeVolume(await lan.kube(), {
          cluster,
          volume,
          clock: lan.clock,
          // Reading `interrupted` takes over Ctrl-C, so defer it until after the prompt.
          get signal() {
            return terminal.interrupted
          },
          async confirm({ claim, size, sharedWith }) {
            print(visible(`This permanently deletes the data of ${claim} in ${volume} (${size}).\n`))
            if (sharedWith !== undefined)
              print(visible(`Slipway cannot tell whether ${sharedWith} names the same storage. Check that first.\n`))
            if (options.yes === true) return true
            assertCanPrompt(call, 'volume.not-confirmed', 'Pass --yes to delete the data.')
            return confirm(terminal, 'Delete it?')
          },
        })
        json({ cluster, volume, outcome })
        print(outcome === 'purged' ? `✔ ${visible(volume)} was deleted.\n` : 'Nothing was changed.\n')
        return outcome === 'purged' ? 0 : 1
      }),
    ),
}
