import type { RemoteResult } from '../../../../runner/clients/remote.ts'
import { valueAt } from '../../../../src/core/base/records.ts'
import type { KubeObject } from '../../../../src/core/model/component.ts'
import type { SshTarget } from '../../../../src/core/model/steps/host.ts'

export interface HttpResponse {
  readonly status: number
  readonly body: string
}

/**
 * Accepts the changes of one command without passing them on, and shows them in its later reads. The simulated cluster
 * stays as it is, so nothing has to be restored.
 */
export class PretendedChanges {
  /** Such as `stop w-1`. */
  readonly made = new Set<string>()
  readonly #decision = new AbortController()
  /** Aborts when a host would reboot. The sweep stops the command there. */
  readonly decided = this.#decision.signal
  readonly #vmids: Readonly<Record<string, number>>
  readonly #off: Set<string>
  readonly #nodePatches = new Map<string, KubeObject>()
  #renewals = 0

  /** @param off - The machines that count as off at the start. */
  constructor(vmids: Readonly<Record<string, number>>, off: readonly string[]) {
    this.#vmids = vmids
    this.#off = new Set(off)
  }

  isOff(machine: string): boolean {
    return this.#off.has(machine)
  }

  request(method: string, path: string, body: unknown): HttpResponse {
    const [, vmid, power] = /\/qemu\/(\d+)\/status\/(start|shutdown)$/.exec(path) ?? []
    const [, pod] = /\/pods\/([^/]+)\/eviction$/.exec(path) ?? []
    const [, node] = /^\/api\/v1\/nodes\/([^/?]+)/.exec(path) ?? []
    if (vmid !== undefined) this.#setPower(this.#machineOf(vmid), power === 'start')
    else if (pod !== undefined) this.#record(`evict ${pod}`)
    else if (node !== undefined && method === 'PATCH') {
      const patch = JSON.parse(String(body)) as KubeObject
      this.#nodePatches.set(node, patch)
      this.#record(`${valueAt(patch, 'spec', 'unschedulable') === true ? 'cordon' : 'uncordon'} ${node}`)
    } else if (!path.includes('/namespaces/slipway-system/configmaps/')) this.#record(`${method} ${path}`)
    return { status: 200, body: '{"data":null}' }
  }

  /** @returns `undefined` for a script that only reads, and for a machine that does not exist. */
  script({ machine }: SshTarget, script: string): RemoteResult | undefined {
    const [, command] = /(systemctl poweroff|systemctl reboot|^touch )/.exec(script) ?? []
    if (command === undefined || !Object.hasOwn(this.#vmids, machine)) return undefined
    if (command === 'systemctl poweroff') this.#setPower(machine, false)
    else {
      this.#record(`reboot ${machine}`)
      this.#decision.abort()
    }
    return { exit: 0, stdout: '', stderr: '' }
  }

  reflectedIn(path: string, response: HttpResponse): HttpResponse {
    const edit = <T>(change: (body: T) => T): HttpResponse =>
      response.status === 200 ? { ...response, body: JSON.stringify(change(JSON.parse(response.body) as T)) } : response
    const [, vmid] = /\/qemu\/(\d+)\/status\/current$/.exec(path) ?? []
    if (vmid !== undefined && this.isOff(this.#machineOf(vmid)))
      return edit<{ data: object }>(({ data }) => ({ data: { ...data, status: 'stopped' } }))
    if (/\/pods\?/.test(path) && this.made.size > 0)
      return edit<{ items: KubeObject[] }>(({ items }) => ({
        items: items.filter(({ metadata }) => !this.made.has(`evict ${metadata.name}`)),
      }))
    // Every kubelet is alive.
    if (path.includes('/kube-node-lease/')) return edit<object>((lease) => ({ ...lease, spec: this.#renewal() }))
    const patch = this.#nodePatches.get(/^\/api\/v1\/nodes\/([^/?]+)$/.exec(path)?.[1] ?? '')
    if (patch === undefined) return response
    return edit<KubeObject>((node) => ({
      ...node,
      metadata: { ...node.metadata, annotations: { ...node.metadata.annotations, ...patch.metadata.annotations } },
      spec: { ...(node['spec'] as object), ...(patch['spec'] as object) },
    }))
  }

  #renewal(): { readonly renewTime: string } {
    return { renewTime: new Date(++this.#renewals).toISOString() }
  }

  #setPower(machine: string, isOn: boolean): void {
    if (isOn) this.#off.delete(machine)
    else this.#off.add(machine)
    this.#record(`${isOn ? 'start' : 'stop'} ${machine}`)
  }

  #record(change: string): void {
    if (!this.decided.aborted) this.made.add(change)
  }

  #machineOf(vmid: string): string {
    return Object.keys(this.#vmids).find((name) => this.#vmids[name] === Number(vmid)) ?? vmid
  }
}
