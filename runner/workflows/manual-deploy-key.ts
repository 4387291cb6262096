import { ACCESS_DENIED_CODES } from '../cluster/gitops/await-access.ts'
import type { Lan } from '../clients/lan.ts'
import { Problem } from '../../src/core/model/problem.ts'
import type { RemoteAddress } from '../../src/forge/local/remote-address.ts'

/** A person has to find a page and paste a line; whoever needs longer starts the command again. */
const WAIT_MS = 30 * 60_000
/** Pace of the attempts to read the repository with the key. */
const ASK_EVERY_MS = 3_000

/** What waiting for a person at a forge takes. */
export interface AtForge {
  readonly lan: Pick<Lan, 'forge' | 'clock'>
  /** Where deploy keys are added and removed. */
  readonly page: string
  readonly show: (text: string) => void
  readonly signal: AbortSignal
}

/** Page of a forge where its deploy keys are, for the two that are known. */
export function deployKeyPage(origin: RemoteAddress | undefined): string {
  if (origin === undefined) return 'the repository'
  if (origin.host === 'github.com') return `${origin.webUrl}/settings/keys`
  if (origin.host === 'gitlab.com') return `${origin.webUrl}/-/settings/repository#js-deploy-keys-settings`
  return origin.webUrl
}

/**
 * What stands in for the app on a person's machine: shows the public key that has to be registered, and waits until the
 * repository lets it in.
 * @param which - `next` for the one that shall replace the cluster's.
 * @throws Problem `apply.deploy-key` after half an hour.
 */
export async function awaitDeployKey(
  at: AtForge,
  key: { readonly title: string; readonly publicKey: string },
  which?: 'next',
): Promise<void> {
  const letsIn = (): Promise<boolean> => isLetIn(at.lan, which)
  if (await letsIn()) return
  at.show(
    [
      '',
      'The cluster reads its repository with a deploy key that was made here. Register its public half, read-only:',
      `  where  ${at.page}`,
      `  title  ${key.title}`,
      `  key    ${key.publicKey.split(' ').slice(0, 2).join(' ')}`,
      'Write access stays off. This goes on as soon as the key works; Ctrl-C stops, and the same command goes on here.',
      '',
      '',
    ].join('\n'),
  )
  if (await comesTrue(at, letsIn)) return
  throw new Problem({
    code: 'apply.deploy-key',
    what: 'the deploy key was not registered within half an hour',
    where: at.page,
    remedy: 'Register it there, then run the same command again.',
    retry: 'later',
  })
}

/**
 * Shows which key a cluster needs no more, and waits until the repository refuses it while it lets the new one in.
 * @throws Problem `rotation.old-key-stays` after half an hour.
 */
export async function awaitRemoval(at: AtForge, fingerprint: string): Promise<void> {
  const isGone = async (): Promise<boolean> => (await answerFor(at.lan, 'old')) === 'refused' && (await isLetIn(at.lan))
  if (await isGone()) return
  at.show(
    [
      '',
      'The cluster has fetched with its new deploy key. Remove the old one:',
      `  where  ${at.page}`,
      `  key    ${fingerprint}`,
      'This goes on as soon as the old key no longer works; Ctrl-C stops, and the same command goes on here.',
      '',
      '',
    ].join('\n'),
  )
  if (await comesTrue(at, isGone)) return
  throw new Problem({
    code: 'rotation.old-key-stays',
    what: `the old deploy key ${fingerprint} still works after half an hour`,
    where: at.page,
    remedy: 'Remove it there, then run the same command again.',
    retry: 'later',
  })
}

async function comesTrue({ lan, signal }: AtForge, look: () => Promise<boolean>): Promise<boolean> {
  const until = lan.clock.now() + WAIT_MS
  while (lan.clock.now() < until) {
    await lan.clock.sleep(ASK_EVERY_MS, signal)
    if (await look()) return true
  }
  return false
}

async function isLetIn(lan: AtForge['lan'], which?: 'next'): Promise<boolean> {
  return (await answerFor(lan, which)) === 'let in'
}

/** What the repository says to a key; a connection that is lost says nothing of it. */
function answerFor(lan: AtForge['lan'], which?: 'next' | 'old'): Promise<'let in' | 'refused' | 'none'> {
  return lan.forge.probeDeployKey(which).then(
    () => 'let in',
    (error: unknown) => {
      if (!(error instanceof Problem) || !ACCESS_DENIED_CODES.has(error.code)) throw error
      return error.code === 'git.refused' ? 'refused' : 'none'
    },
  )
}
