import type { CredentialRotation } from '../rotation/credential.ts'
import { inlineCode, plainText } from './escape.ts'
import { type PullRequestPrefix, pullRequestNoun } from './pull-request-prefix.ts'

/** The stages of a rotation in order, each with the state that completes it. */
const STAGES = [
  ['offered', 'Generate and encrypt a new value'],
  ['merged', 'Merge the new value'],
  ['done', 'Apply it and restart the workloads that use it'],
] as const

const STATES = ['asked', ...STAGES.map(([state]) => state)] as const

/** The comment section for the rotation of a component's credential. */
export function credentialSection(rotation: CredentialRotation, prefix: PullRequestPrefix): string {
  const { cluster, component, state, trouble } = rotation
  const reached = STATES.indexOf(state)
  const lines = STAGES.map(([, label], at) => {
    const pull = at === 0 && 'pull' in rotation ? `: ${prefix}${rotation.pull}` : ''
    return `${at < reached ? '✔' : at === reached ? '◐' : '○'} ${label}${pull}`
  })
  const parts = [
    `### ${inlineCode(cluster)}: ${state === 'done' ? `${inlineCode(component)} credential rotated` : `rotating the ${inlineCode(component)} credential`}`,
    lines.join('<br>\n'),
  ]
  if (trouble !== undefined && state !== 'done') {
    parts.push(`✖ ${plainText(trouble.problem.what)}.`)
    if (trouble.problem.remedy !== undefined) parts.push(`**Next:** ${plainText(trouble.problem.remedy)}`)
  } else if (state === 'offered') parts.push(`**Next:** merge ${pullRequestNoun(prefix)} ${prefix}${rotation.pull}.`)
  return parts.join('\n\n')
}
