import { html } from 'hono/html'

/** An HTML fragment. `html` escapes every interpolated value that is not one. */
export type Markup = ReturnType<typeof html>

/**
 * A complete page that needs no JavaScript.
 * @param refreshSeconds - Reload interval; by default the page does not reload.
 */
export function page(title: string, body: Markup, refreshSeconds?: number): Markup {
  return html`<!doctype html>
    <html lang="en">
      <head>
        <meta charset="utf-8" />
        <meta name="viewport" content="width=device-width, initial-scale=1" />
        <meta name="robots" content="noindex" />
        ${refreshSeconds === undefined ? '' : html`<meta http-equiv="refresh" content="${refreshSeconds}" />`}
        <title>${title}</title>
        <link rel="stylesheet" href="/slipway.css" />
      </head>
      <body>
        <main>${body}</main>
      </body>
    </html>`
}

/** The public front page. It reveals nothing about clusters or repositories. */
export function frontPage(): Markup {
  return page(
    'Slipway',
    html`<h1>Slipway</h1>
      <p class="lead">
        Slipway is running. It posts plans and run progress as comments on pull requests and merge requests.
      </p>
      <p>Each run also has its own page, linked from its comment.</p>`,
  )
}

/** Colour never carries information that the text lacks. */
export const PAGE_CSS = `:root {
  color-scheme: light dark;
  --quiet: light-dark(#59636e, #9aa4af);
  --line: light-dark(#d9dee3, #353c44);
  --well: light-dark(#f5f7f9, #171b20);
  --good: light-dark(#1a7f37, #4ac26b);
  --bad: light-dark(#b3261e, #ff8a80);
  --busy: light-dark(#0a5fc2, #79b8ff);
  font: 16px/1.5 system-ui, sans-serif;
}
body { margin: 0; background: light-dark(#fff, #0f1215); color: light-dark(#1c2126, #e4e8ec) }
main { max-width: 64rem; margin: 0 auto; padding: 2rem 1rem 4rem }
h1 { font-size: 1.6rem; margin: 0 0 0.5rem }
h2 { font-size: 1.1rem; margin: 2.5rem 0 0.5rem }
.lead { font-size: 1.1rem; margin: 0.5rem 0 }
ul { padding-left: 1.2rem }
.quiet { color: var(--quiet) }
.good { color: var(--good) }
.bad { color: var(--bad) }
.busy { color: var(--busy) }
code, pre { font: 0.875em/1.55 ui-monospace, monospace }
progress { width: 100%; height: 0.5rem; accent-color: var(--busy) }
table { border-collapse: collapse; width: 100% }
td { padding: 0.35rem 1rem 0.35rem 0; vertical-align: top; border-top: 1px solid var(--line); overflow-wrap: anywhere }
td:nth-child(2) { min-width: 4.5rem }
td:first-child, td:last-child { white-space: nowrap; overflow-wrap: normal }
td:last-child { padding-right: 0; text-align: right }
pre { margin: 0; padding: 1rem; background: var(--well); border-radius: 0.5rem; white-space: pre-wrap; overflow-wrap: anywhere }
@media (max-width: 40rem) { td:last-child { white-space: normal } }
`
