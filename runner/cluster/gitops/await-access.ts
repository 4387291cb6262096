import { Problem } from '../../../src/core/model/problem.ts'
import type { Lan } from '../../clients/lan.ts'

/** A registered key works at the forge's SSH servers within seconds. */
const PROBE_FOR_MS = 60_000
const PROBE_AGAIN_MS = 2_000

/** Codes of problems with a key that is not let in, or with nobody there who could say so. */
export const ACCESS_DENIED_CODES: ReadonlySet<string> = new Set(['git.refused', 'git.unreachable'])

/**
 * Waits until the forge lets a key in that it has just registered.
 * @throws Problem `git.refused` or `git.unreachable` with the server's words after a minute.
 */
export async function awaitAccess(
  lan: Pick<Lan, 'forge' | 'clock'>,
  which: 'next' | undefined,
  { progress, signal }: { readonly progress: (text: string) => void; readonly signal: AbortSignal },
): Promise<void> {
  const until = lan.clock.now() + PROBE_FOR_MS
  for (;;) {
    try {
      return await lan.forge.probeDeployKey(which)
    } catch (error) {
      if (!(error instanceof Problem) || !ACCESS_DENIED_CODES.has(error.code) || lan.clock.now() > until) throw error
      progress('registered; waiting until the forge lets it in')
      await lan.clock.sleep(PROBE_AGAIN_MS, signal)
    }
  }
}
