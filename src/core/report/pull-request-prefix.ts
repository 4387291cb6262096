/** What stands before the number of a pull, for its forge to link it: `#12` is an issue on GitLab. */
export type PullRequestPrefix = '#' | '!'

export const pullRequestPrefix = (forge: string): PullRequestPrefix => (forge === 'gitlab' ? '!' : '#')
