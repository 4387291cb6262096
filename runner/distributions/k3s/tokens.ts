import { createHash, randomBytes } from 'node:crypto'
import { ownerMark } from '../../../src/core/model/owner-mark.ts'
import type { Step } from '../../../src/core/model/step.ts'
import type { Problem } from '../../../src/core/base/problem.ts'
import { runScript, type ScriptFailure, tryScript } from '../../host/run-script.ts'
import { scriptProblem } from '../../host/script-problem.ts'
import type { LanKeys } from '../../state/keys.ts'
import { allControlPlanes } from '../../lan/control-planes.ts'
import type { Lan } from '../../lan/lan.ts'
import type { ActionContext } from '../../executor/action.ts'
import { targetOf } from '../../host/ssh-target.ts'
import { certificateAuthority } from '../../cluster/ca-certificate.ts'
import { shellScript } from '../../host/shell-script.ts'

/** The token that a machine starts with; `config.yaml` names this file. */
export const TOKEN_FILE = '/etc/rancher/k3s/token'
/** On servers only: the password that agents join with. */
export const AGENT_TOKEN_FILE = '/etc/rancher/k3s/agent-token'

const AGENT_TOKEN_BYTES = 32
const READ_TIMEOUT_MS = 30_000

export const READ_TOKENS = shellScript('distributions/k3s/scripts/read-tokens.sh')
const READ_FROM_MEMBER = shellScript('distributions/k3s/scripts/read-member-tokens.sh')

/** The contents of a machine's token files. */
export interface K3sTokens {
  readonly token: string
  /** Only for a server, and only if the cluster has a separate agent token. */
  readonly agentToken: string | undefined
}

/** The short form of a token that may be in the secure form, `K10<CA hash>::<user>:<password>`. */
export function tokenPassword(token: string): string {
  return token.replace(/^K10[0-9a-f]{64}::[^:]*:/, '')
}

/** Saves the tokens in the output of {@link READ_TOKENS}. Returns false if the host has none. */
export function recordTokens(stdout: string, keys: LanKeys): boolean {
  const token = /^token=(.+)$/m.exec(stdout)?.[1]
  if (token === undefined) return false
  keys.recordK3sToken(tokenPassword(token))
  keys.recordK3sAgentToken(/^agent-token=(.+)$/m.exec(stdout)?.[1])
  return true
}

/**
 * Tokens for the first server, in short form because the CA does not exist yet. A host that has tokens keeps them: its
 * datastore is encrypted with the server token, and its agents may rely on there being no agent token.
 */
export async function initTokens({ target }: Step<'init-k3s'>, lan: Lan, context: ActionContext): Promise<K3sTokens> {
  const stdout = await runScript(lan, target, READ_TOKENS, {
    timeoutMs: READ_TIMEOUT_MS,
    signal: context.signal,
    quotable: () => '',
    failure: readFailure(target.machine),
  })
  if (!recordTokens(stdout, lan.keys)) lan.keys.recordK3sAgentToken(randomBytes(AGENT_TOKEN_BYTES).toString('hex'))
  return { token: await lan.keys.k3sToken(), agentToken: lan.keys.k3sAgentToken() }
}

/**
 * Tokens for a joining machine, in secure form, so that it verifies the cluster's CA before it sends the password.
 * @see https://docs.k3s.io/cli/token
 */
export async function joinTokens(step: Step<'join-k3s'>, lan: Lan, context: ActionContext): Promise<K3sTokens> {
  const caHash = (await refreshTokens(step, lan, context)) ?? storedCaHash(lan.keys)
  const serverToken = await lan.keys.k3sToken()
  const agentToken = lan.keys.k3sAgentToken()
  if (step.role === 'control-plane') return { token: `K10${caHash}::server:${serverToken}`, agentToken }
  // Without an agent token, K3s gives the user `node` the server's password.
  return { token: `K10${caHash}::node:${agentToken ?? serverToken}`, agentToken: undefined }
}

/**
 * Reads the tokens from a server, because an administrator may have rotated them. Returns the CA hash, or `undefined` if
 * no server can be asked.
 * @throws Problem `k3s.start` if no server returns its tokens, and one cannot read them.
 */
async function refreshTokens(step: Step<'join-k3s'>, lan: Lan, { signal }: ActionContext): Promise<string | undefined> {
  const { spec, keys } = lan
  // A server that rejoins is asked last: its tokens may be those of a cluster that has since been restored.
  const servers = allControlPlanes(lan).toSorted(
    (a, b) => Number(a.name === step.target.machine) - Number(b.name === step.target.machine),
  )
  let unreadable: Problem | undefined
  for (const server of servers) {
    const { exit, stdout, stderr, problem } = await tryScript(lan, targetOf(server, lan), READ_FROM_MEMBER, {
      timeoutMs: READ_TIMEOUT_MS,
      signal,
      parameters: { MARK: ownerMark(spec, server.name) },
      tolerate: 'all',
    })
    if (exit === 0 && recordTokens(stdout, keys)) return /^ca-hash=([0-9a-f]{64})$/m.exec(stdout)?.[1]
    if (exit === 0 || problem !== undefined) continue
    const failure = readFailure(server.name)
    unreadable ??= scriptProblem(server.name, failure.operation, { exit, stderr, stdout: '' }, failure)
  }
  if (unreadable !== undefined) throw unreadable
  return undefined
}

function readFailure(machine: string): ScriptFailure {
  return {
    operation: `reading the K3s tokens on ${machine}`,
    code: 'k3s.start',
    remedy: `Restore that file on ${machine}. The other servers and the backups have a copy.`,
    next: 'apply',
  }
}

/** K3s hashes its self-signed CA as the PEM file that it also embeds in the admin kubeconfig. */
function storedCaHash(keys: LanKeys): string {
  return createHash('sha256')
    .update(certificateAuthority(keys.kubeconfig() ?? ''))
    .digest('hex')
}
