import { keepVolumeOf } from '../../../../runner/index.ts'
import { DAY_MS } from '../../../core/base/duration.ts'
import { formatMinute } from '../../../core/base/instant.ts'
import { Problem } from '../../../core/base/problem.ts'
import { NEVER } from '../../../core/model/retention.ts'
import { visible } from '../../../core/report/escape.ts'
import { daysSpelling } from '../../../core/spec/normalize/amounts.ts'
import { days } from '../../../core/spec/notation.ts'
import type { CommandSpec } from '../../command.ts'
import { withNamedCluster } from './connect.ts'

interface KeepOptions {
  readonly for?: string
  readonly forever?: boolean
}

export const volumesKeep: CommandSpec<KeepOptions> = {
  arguments: '<cluster> <volume>',
  argumentText: ['Cluster name', 'Name of the PersistentVolume'],
  options: [
    ['--for <days>', 'Keep it at least this long from now, such as `30d`'],
    ['--forever', 'Keep it until you purge it'],
  ],
  details:
    'Works on a released volume and on a bound one that Slipway protects. It never moves an expiry earlier; `slipway volumes purge` deletes a kept volume. In the output, `keptUntil` is `null` for a volume that never expires.',
  output: '{ cluster: string, volume: string, keptUntil: string | null }',
  exits: { 0: 'the volume is kept at least that long', 1: 'error' },
  async run(call) {
    const forMs = requestedPeriod(call.options)
    return withNamedCluster(call, async (lan, config) => {
      const [cluster, volume] = [lan.spec.name, call.args[1] ?? '']
      const until = await keepVolumeOf(config, lan, { volume, forMs })
      call.json({ cluster, volume, keptUntil: until === NEVER ? null : until })
      call.print(
        `✔ ${visible(volume)} is kept ${until === NEVER ? 'for good' : `at least until ${formatMinute(until)}`}.\n`,
      )
      return 0
    })
  },
}

/** @returns `undefined` for `--forever`. */
function requestedPeriod({ for: period, forever = false }: KeepOptions): number | undefined {
  if (forever && period === undefined) return undefined
  const parsed = days.safeParse(daysSpelling.read(period) ?? period).data
  if (!forever && parsed !== undefined) return Number.parseInt(parsed, 10) * DAY_MS
  throw new Problem({
    code: 'cli.option',
    what:
      forever || period === undefined
        ? 'pass either --for or --forever'
        : `--for "${period}" is not a period in whole days`,
    remedy: 'Use --for with 1d to 9999d, such as --for 30d, or --forever.',
    retry: 'never',
  })
}
