import { manifest } from '../../src/core/gitops/manifest.ts'

export const IMAGE = 'docker.io/library/busybox'

export interface AppOptions {
  readonly tag?: string
  readonly script?: string
  /** The value of the label that its selector matches. */
  readonly label?: string
  readonly container?: object
  /** A ConfigMap to mount at `/config`. */
  readonly config?: string
}

/** A Deployment of one pod in `default`. */
export function app(
  name: string,
  { tag = '1.35.0', script = 'sleep 86400', label = name, container, config }: AppOptions = {},
): string {
  const labels = { app: label }
  const mount = config && { volumeMounts: [{ name: 'config', mountPath: '/config' }] }
  const volume = config && { volumes: [{ name: 'config', configMap: { name: config } }] }
  const containers = [
    { name: 'server', image: `${IMAGE}:${tag}`, command: ['sh', '-c', script], ...mount, ...container },
  ]
  const template = { metadata: { labels }, spec: { terminationGracePeriodSeconds: 1, containers, ...volume } }
  return manifest([
    {
      apiVersion: 'apps/v1',
      kind: 'Deployment',
      metadata: { name, namespace: 'default' },
      spec: { selector: { matchLabels: labels }, template },
    },
  ])
}
