import type { Destruction } from '../model/plan.ts'
import { inlineCode, plainText } from './escape.ts'

export type ListedDestruction = Pick<Destruction, 'kind' | 'name' | 'detail'>

/** What an approval of a merged plan agrees to. Empty if the plan destroys nothing. */
export function destructionList(destroys: readonly ListedDestruction[]): string {
  return destroys
    .map(({ kind, name, detail }) => `- **Destroys ${kind} ${inlineCode(name)}:** ${plainText(detail)}`)
    .join('\n')
}
