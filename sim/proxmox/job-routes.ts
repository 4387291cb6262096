import type { Route } from './route.ts'

/** Replication and backup jobs. They are only listed, and never run. */
export const jobRoutes: readonly Route[] = [
  {
    method: 'GET',
    path: '/cluster/replication',
    run: ({ world, access }) =>
      (world.jobs.replication ?? [])
        .filter(({ guest }) => access.may(`/vms/${guest}`, ['VM.Audit'], world.vms.get(guest)?.pool))
        .map((job, jobnum) => ({ id: `${job.guest}-${jobnum}`, jobnum, type: 'local', ...job })),
  },
  {
    method: 'GET',
    path: '/cluster/backup',
    needs: ['/', 'Sys.Audit'],
    run: ({ world }) => (world.jobs.backup ?? []).map(({ id, vmids }) => ({ id, vmid: vmids.join(',') })),
  },
]
