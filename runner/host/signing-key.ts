import { Problem } from '../../src/core/model/problem.ts'
import type { RemoteResult } from '../clients/remote.ts'

/** The problem for a script that exited with `EXIT.KEY_EXPIRED`. Its last line names the repository. */
export function signingKeyExpired(machine: string, { stderr }: RemoteResult): Problem {
  return new Problem({
    code: 'host.signing-key-expired',
    what: `${machine}: ${stderr
      .trim()
      .split('\n')
      .at(-1)
      ?.replace(/^error: /, '')}`,
    where: machine,
    remedy:
      "Slipway fetched the keys of its own repositories again and got no valid one. Update the key and the package lists on your mirror, or wait until the publisher extends the key, and check the machine's clock. Then comment `/slipway apply`.",
    retry: 'later',
  })
}
