import { revokeDeployKey } from '../../../app/rotation/revoke-deploy-key.ts'
import { keyInUse } from '../../../app/rotation/deploy-key.ts'
import { shortFingerprint, revocationImpact } from '../../../core/rotation/deploy-key.ts'
import { Problem } from '../../../core/model/problem.ts'
import { DATABASE_OPTION, isAppNamed } from '../../session/app-database.ts'
import { clusterInApp, withApp } from '../../session/app-session.ts'
import type { CommandSpec } from '../../command.ts'

export const keysRevoke: CommandSpec<{ readonly database?: string; readonly confirm?: string }> = {
  arguments: '<cluster>',
  argumentText: 'name of the cluster',
  options: [DATABASE_OPTION, ['--confirm <code>', 'the first eight letters of the fingerprint, to do it']],
  details:
    "Runs on the app's host with the app's settings. Without `--confirm` it says what will stop working, and does nothing. `slipway keys rotate` replaces a key without a gap.",
  output: '{ cluster: string, breaks: string[], code: string, revoked: boolean, problem?: Problem }',
  exits: { 0: 'it is taken away', 1: 'a problem; it may still work', 2: 'nothing was done: it waits for `--confirm`' },
  async run({ options, names, terminal, say, json }) {
    const [cluster = ''] = names
    if (!isAppNamed(options.database, terminal))
      throw new Problem({
        code: 'rotation.needs-app',
        what: 'a key is taken away through an app, and no database of one is named',
        remedy: `Run this on the app's host with its settings. Without an app, remove the key at the forge, then run slipway keys rotate ${cluster}.`,
        retry: 'never',
      })
    return withApp(options.database, terminal, async (app) => {
      const repo = await clusterInApp(app, cluster)
      const { fingerprint } = await keyInUse(app, repo, cluster)
      const code = shortFingerprint(fingerprint)
      const breaks = revocationImpact(cluster)
      if (options.confirm !== code) {
        say(`Taking ${fingerprint} away from ${cluster} at once has these effects:\n`)
        for (const line of breaks) say(`  - ${line}\n`)
        if (options.confirm !== undefined) say(`✖ ${options.confirm} is not the key that it uses now.\n`)
        say(`Next: slipway keys revoke ${cluster} --confirm ${code}\n`)
        json({ cluster, breaks, code, revoked: false })
        return 2
      }
      const cause = { kind: 'compromise', login: "the app's host" } as const
      const revoked = await revokeDeployKey(app, repo, cluster, fingerprint, cause)
      if (!revoked.gone) {
        const { problem } = revoked
        say(`✖ ${fingerprint} still works: ${problem?.what ?? 'the app has not come to it'}\n`)
        if (problem?.remedy !== undefined) say(`  → ${problem.remedy}\n`)
        say('The app tries again by itself.\nNext: slipway keys status\n')
        json({ cluster, breaks, code, revoked: false, ...(problem === undefined ? {} : { problem }) })
        return 1
      }
      say(`✔ ${fingerprint} is taken away; ${cluster} gets another one.\nNext: slipway keys status\n`)
      json({ cluster, breaks, code, revoked: true })
      return 0
    })
  },
}
