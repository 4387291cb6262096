import { mkdtempSync, rmSync } from 'node:fs'
import { afterAll, beforeAll, describe, expect, test, type TestContext } from 'vitest'
import { requestReconcile } from '../../runner/cluster/gitops/request-reconcile.ts'
import { engineStatus } from '../../runner/cluster/gitops/engine-status.ts'
import { systemClock } from '../../runner/clients/system-clock.ts'
import type { KubeObject } from '../../src/core/model/component.ts'
import { engineProblem } from '../../src/core/gitops/engine-problem.ts'
import type { EngineStatus } from '../../src/core/model/facts.ts'
import { Problem } from '../../src/core/base/problem.ts'
import type { EngineName } from '../../src/core/spec/cluster-spec.ts'
import { newAgeKey } from '../../src/secrets/age.ts'
import { encryptFile, KUBERNETES_SELECTION } from '../../src/secrets/sops/index.ts'
import { CLUSTER, engineEnvironment, missingForEngines, type EngineEnvironment } from './engine-environment.ts'
import { engineArtifacts } from './engine-artifacts.ts'
import { rotateDeployKeyUnderLoad } from './rotate-deploy-key.ts'
import { rotateAgeKeyUnderLoad } from './rotate-age-key.ts'
import { skipNowWithout, skipWithout } from './prerequisites.ts'

const lacking = missingForEngines()
const APPS = `clusters/${CLUSTER}/apps`
/** The timeout for each wait. Durations are logged, not asserted. */
const WAIT_MS = 240_000
/** Long enough for two owners of one object to have overwritten each other. */
const SETTLED_MS = 20_000
/** How many times shorter the runner's timeout for a failing engine is. */
const FASTER = 40

const APP = '/api/v1/namespaces/default/configmaps/app'
const SECRET = '/api/v1/namespaces/default/secrets/app'
const PASSWORD = 'pa55-äö: #1'

const list = (...resources: readonly string[]): string =>
  `apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization\nresources: [${['kept.yaml', ...resources].join(', ')}]\n`
const configMap = (name: string, value: string): string =>
  `apiVersion: v1\nkind: ConfigMap\nmetadata: { name: ${name}, namespace: default }\ndata: { rev: ${value} }\n`
/** Never empty, because Argo CD treats an empty kustomization as an error. */
const KEPT_FILE = { [`${APPS}/kept.yaml`]: configMap('kept', 'always') }
const app = (value: string): string => configMap('app', value)
const sealed = async (recipient: string): Promise<string> => {
  const secret = `apiVersion: v1\nkind: Secret\nmetadata:\n    name: app\n    namespace: default\nstringData:\n    password: "${PASSWORD}"\n`
  const file = { file: `${APPS}/secret.enc.yaml`, format: 'yaml', selection: KUBERNETES_SELECTION } as const
  return Buffer.from(await encryptFile(secret, { ...file, keyGroups: [[recipient]], now: new Date() })).toString('utf8')
}

const contents = (mirror: string): string => `
  components:
    metallb: { addresses: [198.51.100.10-198.51.100.20], values: { speaker: { team: network } } }
    quotas: { students: { pods: 5 } }
  charts:
    greeter:
      repository: '${mirror}/greeter'
      version: 1.0.0
      namespace: greetings
      dependsOn: [metallb]
      values: { text: '\${GREETING} {{ .Release.Name }}' }`

interface Kind {
  readonly engine: EngineName
  readonly sops: boolean
  /** The controllers' messages for each kind of failure. */
  readonly says: { readonly key: RegExp; readonly hostKey: RegExp; readonly broken: RegExp }
  /** Requests an extra reconciliation of what is applied. */
  drifted?(site: EngineEnvironment): Promise<void>
}

const KINDS: readonly Kind[] = [
  {
    engine: 'flux',
    sops: true,
    says: { key: /unable to authenticate/, hostKey: /key mismatch/, broken: /expected string/ },
    async drifted({ lan }) {
      await (
        await lan.kube()
      ).patch(
        { apiVersion: 'kustomize.toolkit.fluxcd.io/v1', kind: 'Kustomization', namespace: 'flux-system', name: 'apps' },
        { metadata: { annotations: { 'reconcile.fluxcd.io/requestedAt': String(Date.now()) } } },
      )
    },
  },
  {
    engine: 'argocd',
    sops: false,
    says: {
      key: /unable to authenticate|Permission denied/,
      hostKey: /key mismatch|Host key/i,
      broken: /cannot convert|failed/,
    },
  },
  {
    engine: 'fleet',
    sops: false,
    says: { key: /unable to authenticate/, hostKey: /key mismatch/, broken: /cannot unmarshal|ConfigMap/ },
  },
]

describe.each(KINDS)('the real $engine', skipWithout(lacking), (kind) => {
  const { engine, sops, says } = kind
  let site: EngineEnvironment
  let missing: string | undefined
  let folder: string
  beforeAll(async () => {
    folder = mkdtempSync('/var/tmp/slipway-engine-programs-')
    const artifacts = await engineArtifacts(engine, folder)
    if ('missing' in artifacts) {
      missing = artifacts.missing
      return
    }
    report(`${artifacts.versions}, Kubernetes 1.36.3, OpenSSH`)
    site = await engineEnvironment({
      ...artifacts,
      contents,
      gitops: `{ engine: ${engine}, ${engine === 'argocd' ? '' : 'interval: 10s, '}${engine === 'flux' ? 'postBuild: { substitute: { GREETING: hello } }, ' : ''}secrets: { sops: ${sops} } }`,
    })
  })
  afterAll(async () => {
    await site?.[Symbol.asyncDispose]()
    rmSync(folder, { recursive: true, force: true })
  })

  const report = (text: string): void => console.log(`${engine}: ${text}`)
  const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`
  const status = async (): Promise<EngineStatus> => engineStatus(site.lan, await site.lan.kube())
  const rev = async (): Promise<unknown> => ((await site.get(APP))?.['data'] as { rev?: string } | undefined)?.rev

  async function until(what: string, holds: () => Promise<boolean>): Promise<number> {
    const start = performance.now()
    while (!(await holds())) {
      if (performance.now() - start > WAIT_MS)
        throw new Error(
          `${what}: not within ${WAIT_MS / 1000} s; ${JSON.stringify(await status())}\n${site.node.logs('')}`,
        )
      await new Promise((resolve) => setTimeout(resolve, 200))
    }
    return performance.now() - start
  }
  async function nudge(): Promise<void> {
    await requestReconcile(site.lan, await site.lan.kube(), new Date().toISOString())
  }
  const push = async (files: Readonly<Record<string, string | null>>): Promise<string> => {
    const commit = await site.push(files)
    await nudge()
    return commit
  }
  const inOrder = (commit?: string): Promise<number> =>
    until(`${engine} in order`, async () => {
      const now = await status()
      return now.state === 'ready' && (commit === undefined || now.commit === commit)
    })

  /** Waits for the cluster as the runner does at the end of a run, with its two-minute timeout shortened. */
  async function problemOfRun(): Promise<unknown> {
    const start = Date.now()
    const clock = {
      now: () => start + (Date.now() - start) * FASTER,
      sleep: (ms: number, signal?: AbortSignal) => systemClock.sleep(ms / FASTER, signal),
    }
    const lan = { ...site.lan, clock }
    try {
      await site.run({ kind: 'await-cluster', cluster: CLUSTER, nodes: ['n-1'] }, { lan, deadline: start + 3_600_000 })
    } catch (error) {
      if (error instanceof Problem) return error
      // A check right after a finished wait can find the engine retrying.
      report(`a run ended with: ${String(error)}`)
    }
    return undefined
  }
  /** A failure as `slipway status` reports it from facts. */
  async function reported(words: RegExp): Promise<unknown> {
    const ms = await until(`a failure like ${words}`, async () => {
      const now = await status()
      return now.state === 'failed' && words.test(now.message ?? '')
    })
    const seen = engineProblem(engine, (await site.facts()).gitops?.status, CLUSTER)
    report(`after ${seconds(ms)}: ${seen?.what}\n  → ${seen?.remedy}`)
    return seen
  }
  /** A failure of the user's manifests shows in the status, and does not fail a run. */
  async function expectAppFailure(words: RegExp, remedy: RegExp): Promise<void> {
    expect(await reported(words)).toEqual(twice(words, remedy)[0])
    expect(await problemOfRun()).toBeUndefined()
  }
  /** A failure as the status reports it, and as a run reports it from `await-cluster`. */
  async function failures(words: RegExp): Promise<readonly unknown[]> {
    const seen = await reported(words)
    // The engine reports no failure between two attempts, and a run may check just then.
    let problem: unknown
    await until('a run that says so', async () => (problem = await problemOfRun()) !== undefined)
    return [seen, problem]
  }
  const twice = (words: RegExp, remedy: RegExp): readonly unknown[] => {
    const fields = {
      code: 'gitops.failed',
      what: expect.stringMatching(words),
      remedy: expect.stringMatching(remedy),
    }
    return [expect.objectContaining(fields), expect.objectContaining(fields)]
  }
  const had = (context: TestContext): void => skipNowWithout(context, missing)

  test('is installed and configured by the runner, and syncs the repository', async (context) => {
    had(context)
    const steps = await site.bringEngine().catch((error: unknown) => {
      report(`logs:\n${site.node.logs('')}`)
      throw error
    })
    report(steps.join(', '))
    const without = [...site.node.skippedContainers].map((name) =>
      name.split(' ')[0]!.replace(/(-[0-9a-f]+)?-[^-]+$/, ''),
    )
    report(`reported as running without a binary: ${[...new Set(without)].join(', ')}`)
    // A component's chart may wait for its repository's index after the run has ended.
    await expect
      .poll(status, { timeout: 60_000 })
      .toMatchObject({ state: 'ready', commit: expect.stringMatching(/^[0-9a-f]{40}$/) })
    await until(
      'the welcome',
      async () => (await site.get('/api/v1/namespaces/default/configmaps/slipway-welcome')) !== undefined,
    )
    const left = site.plan(await site.facts()).map(({ step }) => step.kind)
    for (const kind of ['register-deploy-key', 'install-engine', 'point-engine']) expect(left).not.toContain(kind)
  })

  test('installs a chart with its values, then the objects that need its CRDs', async (context) => {
    had(context)
    const pool = '/apis/metallb.io/v1beta1/namespaces/metallb-system/ipaddresspools/default'
    report(`a pool for MetalLB: ${seconds(await until('the pool', async () => (await site.get(pool)) !== undefined))}`)
    expect(await site.get(pool)).toMatchObject({ spec: { addresses: ['198.51.100.10-198.51.100.20'] } })
    const controller = await site.get('/apis/apps/v1/namespaces/metallb-system/deployments/controller')
    expect(controller).toMatchObject({ spec: { template: { metadata: { labels: { everywhere: 'true' } } } } })
    await inOrder()
  })

  test("merges a component's values, and installs an entry of charts with its values as text", async (context) => {
    had(context)
    const greeting = '/api/v1/namespaces/greetings/configmaps/greeting'
    await until('the greeting', async () => (await site.get(greeting)) !== undefined)
    expect(await site.get(greeting)).toMatchObject({ data: { text: '${GREETING} {{ .Release.Name }}' } })
    expect(await site.get('/apis/apps/v1/namespaces/metallb-system/deployments/controller')).toMatchObject({
      spec: { template: { metadata: { labels: { everywhere: 'true', team: 'network' } } } },
    })
    await inOrder()
  })

  test('applies what is pushed', async (context) => {
    had(context)
    const times: number[] = []
    for (const value of ['one', 'two', 'three']) {
      await push({ ...KEPT_FILE, [`${APPS}/kustomization.yaml`]: list('app.yaml'), [`${APPS}/app.yaml`]: app(value) })
      times.push(await until(`rev ${value}`, async () => (await rev()) === value))
    }
    report(`push to applied, with a fetch request: ${times.map(seconds).join(', ')}`)
    await site.push({ [`${APPS}/app.yaml`]: app('four') })
    // Argo CD polls only every two to three minutes, which is too long to wait.
    if (engine === 'argocd') await nudge()
    report(`push to applied, by polling: ${seconds(await until('rev four', async () => (await rev()) === 'four'))}`)
    expect(await rev()).toBe('four')
  })

  test.for(engine === 'flux' ? [engine] : [])(
    "substitutes variables in the user's manifests",
    async (_engine, context) => {
      had(context)
      await push({ [`${APPS}/app.yaml`]: app("'${GREETING}'") })
      await until('the substitution', async () => (await rev()) === 'hello')
      await push({ [`${APPS}/app.yaml`]: app('four') })
      await until('rev four', async () => (await rev()) === 'four')
      expect(await rev()).toBe('four')
    },
  )

  test.for(sops ? [engine] : [])('decrypts only files that are encrypted to its key', async (_engine, context) => {
    had(context)
    const { recipient } = await site.lan.keys.ageKey()
    await push({
      [`${APPS}/kustomization.yaml`]: list('app.yaml', 'secret.enc.yaml'),
      [`${APPS}/secret.enc.yaml`]: await sealed(recipient),
    })
    report(
      `sealed to decrypted: ${seconds(await until('the Secret', async () => (await site.get(SECRET)) !== undefined))}`,
    )
    const secret = await site.get(SECRET)
    expect(secret).toMatchObject({ data: { password: Buffer.from(PASSWORD).toString('base64') } })
    expect(Object.keys(secret ?? {})).not.toContain('sops')
    const other = await newAgeKey()
    await push({ [`${APPS}/secret.enc.yaml`]: await sealed(other.recipient) })
    const words = /decrypt|identity did not match/
    await expectAppFailure(words, /not encrypted to this cluster's recipient/)
    await inOrder(await push({ [`${APPS}/secret.enc.yaml`]: await sealed(recipient) }))
  })

  test('corrects drift and prunes objects that were removed from the repository', async (context) => {
    had(context)
    await (
      await site.lan.kube()
    ).patch({ apiVersion: 'v1', kind: 'ConfigMap', namespace: 'default', name: 'app' }, { data: { rev: 'by hand' } })
    await kind.drifted?.(site)
    report(`drift corrected: ${seconds(await until('rev four again', async () => (await rev()) === 'four'))}`)
    await push({
      [`${APPS}/kustomization.yaml`]: list(),
      [`${APPS}/app.yaml`]: null,
      ...(sops ? { [`${APPS}/secret.enc.yaml`]: null } : {}),
    })
    report(`pruned: ${seconds(await until('no app', async () => (await site.get(APP)) === undefined))}`)
    expect(await site.get(SECRET)).toBeUndefined()
  })

  test('reports an invalid manifest and recovers when it is fixed', async (context) => {
    had(context)
    await push({ [`${APPS}/kustomization.yaml`]: list('app.yaml'), [`${APPS}/app.yaml`]: app('5') })
    await expectAppFailure(says.broken, /Fix the manifest/)
    await push({ [`${APPS}/app.yaml`]: app('six') })
    report(`fixed: ${seconds(await until('rev six', async () => (await rev()) === 'six'))}`)
    await inOrder()
    expect(await status()).toMatchObject({ state: 'ready' })
  })

  test('reports a rejected deploy key and recovers when it is accepted', async (context) => {
    had(context)
    await site.deployKey.remove()
    await nudge()
    expect(await failures(says.key)).toEqual(twice(says.key, /deploy key was rejected/))
    await site.deployKey.register()
    await inOrder(await push({ [`${APPS}/app.yaml`]: app('seven') }))
    await until('rev seven', async () => (await rev()) === 'seven')
  })

  test('rejects a different host key', async (context) => {
    had(context)
    const back = await site.git.changeHostKey()
    await push({ [`${APPS}/app.yaml`]: app('eight') })
    expect(await failures(says.hostKey)).toEqual(twice(says.hostKey, /SSH host key does not match/))
    expect(await rev()).toBe('seven')
    back()
    await nudge()
    report(`the old host key again: ${seconds(await until('rev eight', async () => (await rev()) === 'eight'))}`)
    await inOrder()
  })

  test('misses no commit while its deploy key is rotated to another type and back', async (context) => {
    had(context)
    const seen = await rotateDeployKeyUnderLoad(site)
    expect(seen).toHaveLength(3)
    for (const line of seen) report(line)
  })

  test.for(sops ? [engine] : [])(
    'decrypts every version of a SOPS file while its age key is rotated',
    async (_engine, context) => {
      had(context)
      const seen = await rotateAgeKeyUnderLoad(site)
      expect(seen).toHaveLength(3)
      for (const line of seen) report(line)
    },
  )

  // This test must come last: removing the namespace from the repository also removes the quota.
  test('keeps the labels of a namespace that the apps also define', async (context) => {
    had(context)
    const quota = '/api/v1/namespaces/students/resourcequotas/slipway'
    await until('the quota', async () => (await site.get(quota)) !== undefined)
    const room = async (): Promise<unknown> => {
      const { labels } = ((await site.get('/api/v1/namespaces/students'))?.['metadata'] ?? {}) as KubeObject['metadata']
      return labels?.['room']
    }
    await push({
      ...KEPT_FILE,
      [`${APPS}/kustomization.yaml`]: list('students.yaml'),
      [`${APPS}/students.yaml`]:
        'apiVersion: v1\nkind: Namespace\nmetadata: { name: students, labels: { room: library } }\n',
    })
    await until('the label', async () => (await room()) === 'library')
    // The next commit makes each owner apply its objects again.
    await inOrder(await push({ [`${APPS}/kept.yaml`]: configMap('kept', 'still') }))
    await systemClock.sleep(SETTLED_MS)
    expect(await room()).toBe('library')
    await inOrder()
  })
})
