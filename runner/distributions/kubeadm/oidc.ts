import type { Step } from '../../../src/core/model/step.ts'
import { type ScriptFailure, runScript } from '../../host/run-script.ts'
import type { Lan } from '../../lan/lan.ts'
import { CHANGING, readRecord, writeRecord } from '../../cluster/gitops/record.ts'
import { OIDC_RECORD, readStoredOidc, writeStoredOidc } from '../../cluster/kubeadm-config.ts'
import type { Action } from '../../executor/action.ts'
import { parseOidcFlags } from '../../facts/node-settings.ts'
import { shellScript } from '../../host/shell-script.ts'
import { assertQuorum } from './etcd-quorum.ts'

/** Four minutes each for the API server and a rollback, and ten for a kubeadm that is still running. */
const TIMEOUT_MS = 22 * 60_000
const INSPECT_TIMEOUT_MS = 60_000

const INSPECT = shellScript('facts/scripts/oidc.sh')
const SET = shellScript('distributions/kubeadm/scripts/static-pods/set-oidc.sh')

export const setOidc: Action<'set-oidc', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan, { signal }) {
    const stdout = await runScript(lan, step.target, INSPECT, {
      timeoutMs: INSPECT_TIMEOUT_MS,
      signal,
      failure: failure(step),
    })
    return parseOidcFlags(stdout) === step.flags.join(' ') ? 'done' : 'needed'
  },
  async apply(step, lan, context) {
    const { machine } = step.target
    if (lan.spec.machines.filter(({ role }) => role === 'control-plane').length > 1)
      await assertQuorum(lan, context, machine)
    // Recorded first, so that reverting an interrupted change is planned too.
    await writeRecord(await lan.kube(), { [OIDC_RECORD]: CHANGING })
    context.progress('restarting the API server with the new OIDC settings')
    await runScript(lan, step.target, SET, {
      timeoutMs: TIMEOUT_MS,
      signal: context.signal,
      mark: step.mark,
      parameters: { NODE: machine, FLAGS: step.flags.join(' ') },
      failure: failure(step),
    })
  },
}

export const storeOidc: Action<'store-oidc', Lan> = {
  timeoutMs: 5 * 60_000,
  async check(step, lan) {
    const kube = await lan.kube()
    const isRecorded = ((await readRecord(kube)).get(OIDC_RECORD) ?? null) === finalRecord(step)
    return isRecorded && (await readStoredOidc(kube)) === step.flags.join(' ') ? 'done' : 'needed'
  },
  async apply(step, lan) {
    const kube = await lan.kube()
    await writeRecord(kube, { [OIDC_RECORD]: CHANGING })
    await writeStoredOidc(kube, step.flags)
    await writeRecord(kube, { [OIDC_RECORD]: finalRecord(step) })
  },
}

function finalRecord({ flags }: Step<'store-oidc'>): string | null {
  return flags.length === 0 ? null : 'applied'
}

function failure({ target: { machine } }: Step<'set-oidc'>): ScriptFailure {
  return {
    operation: `setting OIDC on ${machine}`,
    code: 'kubeadm.oidc',
    remedy: `Check the API server's log in /var/log/pods on ${machine}, then correct or remove \`access.oidc\`.`,
  }
}
