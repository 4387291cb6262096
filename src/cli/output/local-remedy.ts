import type { ProblemFields } from '../../core/model/problem.ts'

/**
 * Remedies are written for runs that a pull request started. For a run on this machine, this replaces their comment commands
 * with the CLI's. A remedy that already names both is left alone.
 */
export function withLocalRemedy<P extends ProblemFields>(problem: P, invocation: string, cluster: string): P {
  const { remedy } = problem
  if (remedy === undefined || remedy.includes('`slipway apply')) return problem
  const local = remedy.replaceAll(
    /([cC])omment `\/slipway (apply|plan)`/g,
    (_, initial, verb) =>
      `${initial === 'C' ? 'Run' : 'run'} \`${invocation} apply ${cluster}${verb === 'plan' ? ' --dry-run' : ''}\``,
  )
  return { ...problem, remedy: local }
}
