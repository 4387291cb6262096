import { Problem } from '../../../src/core/model/problem.ts'
import type { Step } from '../../../src/core/model/step.ts'
import type { ActionContext } from '../../executor/action.ts'
import type { Lan } from '../../clients/lan.ts'
import { NOT_OWNED } from '../../host/fence.ts'
import { scriptProblem } from '../../host/script-problem.ts'
import { shellScript } from '../../host/shell-script.ts'

const LOOK_TIMEOUT_MS = 60_000

const INSPECT = shellScript('distributions/k3s/scripts/host-state.sh')

interface K3sState {
  /** It carries the cluster's mark: a start was begun there at least. */
  readonly marked: boolean
  /** It was started and had a cluster, and we wrote so. */
  readonly joined: boolean
  /** The API server of this server answers that it is ready. */
  readonly ready: boolean
  /** That its node is to have; `undefined` while the interface has none. */
  readonly address: string | undefined
}

/** @throws Problem `host.another-cluster` when K3s is there that this cluster did not start. */
export async function k3sState(
  { target, mark, nodeInterface = '' }: Pick<Step<'init-k3s' | 'join-k3s'>, 'target' | 'mark' | 'nodeInterface'>,
  lan: Lan,
  context: ActionContext,
): Promise<K3sState> {
  const { machine, address } = target
  const result = await lan.remote.run(
    target,
    INSPECT,
    { NODE_INTERFACE: nodeInterface },
    { timeoutMs: LOOK_TIMEOUT_MS, signal: context.signal },
  )
  const said = (name: string): string => new RegExp(`^${name}=(.*)$`, 'm').exec(result.stdout)?.[1] ?? ''
  const another = result.exit === NOT_OWNED ? result.stderr.trim() : `it carries the mark ${said('mark')}`
  if (result.exit === NOT_OWNED || (said('mark') !== '' && said('mark') !== mark))
    throw new Problem({
      code: 'host.another-cluster',
      what: `${machine} (${address}) is part of another cluster: ${another}`,
      remedy: `Give this cluster another machine, or take ${machine} out of its cluster and run \`k3s-uninstall.sh\` on it yourself.`,
      retry: 'later',
    })
  if (result.exit !== 0)
    throw scriptProblem(machine, `looking at ${machine}`, result, {
      code: 'host.look',
      remedy: `Log in on ${machine} and see what is wrong.`,
    })
  const found = said('address') === '' ? undefined : said('address')
  return {
    marked: said('mark') !== '',
    joined: said('joined') === 'yes',
    ready: said('ready') === 'yes',
    address: nodeInterface === '' ? address : found,
  }
}
