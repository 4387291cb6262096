import type { IdentityRotation } from '../rotation/age-key.ts'
import { inlineCode, plainText } from './escape.ts'
import type { PullRequestPrefix } from './pull-request-prefix.ts'

/** What each state has behind it, in the order of the states. */
const DONE = [
  ['delivered', 'new identity in the cluster, beside the old one'],
  ['offered', 'pull that seals the repository to it'],
  ['merged', 'merged'],
  ['verified', 'applied and opened by the engine'],
  ['done', 'old identity dropped'],
] as const

const STATES = ['asked', ...DONE.map(([state]) => state)] as const

/** The replacement of a cluster's age identity as a comment shows it: what is done, what is next, what is wrong. */
export function identitySection(rotation: IdentityRotation, mark: PullRequestPrefix): string {
  const { cluster, state, trouble } = rotation
  const reached = STATES.indexOf(state)
  const lines = DONE.map(([, words], at) => {
    const pull = at === 1 && 'pull' in rotation ? `: ${mark}${rotation.pull}` : ''
    return `${at < reached ? '✔' : at === reached ? '◐' : '○'} ${words}${pull}`
  })
  const parts = [
    `### ${inlineCode(cluster)}: age identity ${state === 'done' ? 'replaced' : 'being replaced'}`,
    lines.join('<br>\n'),
  ]
  if (trouble !== undefined && state !== 'done') {
    parts.push(`✖ ${plainText(trouble.problem.what)}. The cluster opens what the default branch holds.`)
    if (trouble.problem.remedy !== undefined) parts.push(`**Next:** ${plainText(trouble.problem.remedy)}`)
  } else if (state === 'offered') parts.push(`**Next:** merge ${mark}${rotation.pull}.`)
  return parts.join('\n\n')
}

/** The same in one line, for the answer to a command. */
export function describeIdentityRotation(rotation: IdentityRotation, mark: PullRequestPrefix): string {
  if (rotation.state === 'done') return `its secrets are sealed to ${inlineCode(rotation.fresh)}.`
  if (rotation.state === 'offered') return `its new identity waits for the merge of ${mark}${rotation.pull}.`
  return `its age identity is being replaced, ${STATES.indexOf(rotation.state)} of ${DONE.length} states reached.`
}

/** The pull that seals the repository anew, while one is open or just merged. */
export function rotationPullRequest(rotation: IdentityRotation): number | undefined {
  return 'pull' in rotation ? rotation.pull : undefined
}
