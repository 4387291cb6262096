import { removeMachine } from '../../../core/parser/edit/machine-ranges.ts'
import { builtSpec } from '../../../core/spec/built-spec.ts'
import type { CommandSpec } from '../../command.ts'
import { EDIT_COMMAND, editCluster, type EditOptions } from '../../workspace/edit-cluster.ts'

export const nodeRemove: CommandSpec<EditOptions> = {
  ...EDIT_COMMAND,
  arguments: '<cluster> <machine>',
  argumentText: ['Cluster name', 'Machine name'],
  details:
    'Changes only the cluster file. The machine is drained and removed when the change is applied, which needs the approval that the policy sets for destructive changes. A range such as `w-{1..5}` is shortened or split, and its other machines keep their ids and addresses.',
  run: (call) =>
    editCluster(call, ({ text, spec }) => {
      if (spec !== undefined) builtSpec(spec)
      return removeMachine(text, (call.args[1] ?? '').toLowerCase())
    }),
}
