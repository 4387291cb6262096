import { Problem } from '../../../src/core/model/problem.ts'
import type { SshTarget } from '../../../src/core/model/steps/host.ts'
import type { ActionContext } from '../../executor/action.ts'
import type { Lan } from '../../clients/lan.ts'
import { scriptProblem } from '../../host/script-problem.ts'
import { shellScript } from '../../host/shell-script.ts'

const LOOK_TIMEOUT_MS = 60_000

const INSPECT = shellScript('distributions/kubeadm/scripts/host-state.sh')

export interface HostState {
  readonly mark: string
  readonly kubelet: boolean
  readonly admin: boolean
  readonly apiserver: boolean
  /** kubeadm ended well, and we wrote so. */
  readonly joined: boolean
  /** The API server on this host answers that it is ready. */
  readonly ready: boolean
}

/** @throws Problem `host.another-cluster` when kubeadm files are there that this cluster did not make. */
export async function hostState(target: SshTarget, mark: string, lan: Lan, context: ActionContext): Promise<HostState> {
  const result = await lan.remote.run(target, INSPECT, {}, { timeoutMs: LOOK_TIMEOUT_MS, signal: context.signal })
  if (result.exit !== 0)
    throw scriptProblem(target.machine, `looking at ${target.machine}`, result, {
      code: 'host.look',
      remedy: `Log in on ${target.machine} and see what is wrong.`,
    })
  const said = new Map(
    result.stdout
      .split('\n')
      .flatMap((line): readonly (readonly [string, string])[] =>
        line.includes('=') ? [[line.slice(0, line.indexOf('=')), line.slice(line.indexOf('=') + 1)]] : [],
      ),
  )
  const yes = (name: string): boolean => said.get(name) === 'yes'
  const state = {
    mark: said.get('mark') ?? '',
    kubelet: yes('kubelet'),
    admin: yes('admin'),
    apiserver: yes('apiserver'),
    joined: yes('joined'),
    ready: yes('ready'),
  }
  if (state.mark !== '' && state.mark !== mark) throw foreign(target, `it carries the mark ${state.mark}`)
  if (state.mark === '' && (state.kubelet || state.admin || state.apiserver))
    throw foreign(target, 'kubeadm has been run on it by hand or for another cluster')
  return state
}

function foreign(target: SshTarget, why: string): Problem {
  return new Problem({
    code: 'host.another-cluster',
    what: `${target.machine} (${target.address}) is part of another cluster: ${why}`,
    remedy: `Give this cluster another machine, or take ${target.machine} out of its cluster and run \`kubeadm reset\` on it yourself.`,
    retry: 'later',
  })
}
