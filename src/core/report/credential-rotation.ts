import type { CredentialRotation } from '../rotation/credential.ts'
import { inlineCode, plainText } from './escape.ts'
import type { PullRequestPrefix } from './pull-request-prefix.ts'

/** What each state has behind it, in the order of the states. */
const DONE = [
  ['offered', 'new value made and sealed by the runner, offered as a pull'],
  ['merged', 'merged'],
  ['done', 'on the cluster, and what reads it restarted'],
] as const

const STATES = ['asked', ...DONE.map(([state]) => state)] as const

/** The replacement of a component's credential as a comment shows it. */
export function credentialSection(rotation: CredentialRotation, mark: PullRequestPrefix): string {
  const { cluster, component, state, trouble } = rotation
  const reached = STATES.indexOf(state)
  const lines = DONE.map(([, words], at) => {
    const pull = at === 0 && 'pull' in rotation ? `: ${mark}${rotation.pull}` : ''
    return `${at < reached ? '✔' : at === reached ? '◐' : '○'} ${words}${pull}`
  })
  const parts = [
    `### ${inlineCode(cluster)}: credential of ${inlineCode(component)} ${state === 'done' ? 'replaced' : 'being replaced'}`,
    lines.join('<br>\n'),
  ]
  if (trouble !== undefined && state !== 'done') {
    parts.push(`✖ ${plainText(trouble.problem.what)}.`)
    if (trouble.problem.remedy !== undefined) parts.push(`**Next:** ${plainText(trouble.problem.remedy)}`)
  } else if (state === 'offered') parts.push(`**Next:** merge ${mark}${rotation.pull}.`)
  return parts.join('\n\n')
}
