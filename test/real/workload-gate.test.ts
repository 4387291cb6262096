import { expect, test } from 'vitest'
import { openCheckout } from './checkout.ts'
import { FILE, REPOSITORY, realEnvironment } from './environment.ts'
import { missingForArtifacts, missingForLab } from '../../lab/requirements.ts'
import { skipWithout } from './prerequisites.ts'

const KUBECTL = 'kubectl --kubeconfig /etc/kubernetes/admin.conf'
/** Also bounds the drain, in which a pod may use its whole grace period of 30 s. */
const TIMEOUT = '90s'

/** Runs only on w-1, and is ready only while that host has a file in /run, which a reboot removes. */
const FRAGILE = `apiVersion: apps/v1
kind: Deployment
metadata: { name: fragile, namespace: default }
spec:
  selector: { matchLabels: { app: fragile } }
  template:
    metadata: { labels: { app: fragile } }
    spec:
      nodeSelector: { kubernetes.io/hostname: w-1 }
      terminationGracePeriodSeconds: 1
      volumes: [{ name: run, hostPath: { path: /run/lab-fragile, type: DirectoryOrCreate } }]
      containers:
        - name: fragile
          image: docker.io/library/busybox:1.35.0
          command: [sleep, '3600']
          volumeMounts: [{ name: run, mountPath: /host }]
          readinessProbe: { exec: { command: [test, -e, /host/ready] }, periodSeconds: 1 }
`

const missing = missingForLab() ?? missingForArtifacts()

test(
  'a rolling reboot stops after the first node when a workload does not return, and a user can go on',
  skipWithout(missing),
  async () => {
    await using site = await realEnvironment({ kubernetes: ['1.36.3'], allow: { impact: 'reboot' } })
    const merge = async (text: string) => {
      const pull = await site.openPullRequest({ [FILE]: text })
      await site.plan(pull)
      await site.forge.merge(REPOSITORY, pull.number, 'ada')
      return pull
    }
    const spec = site.spec(2, { more: `  upgrades: { drainTimeout: ${TIMEOUT} }\n` })
    expect(await site.run(await merge(spec))).toContain('### `home`: done')
    const mark = 'mkdir -p /run/lab-fragile && touch /run/lab-fragile/ready'
    await Promise.all(['w-1', 'w-2'].map((name) => site.on(spec, name, mark)))
    await site.on(
      spec,
      'cp-1',
      `${KUBECTL} apply -f - <<'EOF'\n${FRAGILE}EOF\n${KUBECTL} rollout status deploy/fragile --timeout=100s`,
    )
    const hasRebooted = async (name: string): Promise<boolean> =>
      (await site.on(spec, name, '[ -e /run/lab-fragile/ready ] || echo rebooted')) === 'rebooted'
    const cordoned = (): Promise<string> =>
      site.kubectl(spec, 'get', 'nodes', '-o', 'jsonpath={.items[*].spec.unschedulable}')

    const resized = spec.replaceAll('memory: 8GiB', 'memory: 6GiB')
    const pull = await merge(resized)
    const stopped = await site.run(pull)
    console.log(stopped)
    expect(stopped).toContain('### `home`: failed')
    expect(stopped).toMatch(/Deployment default\W+fragile\W+NotReady/)
    expect(stopped).toContain('/slipway apply --ignore-unhealthy')
    expect([await hasRebooted('w-1'), await hasRebooted('w-2'), await cordoned()]).toEqual([true, false, ''])
    expect(await site.stepsLeft(resized)).toContain('resize-vm/w-2')

    await site.forge.comment(REPOSITORY, pull.number, 'ada', '/slipway apply --ignore-unhealthy')
    await site.until('the run that goes on', async () =>
      (await site.forge.comments(REPOSITORY, pull.number)).find(
        ({ byApp, body }) => byApp && body.includes('### `home`: done'),
      ),
    )
    expect([await hasRebooted('w-2'), await cordoned()]).toEqual([true, ''])
    expect(await site.stepsLeft(resized)).toEqual([])

    // The same by hand, from a clone on the runner's machine.
    using checkout = await openCheckout(site)
    expect(await checkout.run('slipway node list')).toMatch(/^home: 3 nodes\n[^]* w-2 +worker +Ready +v1\.36\.3 /)
    expect(await checkout.run(`echo '${mark}' | slipway ssh w-2 -- sudo sh`)).toBe('')
    expect(await checkout.run("slipway ssh w-2 -- 'hostname; exit 7' </dev/null || echo $?")).toBe('w-2\n7\n')
    expect(await hasRebooted('w-2')).toBe(false)
    expect(await checkout.run('slipway node reboot home w-2 --yes')).toContain('✔ w-2 was rebooted.')
    expect([await hasRebooted('w-2'), await cordoned()]).toEqual([true, ''])
    expect(await site.stepsLeft(resized)).toEqual([])
  },
)
