const HEADLINES = new Map([
  ['record-import', 'imported, nothing in the cluster changes'],
  ['forget-import', 'no longer managed, the cluster keeps running'],
])

/** The headline of a plan whose only step changes the runner's record of an imported cluster. */
export function importHeadline(steps: readonly { readonly id: string }[]): string | undefined {
  return steps.length === 1 ? HEADLINES.get(steps[0]?.id.split('/')[0] ?? '') : undefined
}
