import { records, text } from '../../../../src/core/base/records.ts'
import type { VmRemovalFacts } from '../../../../src/core/model/facts.ts'
import type { ProxmoxApi, ProxmoxVm } from '../api.ts'
import { ifReadable } from '../nodes.ts'

const MAX_NAMES = 20
const NAME = /^[\w.:-]{1,100}$/

/**
 * Returns a lookup of what prevents a VM's deletion or is affected by it. Backup jobs are listed only for a token with
 * Sys.Audit on `/`.
 */
export async function readRemovalFacts(api: ProxmoxApi): Promise<(vm: ProxmoxVm) => VmRemovalFacts> {
  const [replications, backups] = await Promise.all([
    ifReadable(api.get('/cluster/replication')),
    ifReadable(api.get('/cluster/backup')),
  ])
  return ({ vmid, lock, config: { protection, parent } }) => {
    const replicatedTo = names(
      records(replications)
        .filter(({ guest }) => Number(guest) === vmid)
        .map(({ target }) => target),
    )
    const listing = records(backups).filter((job) => String(job['vmid']).split(',').includes(String(vmid)))
    const backupJobs = names(listing.map(({ id }) => id))
    const [snapshot] = names([parent])
    return {
      ...(lock !== undefined && { locked: lock }),
      ...(Number(protection) === 1 && { protected: true }),
      ...(snapshot !== undefined && { snapshot }),
      ...(replicatedTo.length > 0 && { replicatedTo }),
      ...(backupJobs.length > 0 && { backupJobs }),
      ...(replications === undefined && { replicasUnknown: true }),
      ...(backups === undefined && { backupJobsUnknown: true }),
    }
  }
}

function names(values: readonly unknown[]): readonly string[] {
  const valid = values.map((value) => text(value)).filter((name) => NAME.test(name))
  return [...new Set(valid)].toSorted().slice(0, MAX_NAMES)
}
