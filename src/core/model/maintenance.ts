import { Problem } from '../base/problem.ts'

/** Why nothing happens to a cluster between `slipway maintenance start` and `end`. */
export function maintenanceProblem(cluster: string): Problem {
  return new Problem({
    code: 'maintenance.active',
    what: `${cluster} is in maintenance`,
    remedy: `Run \`slipway maintenance end ${cluster}\` on the runner.`,
    retry: 'later',
  })
}
