import { restoreVolume } from '../../../../runner/index.ts'
import { Problem } from '../../../core/base/problem.ts'
import { visible } from '../../../core/report/escape.ts'
import { dnsLabel, objectName } from '../../../core/spec/notation.ts'
import type { ClaimName } from '../../../core/volumes/objects.ts'
import type { CommandSpec } from '../../command.ts'
import { assertCanPrompt, confirm } from '../../output/confirm.ts'
import { withNamedCluster } from './connect.ts'
import { unlessInterrupted } from './interrupted.ts'

export const volumesRestore: CommandSpec<{ readonly to?: string; readonly yes?: boolean }> = {
  arguments: '<cluster> <volume>',
  argumentText: ['Cluster name', 'Name of the PersistentVolume'],
  options: [
    ['--to <claim>', 'The claim to bind it to, as `name` or `namespace/name` (default: its former claim)'],
    ['--yes', 'Replace an existing claim, or create the namespace of `--to`, without asking'],
  ],
  details:
    'Checks the size, class and node first, then creates the claim with its labels and annotations, and its namespace if that is gone. If the claim already exists with another volume, that volume is retained, and the claim and the pods that use it are deleted and recreated. No data is deleted. It refuses a claim that an operator owns. See [Restore a deleted volume](../how-to/restore-a-volume.md).',
  output:
    "{ cluster: string, volume: string, outcome: 'restored' | 'already-bound' | 'declined', claim: string, displaced?: string }",
  exits: { 0: 'the volume is bound to the claim', 1: 'error; run the same command to resume', 130: 'interrupted' },
  async run(call) {
    const { args, options, terminal, print, json } = call
    const volume = args[1] ?? ''
    const to = options.to === undefined ? {} : parseClaim(options.to)
    const remedy = 'No data was deleted. Run the same command again to finish the restore.'
    return unlessInterrupted(call, remedy, () =>
      withNamedCluster(call, async (lan) => {
        const cluster = lan.spec.name
        const result = await restoreVolume(await lan.kube(), {
          cluster,
          volume,
          to,
          clock: lan.clock,
          // Reading `interrupted` takes over Ctrl-C, so defer it until after the prompt.
          get signal() {
            return terminal.interrupted
          },
          async confirm({ claim, volume: other, pods }) {
            print(visible(`${claim} is bound to ${other}. That volume is retained, and the claim is recreated.\n`))
            if (pods.length > 0)
              print(
                visible(`These pods are deleted, and return only if a controller manages them: ${pods.join(', ')}\n`),
              )
            if (options.yes === true) return true
            assertCanPrompt(call, 'volume.not-confirmed', 'Pass --yes to replace the claim.')
            return confirm(terminal, 'Continue?')
          },
          async confirmNamespace(namespace) {
            print(`The namespace ${namespace} does not exist.\n`)
            if (options.yes === true) return true
            assertCanPrompt(
              call,
              'volume.not-confirmed',
              'Check the spelling of --to, or pass --yes to create the namespace.',
            )
            return confirm(terminal, 'Create it?')
          },
          progress: (text) => print(`◐ ${visible(text)}\n`),
        })
        json({ cluster, volume, ...result })
        const { outcome, claim, displaced } = result
        if (outcome === 'declined') {
          print('Nothing was changed.\n')
          return 1
        }
        print(visible(`✔ ${volume} is ${outcome === 'restored' ? '' : 'already '}bound to ${claim}.\n`))
        if (displaced !== undefined) print(visible(`  The claim's previous volume, ${displaced}, is retained.\n`))
        else if (outcome === 'restored') print('\nNext: if its workload was deleted too, put it back in Git.\n')
        return 0
      }),
    )
  },
}

function parseClaim(text: string): Partial<ClaimName> {
  const [name = '', namespace, ...more] = text.split('/').reverse()
  const isValid = objectName.safeParse(name).success && dnsLabel.optional().safeParse(namespace).success
  if (isValid && more.length === 0) return { name, ...(namespace !== undefined && { namespace }) }
  throw new Problem({
    code: 'cli.option',
    what: `--to "${text}" is not the name of a claim`,
    remedy: 'Use NAME or NAMESPACE/NAME, in lowercase letters, digits and hyphens.',
    retry: 'never',
  })
}
