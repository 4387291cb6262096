import { defineStep } from './definition.ts'
import type { SshTarget } from './host.ts'

/** The port of every API server. */
export const API_PORT = 6443

export interface ClusterEndpoint {
  readonly host: string
  readonly port: number
}

/** As in a URL, such as `10.4.0.10:6443`. */
export function formatEndpoint({ host, port }: ClusterEndpoint): string {
  return `${host.includes(':') ? `[${host}]` : host.toLowerCase()}:${port}`
}

/** The inverse of {@link formatEndpoint}. Without a port, it is the API server's. */
export function parseEndpoint(text: string): ClusterEndpoint {
  const [, host = text, port = API_PORT] = /^\[?(.+?)\]?(?::(\d+))?$/.exec(text) ?? []
  return { host, port: Number(port) }
}

/** The steps that frame a move of the API endpoint with any distribution. */
export const endpointSteps = {
  /**
   * Records in the cluster that the endpoint is moving, so that an interrupted move is planned again even if the spec is
   * reverted. Stops if another device has the address that kube-vip is to announce.
   */
  'begin-endpoint-move': defineStep<{
    readonly cluster: string
    readonly endpoint: ClusterEndpoint
    /** The endpoints that clients may use now, as `host:port`. */
    readonly from: readonly string[]
    /** The address that kube-vip is to announce. */
    readonly virtualIp?: string
  }>({
    label: ['starting to move the endpoint', 'endpoint move started'],
    seconds: 5,
    role: 'configure',
  }),
  /** Waits until the runner and every node reach the cluster's API at the new endpoint, with a valid certificate. */
  'await-endpoint': defineStep<{
    readonly cluster: string
    readonly endpoint: ClusterEndpoint
    readonly hosts: readonly SshTarget[]
    /** Addresses that stop serving the API later in the plan. A name must not resolve to one. */
    readonly retiring: readonly string[]
  }>({
    label: ['waiting for the new endpoint', 'new endpoint responds'],
    seconds: 10,
    role: 'observe',
  }),
  /** Waits for a heartbeat from each node, then switches the runner's kubeconfig to the new endpoint. */
  'finish-endpoint-move': defineStep<{
    readonly cluster: string
    readonly endpoint: ClusterEndpoint
    readonly nodes: readonly string[]
  }>({
    label: ['verifying the new endpoint', 'endpoint moved'],
    seconds: 15,
    role: 'configure',
  }),
}
