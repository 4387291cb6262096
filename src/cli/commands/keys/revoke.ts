import { revokeDeployKey } from '../../../app/rotation/revoke-deploy-key.ts'
import { keyInUse } from '../../../app/rotation/deploy-key.ts'
import { shortFingerprint, revocationImpact } from '../../../core/rotation/deploy-key.ts'
import { Problem } from '../../../core/model/problem.ts'
import { DATABASE_OPTION, hasAppDatabase } from '../../session/app-database.ts'
import { clusterInApp, withApp } from '../../session/app-session.ts'
import type { CommandSpec } from '../../command.ts'

export const keysRevoke: CommandSpec<{ readonly database?: string; readonly confirm?: string }> = {
  arguments: '<cluster>',
  argumentText: 'Cluster name',
  options: [DATABASE_OPTION, ['--confirm <code>', "Confirm with the first eight characters of the key's fingerprint"]],
  details:
    "Run this on the app's host, with the app's settings. Without `--confirm`, it only lists what will stop working. To replace a key without interruption, use `slipway keys rotate`.",
  output: '{ cluster: string, breaks: string[], code: string, revoked: boolean, problem?: Problem }',
  exits: {
    0: 'the key was revoked',
    1: 'error; the key may still work',
    2: 'nothing was done; `--confirm` is required',
  },
  async run({ options, args, terminal, print, json }) {
    const [cluster = ''] = args
    if (!hasAppDatabase(options.database, terminal))
      throw new Problem({
        code: 'rotation.needs-app',
        what: 'revoking a key requires the app, but no app database is configured',
        remedy: `Run this on the app's host with its settings. Without an app, remove the key on GitHub or GitLab, then run slipway keys rotate ${cluster}.`,
        retry: 'never',
      })
    return withApp(options.database, terminal, async (app) => {
      const repo = await clusterInApp(app, cluster)
      const { fingerprint } = await keyInUse(app, repo, cluster)
      const code = shortFingerprint(fingerprint)
      const breaks = revocationImpact(cluster)
      if (options.confirm !== code) {
        print(`Revoking ${fingerprint} of ${cluster} now has these effects:\n`)
        for (const line of breaks) print(`  - ${line}\n`)
        if (options.confirm !== undefined) print(`✖ ${options.confirm} does not match the key in use.\n`)
        print(`Next: slipway keys revoke ${cluster} --confirm ${code}\n`)
        json({ cluster, breaks, code, revoked: false })
        return 2
      }
      const cause = { kind: 'compromise', login: "the app's host" } as const
      const revoked = await revokeDeployKey(app, repo, cluster, fingerprint, cause)
      if (!revoked.gone) {
        const { problem } = revoked
        print(`✖ ${fingerprint} still works: ${problem?.what ?? 'the app has not processed the revocation yet'}\n`)
        if (problem?.remedy !== undefined) print(`  → ${problem.remedy}\n`)
        print('The app will retry.\nNext: slipway keys status\n')
        json({ cluster, breaks, code, revoked: false, ...(problem === undefined ? {} : { problem }) })
        return 1
      }
      print(`✔ Revoked ${fingerprint}; ${cluster} will get a new key.\nNext: slipway keys status\n`)
      json({ cluster, breaks, code, revoked: true })
      return 0
    })
  },
}
