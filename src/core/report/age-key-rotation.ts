import type { IdentityRotation } from '../rotation/age-key.ts'
import { inlineCode, plainText } from './escape.ts'
import { type PullRequestPrefix, pullRequestNoun } from './pull-request-prefix.ts'

/** The stages of a rotation in order, each with the state that completes it. */
const STAGES = [
  ['delivered', 'Add the new key to the cluster'],
  ['offered', 'Re-encrypt the SOPS files'],
  ['merged', 'Merge the re-encrypted files'],
  ['verified', 'Verify that the GitOps engine decrypts them'],
  ['done', 'Remove the old key'],
] as const

const STATES = ['asked', ...STAGES.map(([state]) => state)] as const

/** The comment section for an age key rotation: its progress, last error and next action. */
export function identitySection(rotation: IdentityRotation, prefix: PullRequestPrefix): string {
  const { cluster, state, trouble } = rotation
  const reached = STATES.indexOf(state)
  const lines = STAGES.map(([, label], at) => {
    const pull = at === 1 && 'pull' in rotation ? `: ${prefix}${rotation.pull}` : ''
    return `${at < reached ? '✔' : at === reached ? '◐' : '○'} ${label}${pull}`
  })
  const parts = [
    `### ${inlineCode(cluster)}: ${state === 'done' ? 'age key rotated' : 'rotating the age key'}`,
    lines.join('<br>\n'),
  ]
  if (trouble !== undefined && state !== 'done') {
    parts.push(`✖ ${plainText(trouble.problem.what)}. The cluster can still decrypt the default branch.`)
    if (trouble.problem.remedy !== undefined) parts.push(`**Next:** ${plainText(trouble.problem.remedy)}`)
  } else if (state === 'offered') parts.push(`**Next:** merge ${pullRequestNoun(prefix)} ${prefix}${rotation.pull}.`)
  return parts.join('\n\n')
}

/** A one-line status for the reply to a command. */
export function describeIdentityRotation(rotation: IdentityRotation, prefix: PullRequestPrefix): string {
  if (rotation.state === 'done') return `its secrets are encrypted to ${inlineCode(rotation.fresh)}.`
  if (rotation.state === 'offered') return `its age key rotation is waiting for ${prefix}${rotation.pull} to be merged.`
  return `its age key is being rotated (${STATES.indexOf(rotation.state)} of ${STAGES.length} stages done).`
}

/** The number of the pull request that re-encrypts the SOPS files, while it is open or just merged. */
export function rotationPullRequest(rotation: IdentityRotation): number | undefined {
  return 'pull' in rotation ? rotation.pull : undefined
}
