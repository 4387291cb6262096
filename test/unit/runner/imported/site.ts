import { X509Certificate } from 'node:crypto'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parse, stringify } from 'yaml'
import { readKubeconfig } from '../../../../runner/clients/kubeconfig.ts'
import { slipway, temporaryRepository } from '../../cli/console.ts'

export function fingerprintOf(kubeconfig: string): string {
  const { fingerprint256 } = new X509Certificate(readKubeconfig(kubeconfig).ca)
  return `sha256:${fingerprint256.replaceAll(':', '').toLowerCase()}`
}

/** The kubeconfig with other fields in its only cluster, and optionally another user. */
export function kubeconfigWith(kubeconfig: string, cluster: object, user?: object): string {
  const document = parse(kubeconfig) as { clusters: [{ cluster: object }]; users: [{ user: object }] }
  Object.assign(document.clusters[0].cluster, cluster)
  if (user !== undefined) document.users[0].user = user
  return stringify(document)
}

/** A repository with the imported cluster `home`, and a runner.yaml that reaches it through this kubeconfig. */
export function importedSite(kubeconfig: string) {
  const repository = temporaryRepository('git@github.com:ada/homelab.git')
  const { folder } = repository
  const write = (path: string, text: string): void => writeFileSync(join(folder, path), text, { mode: 0o600 })
  const imported = { connection: 'home', caFingerprint: fingerprintOf(kubeconfig) }
  const site = {
    ...repository,
    write,
    read: (path: string) => readFileSync(join(folder, path), 'utf8'),
    spec(spec: object = {}): void {
      const document = { apiVersion: 'slipway.dev/v1alpha1', kind: 'Cluster', metadata: { name: 'home' } }
      write('clusters/home/cluster.yaml', stringify({ ...document, spec: { imported, gitops: 'none', ...spec } }))
    },
    runner(connection: object = {}): void {
      const connections = { home: { kind: 'kubeconfig', file: 'kubeconfig', ...connection } }
      write('runner.yaml', stringify({ clusters: ['*'], connections, allow: { steps: 'all' } }))
    },
    run: (command: string) => slipway(folder, [...command.split(' '), '--config', join(folder, 'runner.yaml')]),
  }
  mkdirSync(join(folder, 'clusters/home'), { recursive: true })
  write('kubeconfig', kubeconfig)
  site.spec()
  site.runner()
  return site
}
