import { nextAction, type Rotation, shortFingerprint } from '../rotation/deploy-key.ts'
import { inlineCode, plainText } from './escape.ts'

/** What each state has behind it, in the order of the states. */
const DONE = [
  ['minted', 'new pair made by the runner'],
  ['added', 'public half registered read-only'],
  ['delivered', 'given to the cluster'],
  ['verified', 'fetched with'],
  ['removed', 'old key removed from the forge'],
  ['done', 'old private half dropped'],
] as const

const STATES = ['asked', ...DONE.map(([state]) => state)] as const

/** The replacement of a cluster's deploy key as the run comment shows it: what is done, what is next, what is wrong. */
export function rotationSection(rotation: Rotation): string {
  const { cluster, trouble } = rotation
  const parts = [`### ${inlineCode(cluster)}: ${title(rotation)}`, why(rotation), progress(rotation)]
  if (trouble !== undefined && rotation.state !== 'done') {
    const { what, remedy } = trouble.problem
    parts.push(
      `✖ ${plainText(what)}. ${standing(rotation)}`,
      remedy === undefined ? '' : `**Next:** ${plainText(remedy)}`,
    )
  }
  return parts.filter((part) => part !== '').join('\n\n')
}

/** The same in one line, for the answer to a command. */
export function describeRotation(rotation: Rotation): string {
  if (rotation.state === 'done') return `its deploy key was replaced by ${inlineCode(rotation.fresh.fingerprint)}.`
  const move = nextAction(rotation)
  const who = move.by === 'nobody' ? '' : `; next is the ${move.by}'s part`
  return `its deploy key is being replaced, ${STATES.indexOf(rotation.state)} of ${DONE.length} states reached${who}.`
}

function title(rotation: Rotation): string {
  if (rotation.state === 'done') return 'deploy key replaced'
  if (rotation.cause.kind === 'compromise')
    return rotation.oldGone ? 'deploy key taken away, and replaced' : 'deploy key being taken away, and replaced'
  return 'deploy key being replaced'
}

function why({ cause, oldGone }: Rotation): string {
  switch (cause.kind) {
    case 'person':
      return `${plainText(cause.login)} asked for it.`
    case 'compromise':
      return `${plainText(cause.login)} said that the old key is in wrong hands, so it ${oldGone ? 'went' : 'goes'} first.`
    case 'calendar':
      return `The policy replaces deploy keys every ${cause.every.replace(/d$/, '')} days.`
    default:
      return cause satisfies never
  }
}

function progress(rotation: Rotation): string {
  const reached = STATES.indexOf(rotation.state)
  const key = 'fresh' in rotation ? ` ${inlineCode(shortFingerprint(rotation.fresh.fingerprint))}` : ''
  return DONE.map(([state, words], at) => {
    const done = at < reached || (state === 'removed' && rotation.oldGone)
    return `${done ? '✔' : at === reached ? '◐' : '○'} ${words}${at === 0 ? key : ''}`
  }).join('<br>\n')
}

/** What still works meanwhile. */
function standing({ oldGone, state }: Rotation): string {
  if (!oldGone) return 'The key that the cluster uses stays valid, so nothing has stopped.'
  return state === 'removed' ? 'The cluster fetches with the new key.' : 'The cluster fetches nothing until then.'
}
