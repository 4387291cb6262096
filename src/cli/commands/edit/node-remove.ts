import { removeMachine } from '../../../core/parser/edit/machine-ranges.ts'
import type { CommandSpec } from '../../command.ts'
import { EDIT_COMMAND, type EditOptions } from '../../workspace/edit-cluster.ts'
import { editMachines } from './edit-machines.ts'

export const nodeRemove: CommandSpec<EditOptions> = {
  ...EDIT_COMMAND,
  arguments: '<cluster> <machine>',
  argumentText: ['Cluster name', 'Machine name'],
  details:
    'Changes only the cluster file. The machine is drained and removed when the change is applied, which needs the approval that the policy sets for destructive changes. A range such as `w-{1..5}` is shortened or split, and its other machines keep their ids and addresses.',
  run: (call) => editMachines(call, ({ text }) => ({ text: removeMachine(text, (call.args[1] ?? '').toLowerCase()) })),
}
