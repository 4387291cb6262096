import { PLANNER } from '../../core/model/plan.ts'
import type { CommandSpec } from '../command.ts'
import { slipwayVersion } from '../version.ts'

export const version: CommandSpec<unknown> = {
  output: '{ slipway: string, planner: number, node: string }',
  exits: { 0: 'always' },
  async run({ print, json }) {
    const found = { slipway: slipwayVersion(), planner: PLANNER, node: process.version }
    print(`slipway ${found.slipway}, planner ${found.planner}, Node ${found.node}\n`)
    json(found)
    return 0
  },
}
