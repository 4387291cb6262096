import { defineStep } from './definition.ts'

/** Steps for a cluster that Slipway reaches through a kubeconfig. They change only the runner's state directory. */
export const importedSteps = {
  /**
   * Checks that the connection leads to the cluster with this CA, and records the cluster on the runner. Writes nothing
   * to the cluster.
   */
  'record-import': defineStep<{
    readonly cluster: string
    readonly connection: string
    readonly caFingerprint: string
  }>({
    label: ['being imported', 'imported'],
    seconds: 1,
    part: 'any',
    role: 'configure',
  }),
  /** Deletes the runner's record of an imported cluster. The cluster keeps running. */
  'forget-import': defineStep<{
    readonly cluster: string
  }>({
    label: ['being forgotten', 'forgotten'],
    seconds: 1,
    role: 'configure',
  }),
}
