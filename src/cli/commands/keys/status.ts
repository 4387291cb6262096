import { keyStatus, appTokenRows, runnerKeyRows } from '../../../app/rotation/key-status.ts'
import { describeKeyAge, DUE_SOON_MS, type KeyRow } from '../../../core/report/key-table.ts'
import type { CredentialRotation } from '../../../core/rotation/credential.ts'
import type { IdentityRotation } from '../../../core/rotation/age-key.ts'
import type { Rotation } from '../../../core/rotation/deploy-key.ts'
import { DATABASE_OPTION, openDatabase } from '../../session/app-database.ts'
import type { CommandSpec } from '../../command.ts'
import { table } from '../../output/table.ts'

export const keysStatus: CommandSpec<{ readonly database?: string }> = {
  arguments: '[cluster...]',
  argumentText: 'names of clusters; all when none is given',
  options: [DATABASE_OPTION],
  details:
    "Reads the app's database; public halves and names only. With no cluster named, the Git keys of the runners, the app's own token at GitLab and its key at GitHub are among them. What is due comes from `spec.rotation` of the policy on the default branch, or from the end that a certificate or a token has.",
  output:
    '{ clusters: { repo, cluster: string, keys: { cluster, what, key, since?, due?, note?, state }[], rotation?: Rotation, identityRotation?: IdentityRotation, credentialRotations: CredentialRotation[] }[], runners: { cluster, what, key, since?, note? }[], own: { what, key, since?, due?, note? }[] }',
  exits: { 0: 'nothing is due within two weeks', 1: 'a problem', 2: 'a key is due, or will be within two weeks' },
  async run({ options, names, terminal, say, json }) {
    const store = openDatabase(options.database, terminal)
    try {
      const all = await keyStatus({ store })
      const clusters = names.length === 0 ? all : all.filter(({ cluster }) => names.includes(cluster))
      const own = await appTokenRows({ store })
      const runners = await runnerKeyRows({ store })
      const rows = [...clusters.flatMap(({ keys }) => keys), ...(names.length === 0 ? [...runners, ...own] : [])]
      const now = Date.parse(await store.now())
      if (rows.length === 0) say('The app has registered no key of such a cluster yet.\n')
      else say(table([['cluster', 'what', 'key', 'state', 'age'], ...rows.map((row) => cells(row, now))]))
      for (const { cluster, rotation, identityRotation, credentialRotations } of clusters) {
        say(goingOn(cluster, 'deploy key', rotation))
        say(goingOn(cluster, 'age identity', identityRotation))
        for (const one of credentialRotations) say(goingOn(cluster, `credential for ${one.component}`, one))
      }
      json({ clusters, runners, own })
      return rows.some(({ due }) => due !== undefined && Date.parse(due) - now < DUE_SOON_MS) ? 2 : 0
    } finally {
      store.close()
    }
  },
}

function cells(row: KeyRow, now: number): readonly string[] {
  return [row.cluster, row.what, row.key, row.state, describeKeyAge(row, now)]
}

function goingOn(
  cluster: string,
  what: string,
  rotation: Pick<Rotation | IdentityRotation | CredentialRotation, 'state' | 'trouble'> | undefined,
): string {
  if (rotation === undefined || rotation.state === 'done') return ''
  const { problem } = rotation.trouble ?? {}
  const trouble = problem === undefined ? '' : `  ✖ ${problem.what}\n  → ${problem.remedy ?? 'It is tried again.'}\n`
  return `${cluster}: its ${what} is being replaced, ${rotation.state}\n${trouble}`
}
