import { type Check, problemAt } from '../../spec/draft.ts'

/** An entry for a machine in the spec would apply to its later removal, when nobody thinks of it any more. */
export const discardVolumes: Check = (draft) =>
  draft.spec.machines
    .filter(({ name }) => Object.hasOwn(draft.spec.discardVolumes ?? {}, name))
    .map(({ name }) =>
      problemAt(
        draft,
        ['spec', 'discardVolumes', name],
        [
          'spec.discard-volumes',
          `"${name}" is in \`discardVolumes\` and in \`machines\``,
          'Remove this entry. Add it only in the change that removes the machine.',
        ],
      ),
    )
