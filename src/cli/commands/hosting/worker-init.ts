import { resolve } from 'node:path'
import type { CommandSpec } from '../../command.ts'
import { resolveWorkingDirectory } from '../../workspace/clusters.ts'
import { prepareWorkerDirectory } from '../../workspace/worker-directory.ts'

const SECRETS = {
  SLIPWAY_SIGNING_KEY: 'from: openssl genpkey -algorithm ed25519',
  SLIPWAY_ADMIN_TOKEN: 'from: openssl rand -hex 32',
  SLIPWAY_GITHUB_PRIVATE_KEY: "for GitHub: the App's key, as downloaded",
  SLIPWAY_GITHUB_WEBHOOK_SECRET: 'for GitHub',
  SLIPWAY_GITLAB_TOKEN: 'for GitLab',
  SLIPWAY_GITLAB_WEBHOOK_SECRET: 'for GitLab',
  SLIPWAY_GITLAB_KNOWN_HOSTS: 'for GitLab, except gitlab.com',
  SLIPWAY_GITEA_TOKEN: 'for Gitea',
  SLIPWAY_GITEA_WEBHOOK_SECRET: 'for Gitea',
  SLIPWAY_GITEA_KNOWN_HOSTS: 'for Gitea',
}

export const workerInit: CommandSpec<unknown> = {
  arguments: '<directory>',
  argumentText: 'Output directory; created if missing',
  details:
    'Writes the Worker (`slipway.js`), its licence notices and `wrangler.jsonc`, and lists the secrets to set. Run it again after upgrading Slipway: it replaces the Worker and keeps your wrangler configuration. It does not contact Cloudflare.',
  output: '{ directory: string, files: { path: string, changed: boolean }[], secrets: string[] }',
  exits: { 0: 'the directory is ready for `wrangler deploy`', 1: 'error' },
  async run({ args, globals, terminal, print, json }) {
    const directory = resolve(resolveWorkingDirectory(globals, terminal), args[0] ?? '')
    const { files, configuration } = await prepareWorkerDirectory(directory)
    for (const { path, changed } of files) print(changed ? `  ~ ${path}\n` : `    ${path} (kept)\n`)
    print(`✔ The Worker is in ${directory}.

Next, in that directory (after an upgrade, only step 2):
  1. Fill in "vars" in ${configuration}.
  2. Run: npx wrangler deploy
  3. Set each secret with: npx wrangler secret put NAME < FILE
`)
    for (const [name, hint] of Object.entries(SECRETS)) print(`       ${name.padEnd(31)}${hint}\n`)
    json({ directory, files, secrets: Object.keys(SECRETS) })
    return 0
  },
}
