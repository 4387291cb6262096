/** The prefix that links a pull request number. GitLab uses `!12`, because `#12` is an issue there. */
export type PullRequestPrefix = '#' | '!'

export const pullRequestPrefix = (forge: string): PullRequestPrefix => (forge === 'gitlab' ? '!' : '#')

/** The forge's own term for a pull request. */
export const pullRequestNoun = (prefix: PullRequestPrefix): string =>
  prefix === '!' ? 'merge request' : 'pull request'
