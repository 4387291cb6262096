import type { Log } from '../../src/ports/log.ts'
import { redact } from '../../src/secrets/redact.ts'
import { systemClock } from '../clients/system-clock.ts'
import type { RunnerConfig } from '../config.ts'
import { readIdentity, writeIdentity } from '../state/identity.ts'
import type { Keystore } from '../state/keystore.ts'
import type { AppTransport } from './app-client.ts'
import { enroll, type ManualKey } from './enroll.ts'
import { startHeartbeats } from './heartbeats.ts'
import { runAgent } from './start.ts'
import type { ReadConfig } from './config-watcher.ts'

/** The app's URL in the enrollment record. It never resolves, so `slipway runner start` cannot reach anything with it. */
const EMBEDDED_APP = 'https://slipway-up.invalid'

const RUNNER_NAME = 'up'

/** An app in the runner's process. */
export interface EmbeddedApp {
  readonly transport: AppTransport
  /** The ids of the repositories that the app has enrolled this runner for. */
  enrolledRepositories(runner: string): Promise<readonly string[]>
  /** The default branch that the forge reports now, by repository ID. */
  defaultBranches(): Promise<ReadonlyMap<string, string>>
  /** A one-time enrollment token for `owner/name`. */
  createToken(repository: string): Promise<string>
}

/**
 * Enrolls for the repositories in `runner.yaml`, then runs jobs until `signal` is aborted. Only the transport differs from
 * a separate runner: requests, responses and jobs are signed and verified as usual.
 */
export async function runEmbeddedRunner(
  app: EmbeddedApp,
  config: RunnerConfig,
  keys: Keystore,
  log: Log,
  signal: AbortSignal,
  read: ReadConfig,
): Promise<void> {
  await enrollEmbedded(app, config, keys, ({ page, title, publicKey }) =>
    log.warn(`add the deploy key "${title}" without write access at ${page}: ${publicKey}`),
  )
  await followDefaultBranches(app, keys, log)
  log.info(`watching ${config.repositories.join(', ')} for pull requests`)
  let latest = config
  await using _ = startHeartbeats({ config: () => latest, keys, clock: systemClock, log })
  await runAgent({ config, read: async () => (latest = await read()) }, keys, log, signal, app.transport)
}

/** Enrolls for those repositories in `runner.yaml` that the runner is not enrolled for yet. */
export async function enrollEmbedded(
  app: EmbeddedApp,
  config: RunnerConfig,
  keys: Keystore,
  onManualKey: (key: ManualKey) => void,
): Promise<void> {
  // One token each, because GitHub allows a deploy key on only one repository.
  for (const repository of config.repositories) {
    if (await isEnrolled(app, keys, repository)) continue
    const token = await app.createToken(repository)
    await enroll({ app: EMBEDDED_APP, token, name: RUNNER_NAME, config, keys, transport: app.transport, onManualKey })
  }
}

/** Records a changed default branch. Enrolling again would do so too, but would also replace the deploy key. */
async function followDefaultBranches(app: EmbeddedApp, keys: Keystore, log: Log): Promise<void> {
  // Backups must run even if the forge is down.
  const branches = await app.defaultBranches().catch((error: unknown) => {
    log.warn('cannot check whether a default branch has changed', { error: redact(String(error)) })
    return undefined
  })
  const identity = readIdentity(keys)
  if (branches === undefined || identity === undefined) return
  const repositories = identity.repositories.map((offer) => {
    const branch = branches.get(offer.repository) ?? offer.branch
    return branch === offer.branch ? offer : { ...offer, branch }
  })
  const changed = repositories.filter((offer) => !identity.repositories.includes(offer))
  if (changed.length > 0) writeIdentity(keys, { ...identity, repositories })
  for (const { fullName, branch } of changed) log.info(`the default branch of ${fullName} is now ${branch}`)
}

/** True if `runner.yaml` lists the repository under its name, or under the name that it had at enrollment. */
export function listsRepository(
  { repositories }: Pick<RunnerConfig, 'repositories'>,
  keys: Keystore,
  { id, fullName }: { readonly id: string; readonly fullName?: string },
): boolean {
  const isListed = (name: string | undefined): boolean =>
    repositories.some((listed) => listed.toLowerCase() === name?.toLowerCase())
  if (isListed(fullName)) return true
  return isListed(readIdentity(keys)?.repositories.find(({ repository }) => repository === id)?.fullName)
}

/** Both sides must have the record. The app lacks it after a revocation, or if its database was replaced. */
async function isEnrolled(app: EmbeddedApp, keys: Keystore, name: string): Promise<boolean> {
  const identity = readIdentity(keys)
  if (identity?.app !== EMBEDDED_APP) return false
  const enrolled = await app.enrolledRepositories(identity.runner)
  return identity.repositories.some(
    ({ fullName, repository }) => fullName.toLowerCase() === name.toLowerCase() && enrolled.includes(repository),
  )
}
