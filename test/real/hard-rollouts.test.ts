import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { certManager, certManagerController } from '../../lab/components/cert-manager.ts'
import { missingForArtifacts, missingForLab } from '../../lab/requirements.ts'
import { missingForCi } from './artifact-cache.ts'
import { REPOSITORY, WAIT } from './first-tutorial.ts'
import { missingPrograms, skipWithout } from './prerequisites.ts'
import { app, IMAGE } from './rollout-apps.ts'
import { APPS, FAILED, HEALTHY, openRolloutStory } from './rollout-story.ts'
import { GREETER } from './small-chart.ts'

const missing =
  missingForLab() ?? missingForArtifacts() ?? missingForCi(...certManager.artifacts) ?? missingPrograms('gitea', 'helm')
/** Every file is listed from the start, so that the pull requests do not conflict. */
const NAMES = [
  'job',
  'resolver',
  'resolver-config',
  'reloader',
  'reloader-config',
  'innocent',
  'greeter',
  'shop',
  'tls',
]
const ANY_RESULT = /Rolled out to `home`|### `home`: the rollout|`home`: not applied|the result is unknown/
const IS_GOOD = 'grep -q good /config/mode'

const list = (names: readonly string[]): string => `resources: [${names.map((name) => `${name}.yaml`).join(', ')}]\n`
const configMap = (name: string, mode: string): string =>
  `apiVersion: v1\nkind: ConfigMap\nmetadata: { name: ${name}, namespace: default }\ndata: { mode: ${mode} }\n`
const release = (name: string, chart: string): string => `apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: { name: ${name}, namespace: default }
spec: { interval: 10m, chart: { spec: ${chart} }, values: { text: hello } }
`
const greeter = (url: string, version: string): string => `apiVersion: source.toolkit.fluxcd.io/v1
kind: HelmRepository
metadata: { name: charts, namespace: default }
spec: { interval: 10m, url: '${url}/greeter' }
---
${release('greeter', `{ chart: greeter, version: ${version}, sourceRef: { kind: HelmRepository, name: charts } }`)}`
const JOB = `apiVersion: batch/v1
kind: Job
metadata: { name: migrate, namespace: default }
spec:
  backoffLimit: 1
  template:
    spec: { restartPolicy: Never, containers: [{ name: migrate, image: '${IMAGE}:1.35.0', command: ['false'] }] }
`
/** The shop exits until its database, which takes 100 seconds to start, answers. */
const SHOP = `${app('shop', { script: 'nc -w 2 db 8080 </dev/null && sleep 86400' })}---
${app('db', {
  script: 'sleep 100; httpd -f -p 8080 -h /etc',
  container: { readinessProbe: { tcpSocket: { port: 8080 }, periodSeconds: 2 } },
})}---
apiVersion: v1
kind: Service
metadata: { name: db, namespace: default }
spec: { selector: { app: db }, ports: [{ port: 8080 }] }
`
const CERTIFICATE = `apiVersion: cert-manager.io/v1
kind: Certificate
metadata: { name: shop-tls, namespace: default }
spec: { secretName: shop-tls, dnsNames: [shop.example.org], issuerRef: { name: misspelt } }
`

test(
  'merges that fail in other ways than by an image get the true result from real Gitea and Flux',
  { ...skipWithout(missing), timeout: 45 * 60_000 },
  async () => {
    await using homelab = await openRolloutStory({ kubernetes: ['1.36.3'], images: [certManager], charts: {} })
    const { api, comments, expectStatus, files, kubectl, mergeCommit, push, result } = homelab
    for (const [path, content] of [...GREETER, ['cert-manager.yaml', await certManagerController()] as const]) {
      mkdirSync(dirname(join(files.path, path)), { recursive: true })
      writeFileSync(join(files.path, path), content)
    }
    await kubectl(`apply --server-side -f ${files.url}/cert-manager.yaml`)
    const fromGit =
      '{ chart: ./charts/resolver, sourceRef: { kind: GitRepository, name: flux-system, namespace: flux-system } }'
    const apps = {
      ...Object.fromEntries(NAMES.map((name) => [name, configMap(name, 'good')])),
      resolver: release('resolver', fromGit),
      reloader: app('reloader', { config: 'reloader-config', script: `while ${IS_GOOD}; do sleep 1; done; exit 1` }),
      innocent: app('innocent'),
      greeter: greeter(files.url, '1.0.0'),
    }
    await push('apps', {
      ...Object.fromEntries(Object.entries(apps).map(([name, text]) => [`${APPS}/${name}.yaml`, text])),
      [`${APPS}/kustomization.yaml`]: list(NAMES),
      'charts/resolver/Chart.yaml': 'apiVersion: v2\nname: resolver\nversion: 1.0.0\n',
      'charts/resolver/templates/app.yaml': app('resolver', {
        config: 'resolver-config',
        script: `${IS_GOOD} && sleep 86400`,
      }),
    })
    const first = await homelab.merge('apps', /default\/innocent/)
    const merge = async (name: string, text: string): Promise<number> => {
      await push(name, { [`${APPS}/${name}.yaml`]: text })
      return homelab.merge(name, /home/)
    }
    // This one takes the longest to fail.
    const certificate = await merge('tls', CERTIFICATE)

    // A file that is listed twice
    const twice = await push('twice', { [`${APPS}/kustomization.yaml`]: list([...NAMES, 'innocent']) })
    await api('POST', `${REPOSITORY}/pulls`, { title: 'twice', head: 'twice', base: 'main' })
    await vi.waitFor(async () => {
      expect(await api('GET', `${REPOSITORY}/commits/${twice}/status`)).toMatchObject({ state: 'failure' })
    }, WAIT)
    await result(first, HEALTHY)

    const shop = await merge('shop', SHOP)
    const job = await merge('job', JOB)
    const version = await merge('greeter', greeter(files.url, '9.9.9'))
    const reloaded = await merge('reloader-config', configMap('reloader-config', 'bad'))
    const innocent = await merge('innocent', app('innocent', { tag: '1.37.0' }))
    const charted = await merge('resolver-config', configMap('resolver-config', 'bad'))
    // Restart the chart's pod when its ConfigMap has changed, as Reloader does.
    await vi.waitFor(async () => {
      expect(await kubectl('get configmap resolver-config -o jsonpath={.data.mode}')).toContain('bad')
    }, WAIT)
    await kubectl('rollout restart deployment/resolver')

    const failures = new Map([
      [job, /Job `default\/migrate`.*`BackoffLimitExceeded`/],
      [version, /HelmChart `default\/default-greeter`: `InvalidChartReference`/],
      [reloaded, /`default\/reloader`.*`CrashLoopBackOff`/],
      [charted, /`default\/resolver`.*`CrashLoopBackOff`/],
      [certificate, /Certificate `default\/shop-tls`/],
    ])
    const pulls = [shop, innocent, ...failures.keys()]
    await Promise.all(pulls.map((pull) => result(pull, ANY_RESULT)))
    for (const pull of [shop, innocent]) expect.soft(await comments(pull)).toEqual([expect.stringMatching(HEALTHY)])
    for (const [pull, cause] of failures) {
      const bodies = await comments(pull)
      expect.soft(bodies.findLast((body) => FAILED.test(body))).toMatch(cause)
      expect.soft(new Set(bodies).size).toBe(bodies.length)
    }
    for (const pull of pulls) await expectStatus(await mergeCommit(pull), failures.has(pull) ? 'failure' : 'success')
    await homelab.stopUp()
  },
)
