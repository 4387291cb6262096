import type { Destruction } from '../model/plan.ts'
import { inlineCode, plainText } from './escape.ts'

export type ListedDestruction = Pick<Destruction, 'kind' | 'name' | 'detail'>

/** What an approval of a merged plan agrees to. Empty if the plan destroys nothing. */
export function destructionList(destroys: readonly ListedDestruction[]): string {
  return destroys
    .map(({ kind, name, detail }) => {
      const what = kind === 'retention' ? 'Weakens volume retention' : `Destroys ${kind} ${inlineCode(name)}`
      return `- **${what}:** ${plainText(detail)}`
    })
    .join('\n')
}
