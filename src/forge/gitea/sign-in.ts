import * as z from 'zod'
import type { SignInProvider } from '../../ports/sign-in.ts'
import { type OauthClient, oauthProvider } from '../oauth.ts'

/** Signs users in through an OAuth2 application, with read-only scopes. */
export function giteaSignIn(client: OauthClient, url: string, send?: typeof fetch): SignInProvider {
  return oauthProvider(client, {
    forge: 'gitea',
    label: 'Gitea',
    authorizeUrl: `${url}/login/oauth/authorize`,
    tokenUrl: `${url}/login/oauth/access_token`,
    apiUrl: `${url}/api/v1`,
    scope: 'read:user read:repository',
    pageSizeParameter: 'limit',
    ...(send && { fetch: send }),
    async readUser(api) {
      const { login } = await api.get('/user', z.object({ login: z.string() }))
      const repositories = await api.list('/user/repos', z.array(z.object({ id: z.int() })))
      return { login, repositories: repositories.map(({ id }) => id) }
    },
  })
}
