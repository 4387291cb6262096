import { globSync, mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { expect, test } from 'vitest'
import { parseAllDocuments } from 'yaml'
import { openLocalApi } from '../../../lab/controllers/local-api.ts'
import { createDialer } from '../../../runner/clients/dial.ts'
import type { GitMirror } from '../../../runner/clients/git-mirror.ts'
import { kubeClient } from '../../../runner/clients/kube-client.ts'
import { systemClock } from '../../../runner/clients/system-clock.ts'
import { dryRunFindings, surveyCluster } from '../../../runner/index.ts'
import { readSnapshot } from '../../../runner/workflows/observe/snapshot.ts'
import { readDecryption } from '../../../runner/workflows/rotate/existing-flux/decryption-secrets.ts'
import { requestFetch, secretOf, updateEntries } from '../../../runner/workflows/rotate/existing-flux/objects.ts'
import { verifyCluster } from '../../../runner/workflows/verify/verify-cluster.ts'
import { valueAt } from '../../../src/core/base/records.ts'
import type { KubeObject } from '../../../src/core/model/component.ts'
import { newAgeKey } from '../../../src/secrets/age.ts'
import { fastForwardClock } from '../../support/fast-clock.ts'
import { importedSite, kubeconfigWith } from '../../unit/runner/imported/site.ts'
import { upstream } from '../upstream.ts'
import { program } from './program.ts'

const COMMIT = 'c'.repeat(40)
const ROOT = { namespace: 'flux-system', name: 'flux-system' }
const SOURCE = { apiVersion: 'source.toolkit.fluxcd.io/v1', kind: 'GitRepository' }
const KUSTOMIZATION = { apiVersion: 'kustomize.toolkit.fluxcd.io/v1', kind: 'Kustomization' }
const CLAIM = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', namespace: 'default', name: 'data' }
const VERIFY = { apiVersion: 'v1', kind: 'Namespace', name: 'slipway-verify' }

const objectsIn = (text: string) => parseAllDocuments(text).flatMap((one) => (one.toJS() as KubeObject | null) ?? [])
const crds = (pattern: string) =>
  globSync(join(upstream('schemas/crds'), pattern)).flatMap((file) => objectsIn(readFileSync(file, 'utf8')))
const refOf = ({ apiVersion, kind, metadata }: KubeObject) => ({ apiVersion, kind, ...metadata })
const core = (kind: string, metadata: KubeObject['metadata'], fields: object = {}) => ({
  apiVersion: 'v1',
  kind,
  metadata,
  ...fields,
})

/** The manifests in `deploy/rbac`, by file name. */
const roles = new Map(
  globSync('deploy/rbac/*.yaml').map((file) => [basename(file, '.yaml'), objectsIn(readFileSync(file, 'utf8'))]),
)

test('each RBAC file is enough for its use, which names a missing permission without it', async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'slipway-rbac-'))
  await using api = await openLocalApi('127.0.0.1', directory.path, {
    etcd: program('etcd'),
    'kube-apiserver': program('kube-apiserver'),
    'kube-controller-manager': program('kube-controller-manager'),
  })
  await using stack = new AsyncDisposableStack()
  const admin = stack.adopt(kubeClient(api.kubeconfig, createDialer(), systemClock), (kube) => kube.close())
  const userApplies = async (path: string, object: object) =>
    expect(
      (await api.call('PATCH', `${path}?fieldManager=flux&force=true`, object, 'application/apply-patch+yaml')).body,
    ).not.toHaveProperty('code')

  await admin.apply(roles.get('service-account')!)
  const token = async () =>
    valueAt(
      await admin.get({ apiVersion: 'v1', kind: 'Secret', namespace: 'slipway-system', name: 'slipway-token' }),
      'data',
      'token',
    )
  await expect.poll(token).toBeDefined()
  using site = importedSite(api.kubeconfig)
  site.write('kubeconfig', kubeconfigWith(api.kubeconfig, {}, { token: atob(String(await token())) }))
  const run = async (command: string) => {
    const { status, out, err } = await site.run(command)
    if (status !== 0) throw new Error(`${out}${err}`)
    return out
  }

  const tested = new Set(['service-account'])
  /** Waits until the authorizer has caught up with the roles. It answers for the first verb of each role's last rule. */
  const setGranted = async (file: string, granted: boolean) => {
    const objects = roles.get(file)!
    // `admin` applies as Slipway, which would make a namespace Slipway's own.
    for (const object of objects.filter(({ kind }) => granted && kind === 'Namespace'))
      await userApplies(`/api/v1/namespaces/${object.metadata.name}`, object)
    if (granted) await admin.apply(objects.filter(({ kind }) => kind !== 'Namespace'))
    else for (const object of objects.filter(({ kind }) => kind.endsWith('Binding'))) await admin.delete(refOf(object))
    for (const { metadata } of objects.filter(({ kind }) => kind.endsWith('Binding'))) {
      const role = objects.find((one) => 'rules' in one && one.metadata.namespace === metadata.namespace)
      const rules = (role?.['rules'] ?? [{ apiGroups: ['*'], resources: ['*'], verbs: ['*'] }]) as Record<
        string,
        string[]
      >[]
      const { apiGroups, resources, verbs, resourceNames } = rules.at(-1)!
      const resourceAttributes = {
        group: apiGroups![0],
        resource: resources![0],
        verb: verbs![0],
        name: resourceNames?.[0],
        namespace: metadata.namespace,
      }
      const spec = { user: 'system:serviceaccount:slipway-system:slipway', resourceAttributes }
      const review = () => api.call('POST', '/apis/authorization.k8s.io/v1/subjectaccessreviews', { spec })
      await expect.poll(async () => valueAt((await review()).body, 'status', 'allowed')).toBe(granted)
    }
  }
  const grant = async (file: string, missing: string | RegExp, use: () => Promise<unknown>) => {
    await expect(use()).rejects.toThrow(missing)
    await setGranted(file, true)
    await use()
    tested.add(file)
  }
  const grantOnce = async (...args: Parameters<typeof grant>) => {
    await grant(...args)
    await setGranted(args[0], false)
  }

  // Slipway installs Flux, and `flux bootstrap` then takes it over.
  site.spec({ gitops: { engine: 'flux', secrets: { sops: true } } })
  const flux = crds('flux/*_{kustomizations,gitrepositories,helmreleases}.yaml')
  const key = await newAgeKey()
  await grantOnce('install-an-engine', 'get configmaps in namespace slipway-system', async () => {
    for (const step of ['install-engine', 'point-engine', 'install-engine', 'point-engine'] as const)
      await site.perform(step, [...flux, core('ServiceAccount', { name: 'controller' })])
    await userApplies('/apis/kustomize.toolkit.fluxcd.io/v1/namespaces/flux-system/kustomizations/flux-system', {
      ...KUSTOMIZATION,
      metadata: ROOT,
      spec: { path: './clusters/home' },
    })
    await expect(site.perform('point-engine', [])).rejects.toMatchObject({ code: 'gitops.not-ours' })
  })
  await admin.delete({ apiVersion: 'v1', kind: 'ConfigMap', namespace: 'slipway-system', name: 'slipway' })
  await admin.apply([core('Secret', { ...ROOT, name: 'sops-age' }, { stringData: { 'age.agekey': key.identity } })])
  await admin.apply([...crds('argo-cd/*_applications.yaml'), ...crds('fleet/*_gitrepos.yaml')])
  const [revision, time] = [`main@sha1:${COMMIT}`, '2026-01-01T00:00:00Z']
  const conditions = [{ type: 'Ready', status: 'True', reason: 'Succeeded', message: '', lastTransitionTime: time }]
  const artifact = { revision, lastUpdateTime: time, path: '', url: '', digest: 'sha256:0' }
  for (const [kind, plural, status] of [
    [SOURCE, 'gitrepositories', { artifact }],
    [KUSTOMIZATION, 'kustomizations', { lastAppliedRevision: revision }],
  ] as const) {
    const observedGeneration = valueAt(await admin.get({ ...kind, ...ROOT }), 'metadata', 'generation')
    await userApplies(`/apis/${kind.apiVersion}/namespaces/flux-system/${plural}/flux-system/status`, {
      ...kind,
      metadata: ROOT,
      status: { ...status, conditions, observedGeneration },
    })
  }

  await grantOnce('import', /permission to list \S+ cluster-wide/, () =>
    surveyCluster({ file: join(site.folder, 'kubeconfig') }, undefined),
  )

  const gitops = { engine: 'flux', existing: { ...ROOT, paths: ['clusters/home'], decryptionSecret: 'sops-age' } }
  site.spec({ gitops })
  const provisioned = { annotations: { 'pv.kubernetes.io/provisioned-by': 'example.org/disk' } }
  const claimSpec = { accessModes: ['ReadWriteOnce'], storageClassName: 'disk' }
  const bindClaim = async (volumeName: string) => {
    await admin.apply([
      core(
        'PersistentVolume',
        { name: volumeName, ...provisioned },
        {
          spec: {
            ...claimSpec,
            capacity: { storage: '1Gi' },
            persistentVolumeReclaimPolicy: 'Delete',
            csi: { driver: 'disk.example.org', volumeHandle: volumeName },
          },
        },
      ),
      core(
        'PersistentVolumeClaim',
        { namespace: 'default', name: 'data' },
        { spec: { ...claimSpec, volumeName, resources: { requests: { storage: '1Gi' } } } },
      ),
    ])
    await expect.poll(() => admin.get(CLAIM)).toHaveProperty('status.phase', 'Bound')
  }
  await admin.apply([
    {
      apiVersion: 'storage.k8s.io/v1',
      kind: 'StorageClass',
      metadata: { name: 'disk', annotations: { 'storageclass.kubernetes.io/is-default-class': 'true' } },
      provisioner: 'example.org/disk',
    },
  ])
  await admin.create(core('Node', { name: 'talos-1' }, { status: { conditions: [{ type: 'Ready', status: 'True' }] } }))
  await bindClaim('first')

  // No kubelet runs the test pods, so every check that has one waits until its time is up.
  const clock = fastForwardClock({ now: () => 0, sleep: async () => undefined })
  const verify = () =>
    site.withLan(
      (lan) =>
        verifyCluster({ lan, found: () => undefined, progress: () => undefined, signal: new AbortController().signal }),
      { clock },
    )
  await grantOnce('verify', 'get namespaces in namespace slipway-verify', verify)
  for (const [apiVersion, kind] of [
    ['apps/v1', 'DaemonSet'],
    ['v1', 'Pod'],
    ['v1', 'Service'],
    ['v1', 'PersistentVolumeClaim'],
  ] as const)
    await expect.poll(() => admin.list(apiVersion, kind, { namespace: VERIFY.name })).toEqual([])
  expect(await admin.get(VERIFY)).toHaveProperty('status.phase', 'Active')

  await grant('status', 'get configmaps in namespace slipway-system', async () => {
    await run('apply home --yes')
    expect(await run('status')).toMatch(/talos-1.*Flux: ready at ccccccc/s)
    expect((await site.run('doctor')).out).toContain('Flux has applied ccccccc')
    for (const engine of ['argocd', 'fleet']) {
      site.spec({ gitops: { engine, existing: { ...ROOT, paths: ['apps'] } } })
      await run('status')
    }
    site.spec({ gitops })
  })
  const [metadata, labels] = [{ namespace: 'default', name: 'web' }, { app: 'web' }]
  const template = { metadata: { labels }, spec: { containers: [{ name: 'web', image: 'web:1' }] } }
  const backend = { service: { name: 'web', port: { number: 80 } } }
  const rules = [{ host: 'web.lan', http: { paths: [{ path: '/', pathType: 'Prefix', backend }] } }]
  await admin.apply([
    { apiVersion: 'apps/v1', kind: 'Deployment', metadata, spec: { selector: { matchLabels: labels }, template } },
    core('Service', metadata, { spec: { selector: labels, ports: [{ port: 80 }] } }),
    { apiVersion: 'networking.k8s.io/v1', kind: 'Ingress', metadata, spec: { rules } },
  ])
  expect(await run('status')).toContain('Apps are missing: the runner may not list StatefulSet, DaemonSet')
  await grantOnce('watch', 'lacks the permission to list', async () => {
    await site.withLan((lan) => readSnapshot(lan, 'default'))
    const out = await run('status')
    expect(out).toMatch(/default\/web +degraded +0\/1 ready +web:1 +http:\/\/web\.lan\n/)
    expect(out).not.toContain('may not list')
  })
  await grantOnce('sync', 'patch gitrepositories.source.toolkit.fluxcd.io in namespace flux-system', () =>
    run('sync home --no-wait'),
  )
  await grantOnce('dry-runs', 'dry-run ConfigMap, Service, Deployment, Ingress', async () => {
    const [finding] = await site.withLan((lan) => dryRunFindings('home', lan))
    if (finding?.state !== 'fine') throw new Error(finding?.what)
  })
  await grantOnce('rotate-keys', 'list gitrepositories.source.toolkit.fluxcd.io cluster-wide', () =>
    site.withLan(async (lan) => {
      const kube = await lan.kube()
      const mirror = { fetch: async () => COMMIT, isAncestor: async () => true } as unknown as GitMirror
      const { source, secrets } = await readDecryption({ lan, kube, root: lan.spec.gitops.existing! }, mirror)
      await updateEntries(kube, secrets[0]!.object, { 'slipway.agekey': (await newAgeKey()).identity })
      await updateEntries(kube, (await secretOf(kube, source))!, { identity: 'new' })
      await requestFetch(kube, source, 'now')
      expect(await run('status --json')).toContain(key.recipient)
    }),
  )

  site.spec({ gitops, storage: { retainDeleted: '7d' } })
  await grant('retain-volumes', 'patch persistentvolumes cluster-wide', () => run('apply home --yes'))
  await admin.delete(CLAIM)
  await expect
    .poll(() => admin.get({ apiVersion: 'v1', kind: 'PersistentVolume', name: 'first' }))
    .toHaveProperty('status.phase', 'Released')
  await bindClaim('second')
  await admin.apply([
    core(
      'Pod',
      { namespace: 'default', name: 'app' },
      {
        spec: {
          containers: [{ name: 'app', image: 'app' }],
          volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }],
        },
      },
    ),
  ])
  expect((await site.run('apply home --yes')).err).toContain('retaining the released volume first')
  await grant('restore-volumes', 'get namespaces in namespace default', () => run('volumes restore home first --yes'))
  expect(await admin.get(CLAIM)).toHaveProperty('spec.volumeName', 'first')

  expect(tested).toEqual(new Set(roles.keys()))
})
