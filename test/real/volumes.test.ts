import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { localPath } from '../../lab/artifacts/local-path.ts'
import { missingForArtifacts, missingForLab } from '../../lab/requirements.ts'
import type { ReleasedVolume } from '../../src/core/model/facts.ts'
import { missingForCi } from './artifact-cache.ts'
import { type Checkout, openCheckout } from './checkout.ts'
import { FILE, REPOSITORY, realEnvironment, type RealEnvironment } from './environment.ts'
import { skipWithout } from './prerequisites.ts'

const missing = missingForLab() ?? missingForArtifacts() ?? missingForCi(localPath)

const WAIT_MS = 3 * 60_000
const POLL_MS = 2_000
const APPS = 'clusters/home/apps'

const CLAIM_SPEC = '{ accessModes: [ReadWriteOnce], resources: { requests: { storage: 16Mi } } }'
const namespace = (name: string): string => `apiVersion: v1\nkind: Namespace\nmetadata: { name: ${name} }\n`
const claim = (app: string, name: string): string =>
  `apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: { name: ${name}, namespace: ${app} }\nspec: ${CLAIM_SPEC}\n`

/** A workload that never writes to its volume, so that a file in it can only be the original. */
const workload = (kind: string, app: string, more: string): string => `apiVersion: apps/v1
kind: ${kind}
metadata: { name: app, namespace: ${app} }
spec:
  selector: { matchLabels: { app: ${app} } }
  template:
    metadata: { labels: { app: ${app} } }
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: app
          image: docker.io/library/busybox:1.35.0
          command: [sleep, '3600']
          volumeMounts: [{ name: data, mountPath: /data }]
${more}
`
const deployment = (app: string, claimName?: string): string => {
  const source = claimName === undefined ? 'emptyDir: {}' : `persistentVolumeClaim: { claimName: ${claimName} }`
  return workload('Deployment', app, `      volumes: [{ name: data, ${source} }]`)
}
const plainApp = (app: string, claimName: string): string =>
  [namespace(app), claim(app, claimName), deployment(app, claimName)].join('---\n')

/** An app that reads a released volume's directory through a PersistentVolume of the user's. */
const recoveredByHand = (path: string): string =>
  [
    namespace('by-hand'),
    `apiVersion: v1
kind: PersistentVolume
metadata: { name: by-hand }
spec: { capacity: { storage: 16Mi }, accessModes: [ReadWriteOnce], hostPath: { path: '${path}' } }
`,
    claim('by-hand', 'data').replace('spec: {', "spec: { storageClassName: '', volumeName: by-hand,"),
    deployment('by-hand', 'data'),
  ].join('---\n')

const STATEFUL = `${namespace('stateful')}---\n${workload(
  'StatefulSet',
  'stateful',
  `  serviceName: app\n  volumeClaimTemplates: [{ metadata: { name: data }, spec: ${CLAIM_SPEC} }]`,
)}`

const RELEASE = `${namespace('helm')}---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: { name: ledger, namespace: helm }
spec:
  interval: 10s
  chart:
    spec:
      chart: ./charts/ledger
      sourceRef: { kind: GitRepository, name: flux-system, namespace: flux-system }
`
const chart = (version: string, hasClaim: boolean): Readonly<Record<string, string>> => ({
  'charts/ledger/Chart.yaml': `apiVersion: v2\nname: ledger\nversion: ${version}\n`,
  'charts/ledger/templates/app.yaml': hasClaim
    ? `${claim('helm', 'data')}---\n${deployment('helm', 'data')}`
    : deployment('helm'),
})

/** Each app's namespace, which says how it loses its claim, and that claim. */
const CLAIMS = { renamed: 'data', removed: 'data', stateful: 'data-app-0', helm: 'data' } as const
type App = keyof typeof CLAIMS
const ALL = Object.keys(CLAIMS) as readonly App[]
const inPod = (app: App | 'by-hand'): string =>
  `kubectl -n ${app} exec ${app === 'stateful' ? 'app-0' : 'deploy/app'} --pod-running-timeout=1s --`

describe('volumes outlive their claims', skipWithout(missing), () => {
  let site: RealEnvironment
  let checkout: Checkout
  let spec: string
  let expiredDirectory: string
  let recoveredDirectory: string
  const original = new Map<App, string>()
  const displaced = new Map<App, string>()

  beforeAll(async () => {
    const reference = `docker.io/rancher/local-path-provisioner:v${localPath.version}`
    site = await realEnvironment({
      kubernetes: ['1.36.3'],
      controllers: [{ reference, artifact: localPath, user: 'root' }],
      allow: { purgeVolumesAfter: '1s' },
    })
    spec = site
      .spec(0, { more: '  components: { local-path: { default: true } }\n  storage: { retainDeleted: 7d }\n' })
      .replace('engine: flux', 'engine: flux, interval: 10s')
  })
  afterEach(async ({ task }) => {
    if (task.result?.state !== 'fail') return
    console.log(readFileSync(join(site.folder, 'runner.log'), 'utf8').split('\n').slice(-40).join('\n'))
    const kinds = 'pv,pvc,pods,gitrepositories,kustomizations,helmcharts,helmreleases'
    const script = `kubectl get ${kinds} -A || true; kubectl get events -A --field-selector type=Warning | tail -n 30`
    console.log(await onNode(script).catch(String))
  })
  afterAll(async () => {
    checkout?.[Symbol.dispose]()
    await site?.[Symbol.asyncDispose]()
  })

  const onNode = (script: string): Promise<string> =>
    site.on(spec, 'cp-1', `set -e; export KUBECONFIG=/etc/kubernetes/admin.conf\n${script}`)
  const push = (files: Readonly<Record<string, string | null>>): Promise<string> =>
    site.forge.commit(REPOSITORY, { branch: 'main', author: 'ada', files })
  const volumeOf = (app: App, name: string = CLAIMS[app]): Promise<string> =>
    onNode(`kubectl -n ${app} get pvc ${name} -o 'jsonpath={.spec.volumeName}'`)
  const directoryOf = (volume: string | undefined): Promise<string> =>
    onNode(`kubectl get pv ${volume} -o 'jsonpath={.spec.local.path}'`)
  const released = async (): Promise<readonly ReleasedVolume[]> =>
    (JSON.parse(await checkout.run('slipway volumes list home --json 2>/dev/null')) as { released: ReleasedVolume[] })
      .released

  /** Moves expiries into the past, in the cluster and in the runner's history, which would undo an edit of the mark alone. */
  async function expire(...volumes: readonly string[]): Promise<void> {
    await site.runner.stop()
    const [file = ''] = globSync(join(site.folder, 'state/**/volume-history.json'))
    const history = JSON.parse(readFileSync(file, 'utf8')) as Record<string, { expiresAt: string }>
    for (const volume of volumes) {
      history[volume]!.expiresAt = history[volume]!.expiresAt.replace(/^\d+/, '2020')
      await onNode(`mark=$(kubectl get pv ${volume} -o 'jsonpath={.metadata.annotations.slipway\\.dev/retention}')
          kubectl annotate --overwrite pv ${volume} \\
            "slipway.dev/retention=$(echo "$mark" | sed 's/"expiresAt":"[0-9]*/"expiresAt":"2020/')"`)
    }
    writeFileSync(file, JSON.stringify(history))
    await site.startRunner()
  }

  /** Repeats a check until it no longer throws. */
  async function eventually(what: string, check: () => Promise<unknown>): Promise<void> {
    const start = performance.now()
    for (;;) {
      try {
        await check()
        return console.log(`${what}: ${((performance.now() - start) / 1_000).toFixed(0)} s`)
      } catch (error) {
        if (performance.now() - start > WAIT_MS) throw new Error(`timed out waiting for ${what}`, { cause: error })
      }
      await sleep(POLL_MS)
    }
  }
  /** The `column` of every volume, by name. */
  async function ofVolumes(column: string): Promise<Readonly<Record<string, string>>> {
    const rows = await onNode(`kubectl get pv --no-headers -o custom-columns=NAME:.metadata.name,VALUE:${column}`)
    return Object.fromEntries(rows.split('\n').map((row) => row.split(/ +/) as [string, string]))
  }
  const everyOriginal = (value: string) => Object.fromEntries([...original.values()].map((name) => [name, value]))

  test("the runner's timer protects the volumes of four apps", async () => {
    const pull = await site.openPullRequest({
      [FILE]: spec,
      [`${APPS}/renamed.yaml`]: plainApp('renamed', 'data'),
      [`${APPS}/removed.yaml`]: plainApp('removed', 'data'),
      [`${APPS}/stateful.yaml`]: STATEFUL,
      [`${APPS}/helm.yaml`]: RELEASE,
      ...chart('1.0.0', true),
    })
    expect(await site.plan(pull)).toContain('volumes are kept for 7d after their claims')
    await site.forge.merge(REPOSITORY, pull.number, 'ada')
    await eventually('the API', () => site.kube(spec, (kube) => kube.version()))
    await eventually('the run', async () => expect(await site.run(pull, () => true)).toContain('### `home`: done'))
    checkout = await openCheckout(site)
    await eventually('four files', () =>
      onNode(ALL.map((app) => `${inPod(app)} sh -c 'echo written by ${app} > /data/file'`).join('\n')),
    )
    for (const app of ALL) original.set(app, await volumeOf(app))
    await eventually('the protection', async () =>
      expect(await ofVolumes('.spec.persistentVolumeReclaimPolicy')).toEqual(everyOriginal('Retain')),
    )
  })

  test('the files survive a rename, a direct push, a deleted namespace and a Helm upgrade', async () => {
    await onNode('kubectl delete namespace stateful --timeout=100s')
    await push({
      [`${APPS}/renamed.yaml`]: plainApp('renamed', 'library'),
      [`${APPS}/removed.yaml`]: null,
      ...chart('2.0.0', false),
    })
    await eventually('the deletions', async () => {
      expect(await ofVolumes('.status.phase')).toMatchObject(everyOriginal('Released'))
      // Flux has brought these two back, with empty volumes, to which they now write.
      await onNode(`if kubectl get namespace removed; then exit 1; fi
          ${inPod('stateful')} sh -c '[ ! -e /data/file ] && echo new > /data/new'
          ${inPod('renamed')} sh -c '[ ! -e /data/file ] && head -c 8388608 /dev/zero > /data/new'`)
    })
    displaced.set('renamed', await volumeOf('renamed', 'library'))
    displaced.set('stateful', await volumeOf('stateful'))
    for (const app of ALL)
      expect(await onNode(`cat ${await directoryOf(original.get(app))}/file`)).toBe(`written by ${app}`)
    const status = await checkout.run('slipway status home || true')
    console.log(status)
    for (const app of ALL) expect(status).toMatch(new RegExp(`${original.get(app)} +${app}/${CLAIMS[app]} +16Mi +cp-1`))
  })

  test('each file is back in its pod after `slipway volumes restore`', async () => {
    const restore = (app: App): Promise<string> =>
      checkout.run(
        `timeout 180 slipway volumes restore home ${original.get(app)} --yes ${app === 'renamed' ? '--to library' : ''} >&2`,
      )
    console.log((await Promise.all(ALL.map(restore))).join('\n'))
    await push({ [`${APPS}/removed.yaml`]: plainApp('removed', 'data'), ...chart('3.0.0', true) })

    // The next tests need expired volumes. They are prepared here, so that the tests share their waits.
    console.log(await checkout.run('timeout 180 slipway apply home --yes'))
    const kept = await released()
    expect(kept.map(({ name }) => name).sort()).toEqual([...displaced.values()].sort())
    for (const { releasedAt = '', expiresAt = '' } of kept)
      expect(Date.parse(expiresAt) - Date.parse(releasedAt)).toBe(7 * 86_400_000)
    expiredDirectory = await directoryOf(displaced.get('renamed'))
    expect(await onNode(`stat -c %s ${expiredDirectory}/new`)).toBe('8388608')
    recoveredDirectory = await directoryOf(displaced.get('stateful'))
    await onNode(`kubectl apply -f - <<'YAML'\n${recoveredByHand(`${recoveredDirectory}/`)}\nYAML`)
    // The pass that purges the second has also found the first expired.
    await expire(displaced.get('stateful') ?? '', displaced.get('renamed') ?? '')

    await eventually('the files in their pods', async () =>
      expect((await onNode(ALL.map((app) => `${inPod(app)} cat /data/file`).join('\n'))).split('\n')).toEqual(
        ALL.map((app) => `written by ${app}`),
      ),
    )
    await eventually('Flux and Helm to accept the restored claims', async () => {
      await onNode(`kubectl -n flux-system wait --for=condition=Ready kustomization/apps --timeout=1s
          kubectl -n helm wait --for=condition=Ready helmrelease/ledger --timeout=1s`)
    })
  })

  test('an expired volume frees its space', async () => {
    const expired = displaced.get('renamed') ?? ''
    await eventually('the purge', async () => expect(await ofVolumes('.status.phase')).not.toHaveProperty(expired))
    expect(await onNode('ls -d /var/lib/local-path/*')).not.toContain(expiredDirectory)
  })

  test("a volume that was recovered by hand survives the old object's expiry", async () => {
    const old = displaced.get('stateful') ?? ''
    expect(await released()).toMatchObject([
      { name: old, state: 'retained', expiresAt: expect.stringMatching(/^2020/), sharedWith: 'by-hand' },
    ])
    await checkout.run('timeout 180 slipway apply home --yes')
    expect(await checkout.run(`slipway volumes purge home ${old} --yes 2>&1 || true`)).toContain('volume.not-purgeable')
    await eventually('the recovered file', async () =>
      expect(await onNode(`${inPod('by-hand')} cat /data/new`)).toBe('new'),
    )
    expect(await ofVolumes('.spec.persistentVolumeReclaimPolicy')).toMatchObject({ [old]: 'Retain' })
  })

  test('a volume that is kept for good goes only when it is purged by name', async () => {
    const other = displaced.get('stateful') ?? ''
    await checkout.run(`slipway volumes keep home ${other} --forever`)
    await onNode('kubectl delete namespace by-hand --timeout=100s; kubectl delete pv by-hand --timeout=60s')
    await checkout.run('timeout 180 slipway apply home --yes')
    expect(await onNode(`cat ${recoveredDirectory}/new`)).toBe('new')
    await checkout.run(`slipway volumes purge home ${other} --yes`)
    expect(await onNode('ls -d /var/lib/local-path/*')).not.toContain(recoveredDirectory)
    expect(await ofVolumes('.spec.persistentVolumeReclaimPolicy')).toEqual(everyOriginal('Retain'))
  })
})
