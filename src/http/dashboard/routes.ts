import { type Context, type Handler, Hono } from 'hono'
import { html } from 'hono/html'
import type { App } from '../../app/app.ts'
import { listClusters, readCluster } from '../../app/dashboard/clusters.ts'
import type { Page, PageRequest } from '../../app/dashboard/paging.ts'
import { listRunners } from '../../app/dashboard/runners.ts'
import { listRuns } from '../../app/dashboard/runs.ts'
import { readableRepository, type Viewer } from '../../app/dashboard/sessions.ts'
import { clusterPage } from './cluster-page.ts'
import { clustersPage } from './clusters-page.ts'
import { frontPage, type Markup, page } from './layout.ts'
import { runPage } from './run-page.ts'
import { runnersPage } from './runners-page.ts'
import { runsPage } from './runs-page.ts'
import { SCRIPT } from './script.ts'
import { type DashboardOptions, signedInViewer, signInRoutes } from './sign-in.ts'
import { ICON, STYLESHEET } from './stylesheet.ts'
import { type Content, pager } from './widgets.ts'

const PAGE_SIZE = 25
/** Runs on a cluster's own page. */
const HISTORY_SIZE = 5

/** A cursor is part of a key of the store. */
const CURSOR = /^[!-~]{1,300}$/

interface Visit {
  readonly c: Context
  readonly viewer: Viewer
  readonly now: number
  readonly request: PageRequest
  readonly links: (list: Page<unknown>) => Content
}

/** All pages. Without `options` the dashboard is off, and only the front page and run links remain. */
export function dashboardRoutes(app: App, options: DashboardOptions | undefined): Hono {
  const routes = new Hono()
  routes.get('/slipway.css', (c) => c.body(STYLESHEET, 200, { 'content-type': 'text/css; charset=utf-8' }))
  routes.get('/slipway.js', (c) => c.body(SCRIPT, 200, { 'content-type': 'text/javascript; charset=utf-8' }))
  routes.get('/slipway.svg', (c) => c.body(ICON, 200, { 'content-type': 'image/svg+xml' }))
  for (const path of ['/', '/clusters/*', '/runs/*', '/runners', '/sign-in', '/auth/*'])
    routes.use(path, (c, next) => {
      c.header('cache-control', 'no-store')
      return next()
    })
  const runByLink: Handler = async (c) => {
    const found = await runPage(app, c.req.param('id') ?? '', options && (await signedInViewer(c, app, options)))
    return found ? c.html(found) : c.text('Run not found. It may have expired.\n', 404)
  }
  if (options === undefined) return routes.get('/runs/:id', runByLink).get('/', (c) => c.html(frontPage()))

  /** A page that needs a session. `render` returns `undefined` for what does not exist and what the viewer may not see. */
  const signedIn =
    (render: (visit: Visit) => Promise<Markup | undefined>): Handler =>
    async (c) => {
      const { pathname, search } = new URL(c.req.url)
      const viewer = await signedInViewer(c, app, options)
      if (!viewer)
        return c.redirect(pathname === '/' ? '/sign-in' : `/sign-in?next=${encodeURIComponent(pathname + search)}`, 303)
      const after = c.req.query('after')
      if (after !== undefined && !CURSOR.test(after)) return c.html(notFoundPage(viewer), 404)
      const now = Date.parse(await app.store.now())
      const found = await render({
        c,
        viewer,
        now,
        request: { size: PAGE_SIZE, after },
        links: ({ next }) => pager(pathname, after, next),
      })
      return found ? c.html(found) : c.html(notFoundPage(viewer), 404)
    }
  const clusterOf = async ({ c, viewer }: Visit) => {
    const { forge = '', id = '', name = '' } = c.req.param()
    const repository = readableRepository(viewer, { forge, id })
    return repository && readCluster(app, repository, name)
  }

  routes.route('/', signInRoutes(app, options))
  routes.get(
    '/',
    signedIn(async ({ viewer, request, links, now }) => {
      const clusters = await listClusters(app, viewer, request)
      return clustersPage(viewer, clusters.items, links(clusters), now)
    }),
  )
  routes.get(
    '/clusters/:forge/:id/:name',
    signedIn(async (visit) => {
      const view = await clusterOf(visit)
      if (view === undefined) return undefined
      const history = await listRuns(app, [view.repository], { size: HISTORY_SIZE }, view.document.cluster)
      return clusterPage(visit.viewer, view, history, visit.now)
    }),
  )
  routes.get(
    '/clusters/:forge/:id/:name/runs',
    signedIn(async (visit) => {
      const view = await clusterOf(visit)
      if (view === undefined) return undefined
      const { cluster } = view.document
      const runs = await listRuns(app, [view.repository], visit.request, cluster)
      return runsPage({ title: `Runs of ${cluster}`, viewer: visit.viewer }, runs.items, visit.links(runs), visit.now)
    }),
  )
  routes.get(
    '/runs',
    signedIn(async ({ viewer, request, links, now }) => {
      const runs = await listRuns(app, viewer.repositories, request)
      return runsPage({ title: 'Runs', viewer }, runs.items, links(runs), now)
    }),
  )
  routes.get(
    '/runs/:id',
    options.privateRuns
      ? signedIn(({ c, viewer }) => runPage(app, c.req.param('id') ?? '', viewer, { readersOnly: true }))
      : runByLink,
  )
  routes.get(
    '/runners',
    signedIn(async ({ viewer, request, links, now }) => {
      const runners = await listRunners(app, viewer, request)
      return runnersPage(viewer, runners.items, links(runners), now)
    }),
  )
  return routes
}

function notFoundPage(viewer: Viewer): Markup {
  return page(
    { title: 'Not found', viewer },
    html`<h1>Not found</h1>
      <p class="card">
        This page does not exist, or you cannot read its repository. If you were just given access, sign in again.
      </p>`,
  )
}
