import type { ProblemFields } from '../base/problem.ts'
import { baseName } from '../base/paths.ts'
import { getOwn } from '../base/records.ts'
import type { Facts } from '../model/facts.ts'
import { wasCreated } from '../model/facts/observations.ts'
import type { ClusterSpec } from '../spec/cluster-spec.ts'

/** What planning one version of a cluster file gave. */
interface Planned {
  readonly spec?: ClusterSpec | undefined
  readonly problems: readonly ProblemFields[]
}

export interface RevertedCluster {
  readonly cluster: string
  readonly facts: Facts | undefined
  /** The cluster file on the default branch, and after the revert. Absent if there is none. */
  readonly current: Planned | undefined
  readonly reverted: Planned | undefined
}

const irreversible = (what: string, remedy: string): ProblemFields => ({
  code: 'revert.irreversible',
  what,
  remedy,
  retry: 'never',
})

/** Why restoring a cluster file would not restore the cluster. Problems that it already has are not the revert's. */
export function irreversibleChanges({ cluster, facts, current, reverted }: RevertedCluster): readonly ProblemFields[] {
  if (reverted === undefined)
    return [
      irreversible(
        `it added the cluster \`${cluster}\`, and deleting a cluster file removes no cluster`,
        'To remove the cluster, set `lifecycle: destroy` in its spec.',
      ),
    ]
  const isRevived = current?.spec?.lifecycle === 'destroy' && reverted.spec?.lifecycle === 'keep'
  if (isRevived && reverted.spec?.imported === undefined && facts !== undefined && !wasCreated(facts))
    return [
      irreversible(
        `the cluster \`${cluster}\` was destroyed, and a revert would build an empty cluster`,
        `To get it back, set \`lifecycle: keep\` on a branch and run \`slipway backup restore ${cluster}\` there. For an empty cluster, merge that branch instead.`,
      ),
    ]
  const lost = facts && reverted.spec ? destroyedMachines(current?.spec, reverted.spec, facts) : []
  if (lost.length > 0)
    return lost.map((name) =>
      irreversible(
        `the VM \`${name}\` of \`${cluster}\` no longer exists, and a revert cannot bring back its disks`,
        'To create an empty VM, add it to the spec yourself. Restore its data from a backup.',
      ),
    )
  const isKnown = ({ code, what }: ProblemFields): boolean =>
    current?.problems.some((known) => known.code === code && known.what === what) === true
  // The facts are those of the current spec, in which a VM that is still to be removed is a stray.
  const isReturning = ({ where }: ProblemFields): boolean =>
    reverted.spec?.machines.some(
      (machine) =>
        machine.name === where &&
        machine.kind === 'vm' &&
        facts?.strays.some(({ name, vmid }) => name === where && vmid === machine.vmid),
    ) === true
  return reverted.problems.filter((problem) => !isKnown(problem) && !isReturning(problem))
}

function destroyedMachines(current: ClusterSpec | undefined, reverted: ClusterSpec, facts: Facts): readonly string[] {
  // Without a spec nothing was destroyed, because Slipway then leaves the machines alone.
  if (current === undefined || reverted.lifecycle === 'destroy') return []
  const kept = current.lifecycle === 'destroy' ? [] : current.machines
  const exists = (name: string): boolean =>
    kept.some((machine) => machine.name === name) ||
    getOwn(facts.machines, name)?.vm !== undefined ||
    facts.strays.some((stray) => stray.name === name)
  return reverted.machines.filter((machine) => machine.kind === 'vm' && !exists(machine.name)).map(({ name }) => name)
}

const ROTATION_BRANCH = /^slipway\/(?:identity|credential)-/

const AGE_RECIPIENT = /age1[0-9a-z]+/g

const ROTATE_AGAIN =
  'Rotate it again instead, with `/slipway rotate age-key` or `/slipway rotate credentials COMPONENT`.'

/** Refuses the pull request of a rotation, which also changes the cluster outside Git. */
export function revertedRotation(headBranch: string): ProblemFields | undefined {
  if (!ROTATION_BRANCH.test(headBranch)) return undefined
  return irreversible('it rotated an age key or a credential, and the old one is no longer in use', ROTATE_AGAIN)
}

/**
 * Refuses a revert that takes a cluster's present age key out of `.sops.yaml`, as that of a rotation by hand does.
 * If the keys of an imported cluster could not be read, any recipient may be one of them.
 * @param current - The text of the changed files on the default branch.
 */
export function droppedRecipient(
  { cluster, gitops, imported }: Facts,
  current: ReadonlyMap<string, string>,
  reverted: ReadonlyMap<string, string | null>,
): ProblemFields | undefined {
  const held = gitops?.recipients ?? (gitops?.recipient === undefined ? [] : [gitops.recipient])
  const isUnread = gitops?.recipientsUnknown ?? gitops?.malformedKeys ?? imported?.problem
  const isUnknown = held.length === 0 && isUnread !== undefined
  const losesKey = (path: string): boolean => {
    const [before = '', after] = [current.get(path), reverted.get(path) ?? '']
    if (isUnknown) return before.match(AGE_RECIPIENT)?.some((recipient) => !after.includes(recipient)) === true
    return held.some((recipient) => before.includes(recipient)) && !held.some((recipient) => after.includes(recipient))
  }
  const config = [...reverted.keys()].find((path) => baseName(path) === '.sops.yaml' && losesKey(path))
  if (config === undefined) return undefined
  return isUnknown
    ? irreversible(
        `\`${config}\` would lose an age key, and the runner could not read which keys \`${cluster}\` decrypts with`,
        'Check that the cluster has another key, then revert the commit yourself.',
      )
    : irreversible(
        `\`${config}\` would lose the age key of \`${cluster}\`, which could then not decrypt its secrets`,
        'To replace the key, comment `/slipway rotate age-key`.',
      )
}
