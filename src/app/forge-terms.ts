import type { ForgeName } from '../ports/forge.ts'

const LABELS: Readonly<Record<ForgeName, string>> = { github: 'GitHub', gitlab: 'GitLab', local: 'the Git host' }

/** The forge's name in messages. */
export function forgeLabel({ forge }: { readonly forge: ForgeName }): string {
  return LABELS[forge]
}

/** What the forge calls a pull request, for messages. */
export function requestTerm({ forge }: { readonly forge: ForgeName }): string {
  return forge === 'gitlab' ? 'merge request' : 'pull request'
}
