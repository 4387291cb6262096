import type { RemoteAddress } from '../../forge/local/remote-address.ts'

/** The page where a repository's deploy keys are managed. For an unknown host, the repository's own page. */
export function deployKeyPage(origin: RemoteAddress | undefined): string {
  if (origin === undefined) return 'the repository'
  if (origin.host === 'github.com') return `${origin.webUrl}/settings/keys`
  if (origin.host === 'gitlab.com') return `${origin.webUrl}/-/settings/repository#js-deploy-keys-settings`
  return origin.webUrl
}
