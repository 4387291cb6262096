/** How a forge names and addresses things. Paths are relative to a repository's web page. */
interface ForgeConventions {
  /** Its name in messages. */
  readonly label: string
  /** The host of its public service, which needs no configuration. */
  readonly publicHost?: string
  /** The prefix that links a pull request number. GitLab uses `!12`, because `#12` is an issue there. */
  readonly pullRequestPrefix: '#' | '!'
  readonly pullRequestsPath: string
  readonly commitsPath: string
  readonly deployKeysPath: string
  /** What to check if the forge does not show a repository to the app. */
  readonly accessRemedy: string
}

/**
 * The forges that the app can connect to. The other tables of forges (`src/entry/forges/index.ts`, and those of `setup`
 * and `doctor`) are typed by these names, so a new one does not compile until each has its entry.
 */
export const HOSTED_FORGES = ['github', 'gitlab', 'gitea'] as const
export type HostedForgeName = (typeof HOSTED_FORGES)[number]

/** `local` is a working copy. These names are stored in the database and appear in routes. */
export const FORGE_NAMES = [...HOSTED_FORGES, 'local'] as const
export type ForgeName = (typeof FORGE_NAMES)[number]

export const FORGES: Readonly<Record<ForgeName, ForgeConventions>> = {
  github: {
    label: 'GitHub',
    publicHost: 'github.com',
    pullRequestPrefix: '#',
    pullRequestsPath: '/pull',
    commitsPath: '/commit',
    deployKeysPath: '/settings/keys',
    accessRemedy: 'Check that the app is installed on this repository.',
  },
  gitlab: {
    label: 'GitLab',
    publicHost: 'gitlab.com',
    pullRequestPrefix: '!',
    pullRequestsPath: '/-/merge_requests',
    commitsPath: '/-/commit',
    deployKeysPath: '/-/settings/repository#js-deploy-keys-settings',
    accessRemedy: 'Check that the user of the access token is a member of this project.',
  },
  // Also Forgejo, which has the same routes.
  gitea: {
    label: 'Gitea',
    pullRequestPrefix: '#',
    pullRequestsPath: '/pulls',
    commitsPath: '/commit',
    deployKeysPath: '/settings/keys',
    accessRemedy: 'Check that the user of the access token is a collaborator on this repository.',
  },
  local: {
    label: 'the Git host',
    pullRequestPrefix: '#',
    pullRequestsPath: '/pull',
    commitsPath: '/commit',
    deployKeysPath: '',
    accessRemedy: 'Check the remote "origin" of this working copy.',
  },
}

export function hostedForge(name: string | undefined): HostedForgeName | undefined {
  return HOSTED_FORGES.find((known) => known === name)
}

/** The forge whose public service runs on this host. */
export function forgeAt(host: string): HostedForgeName | undefined {
  return HOSTED_FORGES.find((name) => FORGES[name].publicHost === host)
}
