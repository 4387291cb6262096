import { execFileSync } from 'node:child_process'
import { createHash, generateKeyPairSync, X509Certificate } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, vi } from 'vitest'
import { parse, stringify } from 'yaml'
import { rotationOf } from '../../src/app/rotation/deploy-key.ts'
import { identityRotationOf } from '../../src/app/rotation/age-key.ts'
import { hasEnded } from '../../src/core/rotation/base.ts'
import { newAgeKey } from '../../src/secrets/age.ts'
import { encryptFile, KUBERNETES_SELECTION } from '../../src/secrets/sops/index.ts'
import { e2eEnvironment, type E2eEnvironment, type E2eOptions, FILE, REPOSITORY } from '../e2e/environment.ts'
import { clusterInit, flannel, node } from '../unit/sim/kube-fixture.ts'

const ENDPOINT = '10.4.0.11:6443'
export const DB = 'apps/db/secret.sops.yaml'
export const MEDIA = 'apps/media/secret.sops.yaml'
export const FOREIGN = 'talos/talsecret.sops.yaml'

export const secret = (namespace: string, name: string, stringData: Record<string, string>, metadata = {}) => ({
  apiVersion: 'v1',
  kind: 'Secret',
  metadata: { name, namespace, ...metadata },
  stringData,
})

export const gitRepository = (namespace: string, name: string, url: string, branch = 'main') => ({
  apiVersion: 'source.toolkit.fluxcd.io/v1',
  kind: 'GitRepository',
  metadata: { name, namespace },
  spec: { interval: '10m', url, ref: { branch }, secretRef: { name: 'flux-system' } },
})

export const kustomization = (namespace: string, name: string, path: string, more = {}) => ({
  apiVersion: 'kustomize.toolkit.fluxcd.io/v1',
  kind: 'Kustomization',
  metadata: { name, namespace },
  spec: {
    interval: '10m',
    path,
    prune: true,
    sourceRef: { kind: 'GitRepository', name: 'flux-system', namespace: 'flux-system' },
    ...more,
  },
})

export const refused = (code: string, what: RegExp) => ({
  state: 'stopped',
  reason: { code, what: expect.stringMatching(what) },
})

export const DECRYPTION = { decryption: { provider: 'sops', secretRef: { name: 'sops-age' } } }

export async function encryptedSecret(file: string, name: string, recipients: readonly string[]): Promise<string> {
  const plain = stringify(secret('default', name, { password: `hunter2-${name}` }))
  const options = { file, format: 'yaml', indent: 2, selection: KUBERNETES_SELECTION, now: new Date(0) } as const
  return new TextDecoder().decode(await encryptFile(plain, { ...options, keyGroups: [recipients] }))
}

/** An ECDSA key in PKCS #8, as `flux bootstrap` generates it. */
export function bootstrapKey(folder: string) {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-384' })
  const identity = privateKey.export({ type: 'pkcs8', format: 'pem' }).toString()
  const file = join(folder, 'bootstrap-key')
  writeFileSync(file, identity, { mode: 0o600 })
  return { identity, 'identity.pub': execFileSync('ssh-keygen', ['-y', '-f', file], { encoding: 'utf8' }) }
}

const namespaceObject = (name: string) => ({ apiVersion: 'v1', kind: 'Namespace', metadata: { name } })

/** A cluster that Slipway did not build. */
export async function runningCluster(site: E2eEnvironment) {
  const { world, folder } = site
  const cluster = await world.kube.init(
    clusterInit({ node: node('cp-1', '10.4.0.11'), controlPlaneEndpoint: ENDPOINT }),
  )
  const kubectl = async (argv: readonly string[], input = ''): Promise<string> => {
    const { stdout, stderr, exit } = await cluster.kubectl(argv, input)
    if (exit !== 0) throw new Error(stderr)
    return stdout
  }
  const apply = (...objects: unknown[]) =>
    kubectl(
      ['apply', '--server-side', '--force-conflicts', '-f', '-'],
      objects.map((one) => stringify(one)).join('---\n'),
    )
  const get = async (kind: string, namespace: string, name: string) =>
    JSON.parse(await kubectl(['get', kind, name, '-n', namespace, '-o', 'json']))

  await apply(namespaceObject('kube-flannel'), flannel())

  /** Merges a cluster file with these settings, and waits for its run. */
  async function importWith(settings: Record<string, unknown>) {
    const kubeconfig = cluster.kubeconfig('admin', `https://${ENDPOINT}`)
    writeFileSync(join(folder, 'kubeconfig'), kubeconfig, { mode: 0o600 })
    const runnerYaml = join(folder, 'runner.yaml')
    const connections = { home: { kind: 'kubeconfig', file: join(folder, 'kubeconfig') } }
    writeFileSync(runnerYaml, stringify({ ...parse(readFileSync(runnerYaml, 'utf8')), connections }))
    const ca = new X509Certificate(
      Buffer.from(parse(kubeconfig).clusters[0].cluster['certificate-authority-data'], 'base64'),
    )
    const spec = stringify({
      apiVersion: 'slipway.dev/v1alpha1',
      kind: 'Cluster',
      metadata: { name: 'home' },
      spec: {
        imported: { connection: 'home', caFingerprint: `sha256:${createHash('sha256').update(ca.raw).digest('hex')}` },
        ...settings,
      },
    })
    const runner = site.startRunner()
    const pull = await site.mergedPullRequest({ [FILE]: spec })
    const run = await site.run(pull)
    if (!run.includes(': done')) throw new Error(run)

    return { spec, runner, pull }
  }
  return { kubectl, apply, get, importWith }
}

/**
 * An imported cluster with a Flux that the user installed: a root Kustomization, and two nested ones that decrypt with
 * copies of one Secret in different namespaces.
 */
export async function importedFlux(options: E2eOptions = {}) {
  const site = await e2eEnvironment(options)
  const { forge, folder, repo } = site
  const { kubectl, apply, get, importWith } = await runningCluster(site)
  const [own, colleague] = [await newAgeKey(), await newAgeKey()]
  const key = bootstrapKey(folder)
  const url = await forge.sshUrl(REPOSITORY)
  const source = gitRepository('flux-system', 'flux-system', url)
  const root = kustomization('flux-system', 'flux-system', './cluster')
  const sopsConfig = `# Who can read what.
creation_rules:
  - path_regex: talos/.*\\.sops\\.yaml
    age: ${colleague.recipient}
  - path_regex: apps/.*\\.sops\\.yaml
    encrypted_regex: ^(data|stringData)$
    key_groups:
      - age:
          - ${own.recipient} # ada
          - ${colleague.recipient}
`
  const nested = [
    kustomization('flux-system', 'db', './apps/db', DECRYPTION),
    kustomization('media', 'media', './apps/media', DECRYPTION),
  ]
  const recipients = [own.recipient, colleague.recipient]
  await forge.commit(REPOSITORY, {
    branch: 'main',
    author: 'ada',
    files: {
      '.sops.yaml': sopsConfig,
      'cluster/sync.yaml': [source, root, ...nested].map((one) => stringify(one)).join('---\n'),
      [DB]: await encryptedSecret(DB, 'db', recipients),
      [MEDIA]: await encryptedSecret(MEDIA, 'media', recipients),
      [FOREIGN]: await encryptedSecret(FOREIGN, 'talos', [colleague.recipient]),
    },
  })
  await forge.addDeployKey(REPOSITORY, 'ada', 'flux-system-main', key['identity.pub'])
  await apply(namespaceObject('media'))
  const install = readFileSync(new URL('../../sim/mirror/content/flux.yaml', import.meta.url), 'utf8')
  await kubectl(['apply', '--server-side', '-f', '-'], install.replaceAll('VERSION', 'v2.9.4'))
  const ageFile = `# created: 2024-01-01T00:00:00Z\n# public key: ${own.recipient}\n${own.identity}\n`
  const gitEntries = { ...key, known_hosts: forge.knownHosts, note: 'mine' }
  await apply(
    secret('flux-system', 'flux-system', gitEntries),
    ...['flux-system', 'media'].map((name) => secret(name, 'sops-age', { 'age.agekey': ageFile })),
  )
  await site.until('the CRDs of Flux', () => apply(source, root).catch(() => undefined))
  await site.until(
    'the first sync',
    async () => (await site.kubectl('get', 'secret', 'media', '-n', 'default')) || undefined,
  )

  const existing = { namespace: 'flux-system', name: 'flux-system', paths: ['cluster'] }
  const { spec, runner, pull } = await importWith({ gitops: { engine: 'flux', existing } })

  const { app } = site.serving
  const appForge = app.forges.get(forge.kind)!
  const deployKeyRotation = async () => (await rotationOf(app, repo, 'home'))?.rotation
  const ageRotation = async () => (await identityRotationOf(app, repo, 'home'))?.rotation
  /** Waits until a rotation has ended or has opened its pull request, and fails on any error that it would retry. */
  const settled = <R extends { state: string; trouble?: { problem: unknown } }>(
    read: () => Promise<R | undefined>,
    orOffered: boolean,
  ) =>
    site.until('the rotation', async () => {
      const rotation = await read()
      if (rotation?.trouble) throw new Error(JSON.stringify(rotation.trouble.problem))
      return rotation && (hasEnded(rotation) || (orOffered && rotation.state === 'offered')) ? rotation : undefined
    })
  return Object.assign(site, {
    own,
    colleague,
    url,
    pull,
    runner,
    importedSpec: spec,
    sopsConfig,
    ageFile,
    gitEntries,
    appForge,
    openedPullRequests: vi.spyOn(appForge, 'createPullRequest').mock.calls,
    apply,
    get,
    async entries(namespace: string, name: string): Promise<Record<string, string>> {
      const data: Record<string, string> = (await get('secret', namespace, name)).data
      return Object.fromEntries(
        Object.entries(data).map(([entry, text]) => [entry, Buffer.from(text, 'base64').toString()]),
      )
    },
    /** The repository's deploy keys, without the runner's own. */
    fluxKeys: async () =>
      (await forge.deployKeys(REPOSITORY)).filter(({ title }) => !title.startsWith('slipway runner')),
    sourceIs: (status: 'True' | 'False') =>
      site.until(`the source to be Ready=${status}`, async () => {
        const { conditions = [] } = (await get('gitrepository', 'flux-system', 'flux-system')).status ?? {}
        return conditions.find((one: { type: string; status: string }) => one.type === 'Ready' && one.status === status)
      }),
    async rotateDeployKey() {
      await site.admin('rotate-key', { cluster: 'home' })
      return settled(deployKeyRotation, false)
    },
    async requestAgeKey(remove?: string) {
      await site.admin('rotate-key', { cluster: 'home', secrets: true, remove })
      return settled(ageRotation, true)
    },
    ageRotationOffered: () => settled(ageRotation, true),
    ageRotationEnded: () => settled(ageRotation, false),
  })
}
