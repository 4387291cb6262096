import type { Clock } from '../../src/ports/clock.ts'
import type { Dial } from '../clients/https-agent.ts'
import type { RunnerConfig } from '../config.ts'

/** Opens a provider's API client for a connection in `runner.yaml`. */
export interface Connector<Client> {
  /** The `kind` of the connections that it opens. */
  readonly kind: string
  /** Returns `undefined` if the connection is of another kind. */
  open(
    name: string,
    connection: RunnerConfig['connections'][string],
    dial: Dial,
    clock: Clock,
  ): Closable<Client> | undefined
}

export type Closable<Client> = Client & { close(): Promise<void> }
