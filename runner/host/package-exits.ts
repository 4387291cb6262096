import { type Continuation, Problem } from '../../src/core/base/problem.ts'
import type { RemoteResult } from '../clients/remote.ts'
import { EXIT } from './exit-status.ts'
import type { ScriptExits } from './run-script.ts'

/** The exit statuses of a script that installs packages from Slipway's repositories. */
export function packageExits(machine: string): ScriptExits {
  // The last line names the repository.
  const keyProblem =
    (code: string, remedy: string, next?: Continuation) =>
    ({ stderr }: RemoteResult) => {
      const line = (stderr.trim().split('\n').at(-1) ?? '').replace(/^error: /, '')
      return new Problem({ code, what: `${machine}: ${line}`, where: machine, remedy, next, retry: 'later' })
    }
  return {
    [EXIT.NO_VERSION]: {
      code: 'host.no-version',
      remedy: 'Choose a version that the package repository or its mirror has.',
    },
    [EXIT.KEY_EXPIRED]: keyProblem(
      'host.signing-key-expired',
      "Slipway fetched the keys of its own repositories again and got no valid one. Update the key and the package lists on your mirror, or wait until the publisher extends the key, and check the machine's clock. For a Kubernetes minor that has ended, set `kubernetes.signingKeys.fromMinor` to a supported one. If you pin keys, add the extended key to `kubernetes.signingKeys`.",
      'apply',
    ),
    [EXIT.KEY_MISMATCH]: keyProblem(
      'host.signing-key-mismatch',
      "The key was not installed. Compare it with the publisher's key. If the publisher has extended or replaced it, add its digest to `kubernetes.signingKeys`; otherwise do not trust this mirror.",
    ),
  }
}
