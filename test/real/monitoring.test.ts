import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { monitoring } from '../../lab/components/monitoring.ts'
import { type ComponentCluster, missingForComponents, openComponentCluster } from './component-cluster.ts'
import { FILE } from './environment.ts'
import { skipWithout } from './prerequisites.ts'
import { LOCAL_PATH } from './replacement-story.ts'

const OPTIONS = {
  images: [monitoring],
  controllers: [LOCAL_PATH],
  charts: { 'kube-prometheus-stack-88.5.3': 'https://prometheus-community.github.io/helm-charts' },
}
const BASE = '  components:\n    local-path: { default: true }\n'
/** The lab has no Grafana and an older Alertmanager. By default, a node must be down for a quarter of an hour. */
const MONITORING = `    monitoring:
      storage: { size: 1Gi }
      values:
        grafana: { enabled: false }
        alertmanager: { alertmanagerSpec: { version: v0.28.1 } }
        customRules: { KubeNodeNotReady: { for: 30s } }
`
/** Alerts that fire by design, and those that the lab causes. */
const EXPECTED: Readonly<Record<string, string>> = {
  Watchdog: 'proves that alerts arrive',
  NodeClockNotSynchronising: "the machines share the host's clock, which chrony does not adjust",
  InfoInhibitor: 'only silences alerts of severity info',
}
/** Long enough for recording rules to feed the alerts, which are then at least pending. */
const OBSERVE_MS = 180_000

describe('Prometheus and Alertmanager', skipWithout(missingForComponents(OPTIONS)), () => {
  let cluster: ComponentCluster

  beforeAll(async () => {
    cluster = await openComponentCluster(OPTIONS)
  })
  afterEach(async ({ task }) => {
    if (task.result?.state === 'fail') await cluster.explainFailure()
  })
  afterAll(() => cluster?.[Symbol.asyncDispose]())

  /** The taint keeps the monitoring itself off the node that is stopped. */
  const specWith = (components: string): string =>
    cluster
      .spec(2, components)
      .replace('distribution: kubeadm', '$&, firewall: managed')
      .replace('name: w-2,', "$& taints: ['example.org/spare=true:NoSchedule'],")
  const get = async (service: string, path: string) =>
    JSON.parse(
      await cluster.kubectl('get', '--raw', `/api/v1/namespaces/monitoring/services/${service}/proxy/api/${path}`),
    )
  const prometheus = async (path: string) => (await get('prometheus-operated:9090', `v1/${path}`)).data

  test('a pull request adds them, and every target is up behind the managed firewall', async () => {
    await cluster.apply(specWith(BASE))
    console.log(await cluster.site.plan(await cluster.merge({ [FILE]: specWith(BASE + MONITORING) })))

    const targets = async (): Promise<void> => {
      const { activeTargets } = await prometheus('targets?state=active')
      const down = activeTargets.filter(({ health }: any) => health !== 'up')
      expect(down.map(({ scrapeUrl, lastError }: any) => `${scrapeUrl} ${lastError}`)).toEqual([])
      const count = (job: string): number => activeTargets.filter(({ labels }: any) => labels.job.endsWith(job)).length
      const jobs = [
        'apiserver',
        'coredns',
        'kubelet',
        'node-exporter',
        'kube-state-metrics',
        '-operator',
        '-alertmanager',
      ]
      expect(jobs.map(count)).toEqual([1, 2, 9, 3, 1, 1, 2])
    }
    await cluster.until('the targets', targets, 300)
  })

  test('a healthy cluster has no alert, firing or pending, but the expected ones', async () => {
    await sleep(OBSERVE_MS)
    await cluster.until(
      'quiet',
      async () => {
        const { alerts } = await prometheus('alerts')
        expect(alerts.map(({ labels }: any) => labels.alertname)).toContain('Watchdog')
        const others = alerts.filter(({ labels }: any) => EXPECTED[labels.alertname] === undefined)
        expect(others.map(({ labels, annotations }: any) => `${labels.alertname}: ${annotations.description}`)).toEqual(
          [],
        )
      },
      120,
    )
    const rules = (await prometheus('rules')).groups.flatMap((group: any) => group.rules)
    expect(
      rules.filter(({ health }: any) => health !== 'ok').map(({ name, lastError }: any) => [name, lastError]),
    ).toEqual([])
  })

  test('the alert of a stopped node reaches Alertmanager', async () => {
    await cluster.machine('w-2').cutPower()

    const alerted = async (): Promise<void> =>
      expect((await get('alertmanager-operated:9093', 'v2/alerts')).map(({ labels }: any) => labels)).toContainEqual(
        expect.objectContaining({ alertname: 'KubeNodeNotReady', node: 'w-2' }),
      )
    await cluster.until('the alert', alerted, 300)
  })
})
