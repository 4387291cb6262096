import { type Context, Hono } from 'hono'
import { deleteCookie, getSignedCookie, setSignedCookie } from 'hono/cookie'
import { html } from 'hono/html'
import type { App } from '../../app/app.ts'
import { endSession, startSession, type Viewer, viewerOf } from '../../app/dashboard/sessions.ts'
import { forgeLabel } from '../../app/forge-terms.ts'
import type { SessionDocument } from '../../app/state/documents.ts'
import { Problem, type ProblemFields } from '../../core/base/problem.ts'
import type { SignInProvider } from '../../ports/sign-in.ts'
import { toBase64Url } from '../../secrets/bytes.ts'
import { isSameToken } from '../bearer-token.ts'
import { rawBody } from '../raw-body.ts'
import { type Markup, page } from './layout.ts'
import { notice } from './widgets.ts'

export interface DashboardOptions {
  readonly providers: readonly SignInProvider[]
  /** This token grants access to every repository. */
  readonly token?: string
  /** The HMAC key of the cookies. Changing it ends all sessions. */
  readonly cookieSecret: string
  /** A run's page needs a session that can read its repository. Otherwise its link is enough. */
  readonly privateRuns?: true
}

/** A user's repositories are read at sign-in, so this is also how long revoked access can last. */
const USER_SESSION_SECONDS = 3_600
const TOKEN_SESSION_SECONDS = 7 * 24 * 3_600
/** As long as an authorization code is valid. */
const FLOW_SECONDS = 600
const FORM_BYTES = 4_000

const SESSION_COOKIE = 'slipway-session'
/** Binds an OAuth callback to the browser that started it. */
const FLOW_COOKIE = 'slipway-sign-in'

function cookieOptions({ settings }: App) {
  const secure = settings.publicUrl.startsWith('https:')
  // `Lax`, because the OAuth callback and links in comments are navigations from another site.
  return { path: '/', httpOnly: true, sameSite: 'Lax', ...(secure && { secure, prefix: 'host' as const }) } as const
}

async function readCookie(c: Context, app: App, options: DashboardOptions, name: string): Promise<string | undefined> {
  const { prefix } = cookieOptions(app)
  const value = await getSignedCookie(c, options.cookieSecret, prefix === undefined ? name : `__Host-${name}`)
  return value === false ? undefined : value
}

export async function signedInViewer(c: Context, app: App, options: DashboardOptions): Promise<Viewer | undefined> {
  const id = await readCookie(c, app, options, SESSION_COOKIE)
  return id === undefined ? undefined : viewerOf(app, id)
}

/** Where to go after signing in. Only a path on this site is accepted. */
function localPath(next: string | null | undefined): string {
  return typeof next === 'string' && /^\/(?!\/)[\w%./?=&~-]{0,500}$/.test(next) ? next : '/'
}

/** `/sign-in`, `/sign-out`, and `/auth/<forge>` with its callback. */
export function signInRoutes(app: App, options: DashboardOptions): Hono {
  const routes = new Hono()
  const setCookie = (c: Context, name: string, value: string, maxAge: number): Promise<void> =>
    setSignedCookie(c, name, value, options.cookieSecret, { ...cookieOptions(app), maxAge })
  const admit = async (c: Context, access: SessionDocument['access'], next: string): Promise<Response> => {
    const seconds = access.kind === 'token' ? TOKEN_SESSION_SECONDS : USER_SESSION_SECONDS
    await setCookie(c, SESSION_COOKIE, await startSession(app, access, seconds * 1_000), seconds)
    return c.redirect(next, 303)
  }

  routes.get('/sign-in', (c) => c.html(signInPage(options, localPath(c.req.query('next')))))
  routes.post('/sign-in', async (c) => {
    const form = new URLSearchParams(new TextDecoder().decode(await rawBody(c, FORM_BYTES)))
    const next = localPath(form.get('next'))
    if (options.token !== undefined && isSameToken(form.get('token')?.trim() ?? '', options.token))
      return admit(c, { kind: 'token' }, next)
    app.log.warn('dashboard token rejected')
    return c.html(signInPage(options, next, { what: 'That is not the dashboard token.' }), 401)
  })
  routes.post('/sign-out', async (c) => {
    // A form on another site sends no cookie, and so signs nobody out.
    const id = await readCookie(c, app, options, SESSION_COOKIE)
    if (id !== undefined) {
      await endSession(app, id)
      deleteCookie(c, SESSION_COOKIE, cookieOptions(app))
    }
    return c.redirect('/sign-in', 303)
  })

  for (const provider of options.providers) {
    const { forge } = provider
    const redirectUri = `${app.settings.publicUrl}/auth/${forge}/callback`
    routes.get(`/auth/${forge}`, async (c) => {
      const [state, verifier] = [toBase64Url(app.random.bytes(32)), toBase64Url(app.random.bytes(32))]
      const challenge = toBase64Url(
        new Uint8Array(await crypto.subtle.digest('SHA-256', new TextEncoder().encode(verifier))),
      )
      const expires = Date.parse(await app.store.now()) + FLOW_SECONDS * 1_000
      const flow = [forge, state, verifier, expires, localPath(c.req.query('next'))]
      await setCookie(c, FLOW_COOKIE, flow.join(' '), FLOW_SECONDS)
      return c.redirect(provider.authorizationUrl({ redirectUri, state, challenge }), 303)
    })
    routes.get(`/auth/${forge}/callback`, async (c) => {
      const flow = (await readCookie(c, app, options, FLOW_COOKIE)) ?? ''
      const [startedFor, state = '', verifier = '', expires, next = '/'] = flow.split(' ')
      const isCurrent = startedFor === forge && Number(expires) > Date.parse(await app.store.now())
      if (!isCurrent || !isSameToken(c.req.query('state') ?? '', state)) {
        const remedy = `Open ${app.settings.publicUrl} and sign in again.`
        return c.html(
          signInPage(options, next, { what: 'This sign-in has expired or was not started in this browser.', remedy }),
          400,
        )
      }
      deleteCookie(c, FLOW_COOKIE, cookieOptions(app))
      const code = c.req.query('code')
      if (code === undefined)
        return c.html(
          signInPage(options, next, { what: `The sign-in was not authorized on ${forgeLabel(provider)}.` }),
          403,
        )
      try {
        const user = await provider.identify({ redirectUri, code, verifier })
        app.log.info('user signed in', { forge, login: user.login })
        return await admit(c, { kind: 'user', forge, ...user }, next)
      } catch (error) {
        if (!(error instanceof Problem)) throw error
        app.log.warn('sign-in failed', { forge, code: error.code, why: error.what })
        return c.html(signInPage(options, next, error.toJSON()), 502)
      }
    })
  }
  return routes
}

function signInPage(
  { providers, token }: DashboardOptions,
  next: string,
  problem?: Pick<ProblemFields, 'what' | 'remedy'>,
): Markup {
  return page(
    { title: 'Sign in', script: true },
    html`<section class="card dialog">
      <h1>Sign in</h1>
      ${problem && html`<div role="alert">${notice('bad', problem)}</div>`}
      ${providers.length > 0 && html`<p class="quiet">You will see the clusters of the repositories that you can read.</p>`}
      ${providers.map((provider) => html`<a class="button primary" href="/auth/${provider.forge}?next=${encodeURIComponent(next)}">Sign in with ${forgeLabel(provider)}</a>`)}
      ${
        token !== undefined &&
        html`<form method="post" action="/sign-in">
          <input type="hidden" name="next" value="${next}" />
          <label for="token">Dashboard token</label>
          <input id="token" name="token" type="password" autocomplete="current-password" required />
          <button class="primary">Sign in with the token</button>
        </form>`
      }
    </section>`,
  )
}
