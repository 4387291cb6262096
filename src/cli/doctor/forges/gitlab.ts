import type { Finding } from '../../../core/health/finding.ts'
import type { AppConfig } from '../../../entry/config.ts'
import { PROTECTED_STATUS_REMEDY } from '../../../forge/gitlab/publisher.ts'
import { branchClosedToToken, checkGitlabToken } from '../../../forge/gitlab/setup.ts'
import { gitLine } from '../../../forge/local/git.ts'
import { projectPath } from '../../../forge/local/remote-address.ts'
import type { WorkingCopy } from '../../../forge/local/working-copy.ts'

const about = 'GitLab'

/** Checks the token for the project of this clone. */
export async function gitlabFindings(
  { gitlab, deployKeys }: AppConfig,
  { root, origin }: WorkingCopy,
): Promise<readonly Finding[]> {
  if (gitlab === undefined) return []
  if (origin === undefined || (origin.forge ?? 'gitlab') !== 'gitlab')
    return [{ about, state: 'not-looked-at', what: 'the remote "origin" is not on GitLab' }]
  const role = deployKeys === 'manual' ? 'Developer' : 'Maintainer'
  const project = projectPath((await gitLine(root, 'remote', 'get-url', 'origin')) ?? '', gitlab.url) ?? origin.path
  const user = await checkGitlabToken({ ...gitlab, project }, role, await gitLine(root, 'config', 'user.email'))
  const token: Finding = { about, state: 'fine', what: `the token of ${user} has the role ${role} on ${project}` }
  const branch = await branchClosedToToken({ ...gitlab, project })
  if (branch === undefined) return [token]
  const what = `Developers may not merge to ${branch}, so rollouts get no commit status unless ${user} is allowed by name`
  return [token, { about, state: 'warning', what, remedy: PROTECTED_STATUS_REMEDY }]
}
