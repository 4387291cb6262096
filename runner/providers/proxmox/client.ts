import { request, type Dispatcher } from 'undici'
import { parseBody } from '../../../src/core/base/json.ts'
import { messageOf, Problem } from '../../../src/core/base/problem.ts'
import { isRecord, records } from '../../../src/core/base/records.ts'
import { redact, redactStart } from '../../../src/secrets/redact.ts'
import { type Clock, monotonicNow } from '../../../src/ports/clock.ts'
import { pending, waitFor } from '../../clients/wait-for.ts'
import type { ProxmoxConnection } from '../../config.ts'
import type { Dial } from '../../clients/https-agent.ts'
import type { ProxmoxApi, ProxmoxVm, TaskOptions } from './api.ts'
import { certificateRemedy, type Endpoint, openEndpoints } from './endpoints.ts'
import { readSecretFile } from '../../clients/secret-file.ts'

/** Maximum response size. A list of 1,000 VMs is about 1 MB. */
const MAX_RESPONSE_BYTES = 16 * 1024 * 1024
/** Delays before each retry of a GET. This client never retries a write. */
const GET_RETRY_DELAYS_MS = [500, 2_000, 5_000] as const
/** The poll interval for a task grows from the first value to the last. */
const FIRST_POLL_MS = 500
const LAST_POLL_MS = 2_000
/** The log of a shorter task is not worth the requests. */
const LOG_AFTER_MS = 4_000
/** A node may not list a task immediately after it has started. */
const UNKNOWN_TASK_MS = 5_000
/** Task log lines read per request. */
const LOG_LINES = 500
/** The log of a failed task is read up to this many requests, and its last lines are reported. */
const MAX_LOG_PAGES = 20
const FAILURE_LINES = 4
const NOT_IMPLEMENTED = 501
/** Warnings reported per task. */
const MAX_WARNINGS = 10
/** Before Proxmox VE 9, a disk that cannot be removed gets a plain log line, and the task ends with OK. */
const WARNING_LINE = /^(?:WARN: |(?=Could not remove disk ))/
const MAX_VMS = 1_000
/** VM configurations read in parallel. */
const PARALLEL_READS = 4

/** An error response from Proxmox, or a request that got no response (status 0). */
export class ProxmoxApiError extends Problem {
  readonly status: number
  constructor(connection: string, status: number, what: string, cause?: unknown) {
    super(
      {
        code: status === 0 ? 'proxmox.unreachable' : status === 401 ? 'proxmox.credentials' : 'proxmox.refused',
        what: `Proxmox "${connection}": ${what}`,
        ...(status === 0
          ? {
              remedy:
                "Check that the Proxmox node in the connection's `url` is up and reachable, or list other nodes in its `fallbacks`.",
            }
          : status === 401
            ? { remedy: "Check the token in the connection's `tokenFile`: USER@REALM!TOKENID=UUID." }
            : status === 403
              ? { remedy: 'Grant that privilege on that path to both the user and the token.' }
              : {}),
        retry: status === 0 || status >= 500 || status === 429 || isTransient(what) ? 'now' : 'never',
      },
      { cause },
    )
    this.status = status
  }
}

/** True for lock timeouts and busy nodes. */
function isTransient(text: string): boolean {
  return /got timeout|can't lock file|VM is locked|got no worker upid|no quorum|got signal|connection (refused|reset)/i.test(
    text,
  )
}

interface ApiResponse {
  readonly status: number
  readonly reason: string
  readonly body: Readonly<Record<string, unknown>>
}

/**
 * A client for a Proxmox VE cluster, which it reaches through one node at a time.
 * @throws Problem `proxmox.token-file` if the token file is unreadable or other users can read it.
 */
export function proxmoxClient(
  name: string,
  connection: ProxmoxConnection,
  dial: Dial,
  clock: Clock,
): ProxmoxApi & { close(): Promise<void> } {
  const authorization = `PVEAPIToken=${readToken(name, connection.tokenFile)}`
  const endpoints = openEndpoints(name, connection, dial)

  async function send(
    endpoint: Endpoint,
    method: Dispatcher.HttpMethod,
    path: string,
    body?: Readonly<Record<string, unknown>>,
    signal?: AbortSignal,
  ): Promise<ApiResponse> {
    try {
      const response = await request(`${endpoint.base}${path}`, {
        method,
        dispatcher: endpoint.agent,
        headers: {
          authorization,
          accept: 'application/json',
          ...(body === undefined ? {} : { 'content-type': 'application/json' }),
        },
        body: body === undefined ? null : JSON.stringify(body),
        ...(signal === undefined ? {} : { signal }),
      })
      const chunks: Buffer[] = []
      let size = 0
      for await (const chunk of response.body as AsyncIterable<Buffer>) {
        size += chunk.length
        if (size > MAX_RESPONSE_BYTES) throw new Error('the response is too large')
        chunks.push(chunk)
      }
      return {
        status: response.statusCode,
        reason: response.statusText,
        body: parseBody(Buffer.concat(chunks).toString('utf8')),
      }
    } catch (error) {
      if (error instanceof Problem && error.code === 'tls.untrusted')
        throw new Problem({ ...error.toJSON(), remedy: certificateRemedy(endpoint) }, { cause: error })
      if (error instanceof Problem || signal?.aborted === true) throw error
      endpoints.leave(endpoint)
      const reason = messageOf(error)
      throw new ProxmoxApiError(name, 0, `${method} ${withoutQuery(path)}: ${redact(reason)}`, error)
    }
  }

  async function call(
    method: Dispatcher.HttpMethod,
    path: string,
    body?: Readonly<Record<string, unknown>>,
    signal?: AbortSignal,
  ): Promise<unknown> {
    const endpoint = endpoints.current()
    const response = await send(endpoint, method, path, body, signal)
    if (isForeign(response))
      throw new Problem({
        code: 'proxmox.not-api',
        what: `Proxmox "${name}": ${endpoint.base} is not a Proxmox VE API (${method} ${withoutQuery(path)} returned HTTP ${response.status})`,
        remedy: `Set \`${endpoint.setting}.url\` in runner.yaml to the address of a node, such as https://pve1.lan:8006.`,
        retry: 'never',
      })
    if (response.status >= 300) throw apiError(name, method, path, response)
    return response.body['data']
  }

  async function getFromAnyNode(path: string, signal?: AbortSignal): Promise<unknown> {
    for (let untried = endpoints.count - 1; ; untried--) {
      try {
        return await call('GET', path, undefined, signal)
      } catch (error) {
        if (!(error instanceof ProxmoxApiError) || error.status !== 0 || untried === 0) throw error
      }
    }
  }

  async function get(path: string, signal?: AbortSignal): Promise<unknown> {
    for (let attempt = 0; ; attempt++) {
      try {
        return await getFromAnyNode(path, signal)
      } catch (error) {
        const wait = GET_RETRY_DELAYS_MS[attempt]
        if (!(error instanceof ProxmoxApiError) || !isRetryable(error) || wait === undefined) throw error
        await clock.sleep(wait, signal)
      }
    }
  }

  async function listVms(): Promise<readonly VmResource[]> {
    return records(await get('/cluster/resources?type=vm')).map((row) => ({
      vmid: Number(row['vmid']),
      node: String(row['node']),
      name: typeof row['name'] === 'string' ? row['name'] : '',
      running: row['status'] === 'running',
      kind: row['type'] === 'lxc' ? 'lxc' : 'qemu',
    }))
  }

  /** Reads a VM's status or configuration from its node. Returns `undefined` if the VM was deleted or has migrated. */
  async function readVm(
    { node, kind, vmid }: VmResource,
    what: 'status/current' | 'config' | 'config?current=1',
  ): Promise<Readonly<Record<string, unknown>> | undefined> {
    try {
      const response = await get(`/nodes/${node}/${kind}/${vmid}/${what}`)
      return isRecord(response) ? response : {}
    } catch (error) {
      if (error instanceof ProxmoxApiError && /does not exist/.test(error.what)) return undefined
      // A deleted VM leaves its pool, so a token that has its privileges from the pool is denied instead.
      const isDenied = error instanceof ProxmoxApiError && error.status === 403
      if (isDenied && !(await listVms()).some((row) => row.vmid === vmid)) return undefined
      throw error
    }
  }

  /**
   * Reads a VM on whichever node has it. Its old node says "does not exist" after a migration too, so a VM counts as
   * deleted only once the cluster no longer lists it.
   */
  async function followVm(
    listed: VmResource,
    read: (row: VmResource) => Promise<ProxmoxVm | undefined>,
  ): Promise<ProxmoxVm | undefined> {
    let row = listed
    for (const delay of GET_RETRY_DELAYS_MS) {
      const vm = await read(row)
      if (vm !== undefined) return vm
      const again = (await listVms()).find(({ vmid }) => vmid === listed.vmid)
      if (again === undefined) return undefined
      if (again.node === row.node) await clock.sleep(delay)
      row = again
    }
    throw new ProxmoxApiError(name, 500, `VM ${row.vmid} is listed on ${row.node}, which does not have it`)
  }

  async function readWithStatus(row: VmResource): Promise<ProxmoxVm | undefined> {
    const [status, config] = await Promise.all([readVm(row, 'status/current'), readVm(row, 'config')])
    if (status === undefined || config === undefined) return undefined
    const haState = isRecord(status['ha']) ? status['ha']['state'] : undefined
    return { ...vmOf(row, status['status'] === 'running', config), ...(typeof haState === 'string' && { haState }) }
  }

  /** For a running VM, reads the current configuration without pending changes. */
  async function readCurrent(row: VmResource): Promise<ProxmoxVm | undefined> {
    const running = row.running || (await readVm(row, 'status/current'))?.['status'] === 'running'
    const config = await readVm(row, running ? 'config?current=1' : 'config')
    return config && vmOf(row, running, config)
  }

  async function awaitTask(upid: string, options: TaskOptions): Promise<void> {
    const node = upid.split(':')[1] ?? ''
    const path = `/nodes/${node}/tasks/${encodeURIComponent(upid)}`
    const kind = upid.split(':')[5] ?? 'task'
    const started = monotonicNow(clock)
    let logOffset = 0
    const intervalMs = (pauses: number) => Math.min(FIRST_POLL_MS * 1.5 ** pauses, LAST_POLL_MS)
    await waitFor(clock, { signal: options.signal, withinMs: options.timeoutMs, intervalMs }, async () => {
      const status = await get(`${path}/status`, options.signal).catch((error: unknown) => {
        const justStarted = monotonicNow(clock) - started < UNKNOWN_TASK_MS
        if (justStarted && error instanceof ProxmoxApiError && /no such task/.test(error.what)) return {}
        throw error
      })
      const { status: state, exitstatus } = isRecord(status) ? status : {}
      if (state === 'stopped') {
        const outcome = typeof exitstatus === 'string' ? exitstatus : 'no result'
        if (outcome === 'OK' || outcome.startsWith('WARNINGS')) {
          if (options.warn === undefined || (outcome === 'OK' && kind !== 'qmdestroy')) return undefined
          for (const warning of warningsOf(outcome, await readLogFrom(path, 0)))
            options.warn(`${kind} ${upid.split(':')[6] ?? ''} on ${node}: ${warning}`)
          return undefined
        }
        throw new Problem({
          code: 'proxmox.task-failed',
          what: `Proxmox "${name}": ${kind} on ${node}: ${redactStart(outcome, 1_000)}${await logEnd(path, logOffset)}`,
          remedy: `Check the log of task ${kind} ${upid.split(':')[6] ?? ''} on ${node}.`,
          retry: isTransient(outcome) ? 'now' : 'later',
        })
      }
      if (options.progress !== undefined && monotonicNow(clock) - started >= LOG_AFTER_MS)
        logOffset = await reportLog(path, logOffset, options.progress)
      return pending(`waiting for ${kind} on ${node}`, {
        code: 'proxmox.task-slow',
        what: `Proxmox "${name}": ${kind} on ${node} did not finish within ${Math.round(options.timeoutMs / 1000)} s`,
        remedy: `Check the task's log on ${node}, and wait until the task has finished or stop it.`,
        next: 'apply',
      })
    })
  }

  /** An unreadable log counts as empty. */
  async function readLog(path: string, from: number): Promise<readonly string[]> {
    const lines = records(await call('GET', `${path}/log?start=${from}&limit=${LOG_LINES}`).catch(() => []))
    return lines.map(({ t }) => (typeof t === 'string' && t !== 'no content' ? t : ''))
  }

  async function readLogFrom(path: string, from: number): Promise<readonly string[]> {
    const lines: string[] = []
    for (let page = 0; page < MAX_LOG_PAGES && lines.length === page * LOG_LINES; page++)
      lines.push(...(await readLog(path, from + lines.length)))
    return lines
  }

  /** The end of a failed task's log, as a suffix for its status. That often has only an exit code, and the log has the cause. */
  async function logEnd(path: string, alreadyRead: number): Promise<string> {
    const lines = await readLogFrom(path, Math.max(0, alreadyRead - LOG_LINES))
    const last = lines.filter((line) => line.trim() !== '' && !line.startsWith('TASK ')).slice(-FAILURE_LINES)
    return last.length === 0
      ? ''
      : `. Its log ends with: ${last.map((line) => redactStart(line.trim(), 250)).join(' | ')}`
  }

  /** Reports the latest line of a task's log and returns the next offset. */
  async function reportLog(path: string, from: number, progress: (text: string) => void): Promise<number> {
    const lines = await readLog(path, from)
    const last = lines.at(-1) ?? ''
    if (last !== '') progress(last.slice(0, 300))
    return from + lines.length
  }

  return {
    name,
    async version() {
      const response = await get('/version')
      return isRecord(response) ? String(response['version']) : ''
    },
    async findVm(vmid) {
      const row = (await listVms()).find((entry) => entry.vmid === vmid)
      return row && (await followVm(row, readWithStatus))
    },
    async vms(offline = []) {
      const queue = (await listVms()).slice(0, MAX_VMS)
      const read: ProxmoxVm[] = []
      const unread = new Map<number, string>()
      const inspect = async (row: VmResource): Promise<void> => {
        if (![...offline, ...unread.values()].includes(row.node)) {
          try {
            const vm = await followVm(row, readCurrent)
            if (vm !== undefined) read.push(vm)
            return
          } catch (error) {
            // Continue only if the API node responded but could not reach the VM's node.
            if (!(error instanceof ProxmoxApiError) || error.status === 0 || error.retry !== 'now') throw error
          }
        }
        unread.set(row.vmid, row.node)
      }
      const worker = async (): Promise<void> => {
        for (let row = queue.shift(); row !== undefined; row = queue.shift()) await inspect(row)
      }
      await Promise.all(Array.from({ length: PARALLEL_READS }, worker))
      return { read: read.sort((a, b) => a.vmid - b.vmid), unread }
    },
    async isTaken(vmid) {
      try {
        await get(`/cluster/nextid?vmid=${vmid}`)
        return false
      } catch (error) {
        if (error instanceof ProxmoxApiError && error.status === 400) return true
        throw error
      }
    },
    async images(node, storage) {
      const rows = records(await get(`/nodes/${node}/storage/${storage}/content?content=import`))
      return rows
        .flatMap(({ volid }) => (typeof volid === 'string' ? [volid.slice(volid.lastIndexOf('/') + 1)] : []))
        .sort()
    },
    async storageContent(storage) {
      const rows = records(await get('/cluster/resources?type=storage'))
      const row = rows.find((entry) => entry['storage'] === storage)
      return typeof row?.['content'] === 'string' ? row['content'].split(',').filter((kind) => kind !== '') : []
    },
    get: (path) => get(path),
    async change(method, path, body, options) {
      // A DELETE has its parameters in the query: proxies may drop its body.
      const query = method === 'DELETE' ? queryOf(body) : ''
      const data = await call(method, `${path}${query}`, method === 'DELETE' ? undefined : body, options.signal)
      if (typeof data === 'string' && data.startsWith('UPID:')) await awaitTask(data, options)
      return data
    },
    close: () => endpoints.close(),
  }
}

/** An entry of `/cluster/resources`. */
interface VmResource {
  readonly vmid: number
  readonly node: string
  readonly name: string
  /**
   * As last reported by the node's pvestatd, up to ten seconds ago. `false` is unreliable: the VM may have started
   * since, or pvestatd may hang.
   */
  readonly running: boolean
  readonly kind: 'qemu' | 'lxc'
}

function vmOf(row: VmResource, running: boolean, config: Readonly<Record<string, unknown>>): ProxmoxVm {
  const { description, lock, name } = config
  return {
    vmid: row.vmid,
    node: row.node,
    name: typeof name === 'string' ? name : row.name,
    running,
    template: Number(config['template'] ?? 0) === 1,
    description: typeof description === 'string' ? description : '',
    ...(typeof lock === 'string' ? { lock } : {}),
    config,
  }
}

/** The warnings of a task that succeeded. If its log could not be read, its status still says that there were some. */
function warningsOf(outcome: string, log: readonly string[]): readonly string[] {
  const lines = log.filter((line) => WARNING_LINE.test(line)).slice(0, MAX_WARNINGS)
  if (lines.length === 0 && outcome !== 'OK') return [`ended with "${outcome}". See the task's log in Proxmox`]
  return lines.map((line) => redactStart(line.replace(WARNING_LINE, '').trim(), 300))
}

/** A login page, a redirect or a 404 comes from some other server. Reading it as "no VMs" would plan a new cluster. */
function isForeign({ status, body }: ApiResponse): boolean {
  return (status < 400 || status === 404) && !('data' in body)
}

/** A GET is safe to repeat, so it is retried unless the result cannot change. */
function isRetryable(error: ProxmoxApiError): boolean {
  return error.retry === 'now' && error.status !== NOT_IMPLEMENTED && !/does not exist|no such task/.test(error.what)
}

function readToken(name: string, file: string): string {
  return readSecretFile(name, file, {
    code: 'proxmox.token-file',
    contents: 'API token',
    pattern: /^[^\s@]+@[^\s!]+![^\s=]+=[0-9a-fA-F-]{36}$/,
    remedies: {
      unreadable: 'Write the API token to that file as USER@REALM!TOKENID=UUID, with mode 0600.',
      invalid: 'Write it as USER@REALM!TOKENID=UUID, on one line.',
    },
  })
}

function apiError(name: string, method: string, path: string, { status, reason, body }: ApiResponse): ProxmoxApiError {
  const { message, errors } = body
  const fields = isRecord(errors)
    ? Object.entries(errors).map(([field, text]) => `${field}: ${String(text).trim()}`)
    : []
  const summary = typeof message === 'string' && message.trim() !== '' ? message.trim() : reason
  const details = [summary || `HTTP ${status}`, ...fields].join('; ')
  return new ProxmoxApiError(name, status, `${method} ${withoutQuery(path)}: ${redactStart(details, 1_000)}`)
}

function withoutQuery(path: string): string {
  return path.split('?', 1)[0] ?? path
}

function queryOf(body: Readonly<Record<string, unknown>>): string {
  const pairs = Object.entries(body).map(([key, value]): [string, string] => [key, String(value)])
  return pairs.length === 0 ? '' : `?${new URLSearchParams(pairs).toString()}`
}
