import type { Keystore } from './keystore.ts'
import { clusterDirectory } from './file-keys.ts'
import { holderText, lockFile } from './process-lock.ts'
import { nextFence } from '../../src/core/model/fence.ts'
import { Problem } from '../../src/core/model/problem.ts'
import { LOCAL } from '../../src/forge/local/index.ts'

/** The right to be the only one on this machine who changes a cluster. */
export interface WriterLock extends Disposable {
  /** Rises with every lock of this cluster; each script on a host refuses a lower one than it has seen. */
  readonly fence: number
}

/**
 * Takes the lock of a cluster. Who holds it, with process id and fence, is in `lock.json` beside it.
 * @param now - Epoch milliseconds.
 * @throws Problem `apply.busy`
 */
export function lockWriter(keys: Keystore, cluster: string, now: number): WriterLock {
  const name = `${clusterDirectory(LOCAL.id, cluster)}/lock`
  const database = lockFile(keys, name)
  if (database === undefined)
    throw new Problem({
      code: 'apply.busy',
      what: `another process is at work on ${cluster}${holderText(keys, name)}`,
      remedy: 'Wait until it has ended, or stop it with Ctrl-C where it runs.',
      retry: 'later',
    })
  try {
    database.exec('CREATE TABLE IF NOT EXISTS fence (id INTEGER PRIMARY KEY CHECK (id = 1), value INTEGER NOT NULL)')
    const last = Number(database.prepare('SELECT value FROM fence').get()?.['value'] ?? 0)
    const fence = nextFence(last, now)
    database.prepare('INSERT OR REPLACE INTO fence (id, value) VALUES (1, ?)').run(fence)
    database.exec('COMMIT')
    const since = new Date(now).toISOString()
    keys.write(`${name}.json`, `${JSON.stringify({ pid: process.pid, fence, since })}\n`)
    return { fence, [Symbol.dispose]: () => database.close() }
  } catch (error) {
    database.close()
    throw error
  }
}
