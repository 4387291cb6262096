import { repositoryPath } from '../../src/core/model/owner-mark.ts'
import { EnrollRequest, type RepositoryOffer, WIRE } from '../../src/core/protocol/wire.ts'
import { Problem } from '../../src/core/base/problem.ts'
import { newSigningKey, signerFrom } from '../../src/secrets/signing.ts'
import { type AppTransport, enrollAtApp } from './app-client.ts'
import type { RunnerConfig } from '../config.ts'
import {
  gitKeyFile,
  IDENTITY_FILE,
  readIdentity,
  SIGNING_KEY_FILE,
  type RunnerIdentity,
  writeIdentity,
} from '../state/identity.ts'
import type { Keystore } from '../state/keystore.ts'

/** A deploy key that the user must add, and the page for it. */
export interface ManualKey {
  readonly page: string
  readonly title: string
  readonly publicKey: string
}

/** The key by which the app knows this runner, if it has ever tried to enroll. */
export async function publicSigningKey(keys: Keystore): Promise<string | undefined> {
  const pem = keys.read(SIGNING_KEY_FILE)
  return pem === undefined ? undefined : (await signerFrom(pem)).publicKey
}

/**
 * Enrolls with a one-time token: generates the runner's signing key and a read-only Git key, sends both public keys to
 * the app, and pins the app's key. Enrolling with another token adds repositories.
 * @throws Problem `runner.other-app` if the runner is already enrolled with a different app.
 */
export async function enroll(input: {
  readonly app: string
  readonly token: string
  readonly name: string
  readonly config: RunnerConfig
  readonly keys: Keystore
  readonly transport?: AppTransport
  /** Called for each repository to which the user must add the Git key, because the app has no permission to. */
  readonly onManualKey?: (key: ManualKey) => void
}): Promise<RunnerIdentity> {
  const { app, token, name, keys } = input
  const before = readIdentity(keys)
  if (before !== undefined && before.app !== app)
    throw new Problem({
      code: 'runner.other-app',
      what: `this runner is already enrolled with ${before.app}`,
      remedy: `If the app has moved: ${reenrollInstructions(keys)} A second runner needs its own \`state\` directory.`,
      retry: 'never',
    })
  const signer = await signerFrom(await keys.readOrCreate(SIGNING_KEY_FILE, newSigningKey))
  // The repository id is only known from the response, so the key gets a temporary name. It is reused after a crash.
  const pending = 'git/pending/key'
  const pair = await keys.sshKey(pending, `slipway-runner/${name}`)
  const request = EnrollRequest.safeParse({
    wire: WIRE,
    name,
    signingKey: signer.publicKey,
    gitKey: pair.publicKey.split(' ').slice(0, 2).join(' '),
  })
  if (!request.success)
    throw new Problem({
      code: 'runner.name',
      what: `"${name}" is not a valid runner name`,
      remedy: 'Use lower-case letters, digits and hyphens, at most 42.',
      retry: 'never',
    })
  const response = await enrollAtApp(app, token, request.data, input.transport)
  if (before !== undefined && before.appKey !== response.appKey)
    throw new Problem({
      code: 'runner.app-key',
      what: 'the signing key of the app at this URL differs from the pinned key',
      remedy: `If this is expected: ${reenrollInstructions(keys)}`,
      retry: 'never',
    })
  for (const offer of response.repositories) assertSameRepository(offer, before)
  for (const repository of response.repositories) {
    keys.write(gitKeyFile(repository.repository), pair.privateKey)
    keys.write(`${gitKeyFile(repository.repository)}.pub`, `${pair.publicKey}\n`)
  }
  const known = (before?.repositories ?? []).filter(
    (old) => !response.repositories.some((offered) => offered.repository === old.repository),
  )
  const identity: RunnerIdentity = {
    app,
    runner: response.runner,
    name,
    appKey: response.appKey,
    repositories: [...known, ...response.repositories],
  }
  writeIdentity(keys, identity)
  keys.remove(pending)
  keys.remove(`${pending}.pub`)
  for (const page of response.deployKeysPages ?? [])
    input.onManualKey?.({ page, title: `slipway runner ${name}`, publicKey: request.data.gitKey })
  return identity
}

/** Only the identity file may go: the same directory holds the keys to all machines, and the backups. */
function reenrollInstructions(keys: Keystore): string {
  const file = keys.path(IDENTITY_FILE)
  return `rename ${file} to ${IDENTITY_FILE}.old and enroll again with a new token. Leave the rest of the directory as it is.`
}

/**
 * `runner.yaml` allows repositories by name, but the app supplies their URLs. A URL must match the name, and its host
 * must not change.
 */
function assertSameRepository(
  { repository, fullName, sshUrl }: RepositoryOffer,
  before: RunnerIdentity | undefined,
): void {
  const [host, ...path] = repositoryPath(sshUrl).split('/')
  const known = before?.repositories.find((other) => other.repository === repository)
  const was = known === undefined ? host : repositoryPath(known.sshUrl).split('/')[0]
  if (path.join('/').toLowerCase() === fullName.toLowerCase() && host === was) return
  throw new Problem({
    code: 'runner.other-repository',
    what: `the app reports that ${fullName} is at ${sshUrl}${known === undefined ? '' : `; it was at ${known.sshUrl}`}`,
    remedy: "Check which server responds at the app's URL, then enroll with a new token.",
    retry: 'never',
  })
}
