import type { ClusterSpec } from '../../core/spec/cluster-spec.ts'
import { noOrigin } from '../../forge/local/index.ts'
import type { WorkingCopy } from '../../forge/local/working-copy.ts'
import { followWarnings, unknownHostKeys } from '../workspace/followed-address.ts'
import type { Finding } from '../../core/model/finding.ts'

/**
 * Whether `slipway render` will know where the repository is, and the clusters too.
 * @throws Problem `git.no-origin`, as it does.
 */
export function remoteFindings(copy: WorkingCopy, specs: readonly ClusterSpec[]): readonly Finding[] {
  if (copy.repository === undefined) throw noOrigin(copy.root, copy)
  const warnings = [...followWarnings(copy, specs), ...hostKeyWarnings(specs)]
  if (warnings.length > 0) return warnings.map((warning) => ({ about: 'remote', state: 'warning', ...warning }))
  return [{ about: 'remote', state: 'fine', what: copy.repository.sshUrl }]
}

/** The app asks the forge itself, so whoever leaves the work to it needs none here. */
function hostKeyWarnings(specs: readonly ClusterSpec[]): readonly Pick<Finding, 'what' | 'remedy'>[] {
  const [unknown] = specs.flatMap((spec) => unknownHostKeys(spec) ?? [])
  return unknown === undefined
    ? []
    : [
        {
          what: unknown.what,
          remedy: '`apply`, and `plan` and `status` of a cluster that exists, need --known-hosts FILE.',
        },
      ]
}
