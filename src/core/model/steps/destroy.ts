import type { SshTarget } from './host.ts'
import { defineStep } from './definition.ts'

/** Steps that are planned only for `lifecycle: destroy`, together with `destroy-vm`. */
export const destroySteps = {
  /**
   * Resets an existing host: removes the node's state and all of Slipway's files. Packages, container images and other
   * files stay. A host with another cluster's owner marker is left alone.
   */
  'reset-host': defineStep<{
    readonly target: SshTarget
    readonly mark: string
    readonly cluster: string
  }>({
    label: ['being reset', 'reset'],
    seconds: 20,
    role: 'destroy',
  }),
  /** Has the cluster's deploy key removed from the repository. No other key is touched. */
  'remove-deploy-key': defineStep<{
    readonly cluster: string
    readonly fingerprint: string
  }>({
    label: ['removing the deploy key', 'deploy key removed'],
    seconds: 3,
    role: 'configure',
  }),
}
