import { formatMinute, type Instant } from '../../core/base/instant.ts'
import { isProblem } from '../../core/base/problem.ts'
import type { Forge, ForgeName, RepoInfo } from '../../ports/forge.ts'
import { after, type App } from '../app.ts'
import { forgeLabel } from '../forge-terms.ts'
import { dailyFrom } from '../notify/daily.ts'
import { notify } from '../notify/send.ts'
import { keys, type RepositoriesDocument } from '../state/documents.ts'
import { updateDocument } from '../state/update-document.ts'

/** A forge in trouble can reject valid credentials for a moment. */
const CONFIRM_REJECTION_MS = 60_000

/** A forge that has rejected the app's credentials ever since that time. */
interface Rejection {
  readonly forge: ForgeName
  readonly since: Instant
}

/** Lists a forge's repositories. Records and reports it if the forge rejects the app's credentials. */
export async function listRepositories(app: App, forge: Forge): Promise<readonly RepoInfo[]> {
  try {
    return await forge.repositories()
  } catch (error) {
    if (isProblem(error, 'forge.unauthorized') || isProblem(error, 'forge.forbidden'))
      await reportRejection(app, forge.name)
    throw error
  }
}

async function reportRejection(app: App, forge: ForgeName): Promise<void> {
  const now = await app.store.now()
  const { document } = await updateDocument<RepositoriesDocument>(app.store, keys.repositories(forge), (current) =>
    current?.rejectedSince === undefined ? { ids: current?.ids ?? [], rejectedSince: now } : undefined,
  )
  const since = document?.value.rejectedSince ?? now
  const { due } = dailyFrom(after(since, CONFIRM_REJECTION_MS), now)
  if (due === undefined || (app.destinations?.length ?? 0) === 0) return
  await notify(app, {
    type: 'forge.unauthorized',
    occurrence: `${forge} ${due}`,
    title: `${forgeLabel({ forge })} rejects the app's credentials`,
    text: `No pull request has been planned or applied since ${formatMinute(since)}.\nReplace the token or key in the app's settings (\`up.env\` for \`slipway up\`), and restart the app. \`slipway doctor\` checks them.`,
  })
}

export async function rejectingForges(app: App): Promise<readonly Rejection[]> {
  const rejections: Rejection[] = []
  for (const forge of app.forges.keys()) {
    const since = (await app.store.get<RepositoriesDocument>(keys.repositories(forge)))?.value.rejectedSince
    if (since !== undefined) rejections.push({ forge, since })
  }
  return rejections
}
