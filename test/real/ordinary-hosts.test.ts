import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { addSwapService, addUplink } from '../../lab/host-variants.ts'
import { missingForArtifacts, missingForLab } from '../../lab/requirements.ts'
import { listPods } from '../../runner/index.ts'
import { type BareHosts, openBareHosts } from './bare-hosts.ts'
import { FILE, REPOSITORY, type RealEnvironment, realEnvironment } from './environment.ts'
import { allTraffic, traffic } from './traffic.ts'
import { skipWithout } from './prerequisites.ts'

const missing = missingForLab() ?? missingForArtifacts()
const NAMES = ['cp-1', 'w-1']
/** What preparing a host changes first. */
const STATE = 'hostname; ls /var/lib /etc/apt/sources.list.d /etc/modules-load.d /etc/sysctl.d; dpkg-query -W'
const KUBECTL = 'kubectl --kubeconfig /etc/kubernetes/admin.conf'
/** Only the kubelet runs a `preStop` hook; systemd would just send a signal. */
const SAVER = `apiVersion: apps/v1
kind: Deployment
metadata: { name: saver, namespace: default }
spec:
  selector: { matchLabels: { app: saver } }
  template:
    metadata: { labels: { app: saver } }
    spec:
      nodeSelector: { kubernetes.io/hostname: w-1 }
      containers:
        - name: saver
          image: docker.io/library/busybox:1.35.0
          command: [sh, -c, 'trap "exit 143" TERM; while true; do sleep 3600 & wait; done']
          lifecycle: { preStop: { exec: { command: [sh, -c, 'sleep 5; echo saved >> /data/log'] } } }
          volumeMounts: [{ name: data, mountPath: /data }]
      volumes: [{ name: data, hostPath: { path: /var/saver, type: DirectoryOrCreate } }]
`

describe('ordinary hosts', skipWithout(missing), () => {
  let site: RealEnvironment
  let hosts: BareHosts
  let spec: string
  const worker = (script: string) => hosts.host('w-1').run(script)
  const untilWorker = (what: string, script: string) => site.until(what, () => worker(script).catch(() => undefined))
  const pods = () => traffic((script) => site.on(spec, 'cp-1', script))

  beforeAll(async () => {
    site = await realEnvironment({ kubernetes: ['1.36.3'] })
    hosts = await openBareHosts(site, NAMES)
    for (const name of NAMES) {
      await hosts.host(name).run('cloud-init status --wait > /dev/null || true')
      await addUplink(hosts.host(name))
    }
    await addSwapService(hosts.host('w-1'))
    // The control plane has no sudo, and as root needs none.
    const keys = '.ssh/authorized_keys'
    await hosts.host('cp-1').run(`rm /usr/bin/sudo && install -D -m 600 ~admin/${keys} /root/${keys}`)
    spec = hosts.spec().replace('user: admin', 'user: root')
  })
  afterAll(async () => {
    await hosts?.[Symbol.asyncDispose]()
    await site?.[Symbol.asyncDispose]()
  })

  test.each([
    ['/usr/bin/sudo', 'sudo is not installed on w-1'],
    ['/etc/sudoers.d/90-cloud-init-users', 'admin cannot use sudo on w-1 without a password'],
  ])('without %s, the plan says that %s', async (path, message) => {
    await worker(`mv ${path} /root/moved`)
    try {
      await expect(site.stepsLeft(spec)).rejects.toThrow(message)
    } finally {
      await worker(`mv /root/moved ${path}`)
    }
  })

  test('a host with ufw on is named before the merge, and no host is changed', async () => {
    await worker(`export DEBIAN_FRONTEND=noninteractive
      apt-get -q update && apt-get -qy install --no-install-recommends ufw
      sed -i 's/^IPV6=.*/IPV6=no/' /etc/default/ufw
      ufw logging off && ufw allow 22/tcp && ufw --force enable`)
    try {
      const state = () => Promise.all(NAMES.map((name) => hosts.host(name).run(STATE)))
      const before = await state()
      await site.configure({ previews: { hosts: true } })
      const pull = await site.openPullRequest({ [FILE]: spec })
      const comment = await site.until('the inspection', async () => {
        const body = await site.plan(pull)
        return body.includes('ufw') ? body : undefined
      })
      expect(comment).toMatch(/ufw on `?w-1`? blocks traffic/)
      await site.until('the failed check', async () => {
        const checks = await site.forge.checks(REPOSITORY, (await site.forge.pull(REPOSITORY, pull.number)).headSha)
        return checks.find(({ name, state }) => name.startsWith('slipway') && state === 'failure')
      })
      await site.forge.close(REPOSITORY, pull.number, 'ada')
      await expect(site.stepsLeft(spec)).rejects.toThrow('ufw on w-1 blocks traffic')
      expect((await site.facts(spec)).machines['cp-1']?.host?.requirements?.unmet).toEqual([])
      expect(await state()).toEqual(before)
    } finally {
      await worker('ufw --force disable')
    }
  })

  test('pods reach each other although the default route is on another interface', async () => {
    const pull = await site.openPullRequest({ [FILE]: spec })
    await site.plan(pull)
    await site.forge.merge(REPOSITORY, pull.number, 'ada')
    expect(await site.run(pull)).toContain('### `home`: done')
    expect(await pods()).toEqual(allTraffic(...NAMES))
    expect(await worker('ip route show default')).toMatch(/^default via \S+ dev wan0/)
    expect(await worker('ip -d link show flannel.1')).toContain(`local ${hosts.host('w-1').address} dev `)
  })

  test('a shutdown gives a pod time to save its data, and the pod that it leaves behind is no fault', async () => {
    await site.on(
      spec,
      'cp-1',
      `${KUBECTL} apply -f - <<'EOF'\n${SAVER}EOF\n${KUBECTL} rollout status deploy/saver --timeout=100s`,
    )
    expect(await worker('systemd-inhibit --list --no-pager')).toMatch(/kubelet .* shutdown .* delay/)
    await worker('touch /run/before; systemctl reboot').catch(() => undefined)
    await untilWorker('the reboot', 'test ! -e /run/before')
    expect(await worker('cat /var/saver/log')).toBe('saved\n')
    const saver = await site.until('the new pod', async () => {
      const found = (await site.kube(spec, (kube) => listPods(kube, 'default'))).filter(({ name }) =>
        name.startsWith('saver'),
      )
      return found.some(({ ready }) => ready === 1) && found.length > 1 ? found : undefined
    })
    expect(saver.map(({ status }) => status)).toContain('Terminated')
    expect(saver.filter(({ healthy }) => !healthy)).toEqual([])
  })

  test('the node survives a reboot in which a service enables swap and cloud-init has another host name', async () => {
    await hosts.host('w-1').shutDown()
    hosts.host('w-1').powerOn()
    await hosts.host('w-1').waitForSsh()
    await worker('cloud-init status --wait > /dev/null || true')
    expect((await worker('hostname')).trim()).toBe('w-1')
    // Only a running kubelet starts the pod again. The API still reports it as ready from before the reboot.
    await untilWorker('the web server', 'pgrep -x httpd')
    expect(await worker('systemctl is-active dphys-swapfile; cat /proc/swaps')).toMatch(/^active\nFilename.*\n?$/)
    expect(await pods()).toEqual(allTraffic(...NAMES))
    expect(await site.stepsLeft(spec)).toEqual([])
    expect((await site.facts(spec)).machines['w-1']?.host).toMatchObject({ swap: true, cloudInitName: 'w-1-fresh' })
  })

  test("without Slipway's drop-in, the same swap stops the kubelet", async () => {
    await worker(`rm /etc/systemd/system/kubelet.service.d/slipway-swap.conf
      systemctl daemon-reload; systemctl restart dphys-swapfile; systemctl restart kubelet`)
    expect(await untilWorker('the refusal', 'journalctl -b -u kubelet | grep "swap on"')).toContain('not supported')
  })
})
