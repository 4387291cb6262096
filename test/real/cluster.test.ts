import { readFileSync } from 'node:fs'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { missingForLab, missingForArtifacts } from '../../lab/requirements.ts'
import { localPath } from '../../lab/artifacts/local-path.ts'
import { openCheckout } from './checkout.ts'
import { missingForCi } from './artifact-cache.ts'
import { stepTimings } from './step-timings.ts'
import { FILE, REPOSITORY, realEnvironment, type RealEnvironment } from './environment.ts'
import { allTraffic, traffic } from './traffic.ts'
import { skipWithout } from './prerequisites.ts'
import { ALL } from '../support/wide-run.ts'

const missing = missingForLab() ?? missingForArtifacts()

const missingVolumes = missingForCi(localPath)

const EXPECTED_COMMENT = 'test/golden/real/first-cluster.md'
const POLICY = `apiVersion: slipway.dev/v1alpha1
kind: Policy
spec:
  destroy: { approvals: 2, coolingOff: 0s }
`

/** A pod that writes a line to a volume of the default storage class. */
const DIARY = `apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: diary, namespace: default }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Mi } } }
---
apiVersion: v1
kind: Pod
metadata: { name: diary, namespace: default }
spec:
  terminationGracePeriodSeconds: 0
  containers:
    - name: diary
      image: docker.io/library/busybox:1.35.0
      command: [sh, -c, 'echo "dear diary" > /data/today; exec sleep 3600']
      readinessProbe: { exec: { command: [cat, /data/today] }, periodSeconds: 1 }
      volumeMounts: [{ name: data, mountPath: /data }]
  volumes: [{ name: data, persistentVolumeClaim: { claimName: diary } }]
`

/** Adds a tainted worker, and a label on an existing one. */
function grown(site: RealEnvironment): string {
  return site
    .spec(3)
    .replace('name: w-1,', 'name: w-1, labels: { homelab/shelf: upper },')
    .replace('name: w-3,', "name: w-3, taints: ['homelab/slow=true:NoSchedule'],")
}

/** Normalizes a run comment: no durations, keys, commits, ports or machine order. */
function shape(comment: string): string {
  const lines = comment
    .replace('<!-- slipway:run -->\n', '')
    // Steps that take under a second show no duration.
    .replace(/ in \d+ (s|min)\b/g, '')
    .replace(/SHA256:\S+`/g, '…`')
    .replace(/\b[0-9a-f]{7,8}\b/g, '…')
    .replace(/\d{4}-\d\d-\d\d/g, '…')
    .replace(/\d+\.\d+\.\d+\.\d+/g, '…')
    .replace(/https?:\S+\/runs\/\S+\)/g, '…)')
    .replace(/https?:\S+(?=\/clusters\/)/g, '…')
    .trim()
    .split('\n')
  const done = (line: string): boolean => line.startsWith('- ✔ ')
  return [...lines.filter((line) => !done(line)), ...lines.filter(done).sort()].join('\n')
}

describe('the lifecycle of a cluster on real machines', skipWithout(missing), () => {
  let site: RealEnvironment
  beforeAll(async () => {
    const reference = `docker.io/rancher/local-path-provisioner:v${localPath.version}`
    site = await realEnvironment({
      kubernetes: ['1.36.3'],
      controllers: missingVolumes === undefined ? [{ reference, artifact: localPath, user: 'root' }] : [],
    })
    await site.forge.commit(REPOSITORY, { branch: 'main', author: 'ada', files: { 'slipway.policy.yaml': POLICY } })
  })
  afterAll(() => site?.[Symbol.asyncDispose]())

  const withRegistry = (spec: string): string => spec.replace('ghcr.io: ', `quay.io: '${site.lab.registry}', ghcr.io: `)

  /** What an unnecessary step would change: boot times and service starts. */
  const lives = async (spec: string, ...names: readonly string[]): Promise<readonly string[]> =>
    Promise.all(
      names.map((name) =>
        site.on(
          spec,
          name,
          'echo "$(hostname) $(cat /proc/1/stat | cut -d" " -f22) $(systemctl show -P InvocationID kubelet containerd | tr "\\n" " ")"; find /etc /var/lib/slipway -type f -newer /var/lib/kubelet/config.yaml -not -path "/etc/cni/*" | sort',
        ),
      ),
    )
  const change = async (spec: string, ended = /: (done|failed)/): Promise<{ plan: string; run: string }> => {
    const pull = await site.openPullRequest({ [FILE]: spec })
    const plan = await site.plan(pull)
    await site.forge.merge(REPOSITORY, pull.number, 'ada')
    return { plan, run: await site.run(pull, (body) => ended.test(body)) }
  }

  test('a pull request creates three Ready nodes whose pods reach each other', async () => {
    const spec = site.spec(2)
    const start = performance.now()
    const { plan, run } = await change(spec)
    expect(plan).toContain('### `home`: a new cluster of 3 machines, nothing is destroyed')
    expect(run).toContain('### `home`: done')
    expect(run).toContain('3 nodes on Kubernetes 1.36.3')
    console.log(
      `From the pull to three Ready nodes and Flux in ${((performance.now() - start) / 1_000).toFixed(0)} s; the plan said: ${/Estimated time: .*/.exec(plan)?.[0]}\n${stepTimings(site)}\nStand-in: Flannel's CNI plugin. Left out: Flux's notification-controller.\n${run}`,
    )
    // The notes on mirrors name the lab's ports, which differ in each run.
    const mirrorNotes = /^- .*\bmirrors?\b.*\n/gm
    expect(run.match(mirrorNotes)?.join('')).toMatch(/runs as root[^]*plain HTTP[^]*allow\.mirrors/)
    expect(shape(run.replaceAll(mirrorNotes, ''))).toBe(shape(readFileSync(EXPECTED_COMMENT, 'utf8')))
    expect(await traffic((script) => site.on(spec, 'cp-1', script))).toEqual(allTraffic('cp-1', 'w-1', 'w-2'))
    await site.kubectl(spec, '-n', 'kube-system', 'rollout', 'status', 'deployment/coredns', '--timeout=60s')
    const dnsNodes = await site.kubectl(
      spec,
      '--namespace=kube-system',
      'get',
      'pods',
      '--selector=k8s-app=kube-dns',
      '--output=jsonpath={.items[*].spec.nodeName}',
    )
    expect(new Set(dnsNodes.split(' ')).size).toBe(2)
    const restarts = '--output=jsonpath={.items[*].status.containerStatuses[0].restartCount}'
    expect(await site.kubectl(spec, '--namespace=kube-flannel', 'get', 'pods', restarts)).toBe('0 0 0')
    const events = await site.kubectl(spec, 'get', 'events', '-A', '--field-selector=reason=FailedCreatePodSandBox')
    expect(events).not.toContain('subnet.env')
  })

  test('a second run has no steps and changes nothing', async () => {
    const spec = `# in the closet\n${site.spec(2)}`
    const before = await lives(spec, 'cp-1', 'w-1', 'w-2')
    expect(await site.stepsLeft(spec)).toEqual([])
    const { plan, run } = await change(spec)
    expect(plan).toContain('### `home`: nothing to change')
    expect(run).toContain('no changes were needed')
    expect(await lives(spec, 'cp-1', 'w-1', 'w-2')).toEqual(before)
  })

  test("the operator's commands edit the spec, apply one part and reach the cluster", async () => {
    using checkout = await openCheckout(site)
    const head = (await checkout.run('git rev-parse --short=7 HEAD')).trim()
    expect(await checkout.run('slipway sync home')).toContain(`✔ home is synced at ${head}`)
    await checkout.run('slipway kubeconfig home --merge')
    const shelf = "kubectl --context home get node cp-1 -o 'jsonpath={.metadata.labels.shelf}'"
    expect(await checkout.run('slipway config set home machines.cp-1.labels.shelf top')).toContain(
      '1 machine is updated in place',
    )
    await checkout.run('slipway apply home --only gitops --yes')
    expect(await checkout.run(shelf)).toBe('')
    expect(await checkout.run('slipway apply home --only kubernetes --yes -v')).toMatch(/PATCH \S+\/nodes\/cp-1/)
    expect(await checkout.run(shelf)).toBe('top')
    await checkout.run('git checkout . && slipway apply home --yes')
    expect(await checkout.run(shelf)).toBe('')
    expect(await checkout.run('slipway node add home w-9')).toContain('1 machine joins')
    expect(await checkout.run('slipway node remove home w-9')).toContain('nothing to change')
  })

  test('a feature gate reaches every component of the running cluster, and can be removed again', async () => {
    const plain = site.spec(2)
    const gated = plain.replace(/distribution: kubeadm(,|\n +)/, '$&featureGates: { ComponentFlagz: false }$1')
    expect(gated).not.toBe(plain)
    /** Where the gate is off, according to the running processes. */
    const disabled = async (): Promise<string> =>
      site.on(
        plain,
        'cp-1',
        `export KUBECONFIG=/etc/kubernetes/admin.conf
          kubectl -n kube-system rollout status daemonset/kube-proxy --timeout=180s >/dev/null
          off() { if grep 'kubernetes_feature_enabled{name="ComponentFlagz".* 0$' >/dev/null; then echo "$1"; fi; }
          kubectl get --raw /metrics | off api-server
          kubectl get --raw /api/v1/nodes/w-1/proxy/metrics | off kubelet
          # kube-proxy has no readiness probe, so its rollout can end before it listens.
          timeout 30 bash -c 'until exec 3<>/dev/tcp/127.0.0.1/10249; do sleep 1; done 2>/dev/null; printf "GET /metrics HTTP/1.0\\r\\n\\r\\n" >&3; cat <&3' | off kube-proxy
          for name in controller-manager scheduler; do
            if grep -qsa "^kube-$name.*feature-gates=ComponentFlagz=false" /proc/[0-9]*/cmdline; then echo "$name"; fi
          done`,
      )
    expect((await change(gated)).run).toContain('### `home`: done')
    expect((await disabled()).trim().split('\n')).toEqual([
      'api-server',
      'kubelet',
      'kube-proxy',
      'controller-manager',
      'scheduler',
    ])
    expect(await site.stepsLeft(gated)).toEqual([])
    expect((await change(plain)).run).toContain('### `home`: done')
    expect((await disabled()).trim()).toBe('')
  })

  test('adding a worker with a label and a taint leaves other nodes and unmanaged settings alone', async () => {
    await site.kubectl(site.spec(2), 'label', 'node', 'w-1', 'somebody.else/owns=this')
    const spec = grown(site)
    const before = await lives(spec, 'cp-1', 'w-1', 'w-2')
    const { plan, run } = await change(spec)
    expect(plan).toContain('1 machine joins, 1 is updated in place, nothing is destroyed')
    expect(run).toContain('### `home`: done')
    expect(await lives(spec, 'cp-1', 'w-1', 'w-2')).toEqual(before)
    expect(await node(spec, 'w-1')).toMatchObject({
      metadata: { labels: { 'somebody.else/owns': 'this', 'homelab/shelf': 'upper' } },
    })
    expect((await node(spec, 'w-3')).spec.taints).toContainEqual({
      key: 'homelab/slow',
      value: 'true',
      effect: 'NoSchedule',
    })
    using checkout = await openCheckout(site)
    const found = await checkout.run('slipway verify home')
    expect(found).toContain('✔ pods: pods on 4 nodes reach each other')
    expect(found).toContain('✔ large packets: arrive intact')
    expect(found).toContain('✔ service names: resolve and reach pods on every node')
    console.log(found)
    const pods = await checkout.run('slipway status home --pods --namespace kube-system')
    expect(pods).toMatch(/kube-system +kube-apiserver-cp-1 +1\/1 +Running +\d+ +\S+ +cp-1/)
    expect(pods.match(/kube-proxy-\S+ +1\/1 +Running/g)).toHaveLength(4)
    // The exit status also covers prerequisites and the engine, which this story does not test.
    const diagnosis = await checkout.run('slipway doctor home --skip-app || true')
    console.log(diagnosis)
    for (const check of ['nodes', 'services', 'ports', 'certificates']) expect(diagnosis).toContain(`✔ home ${check}: `)
    expect(diagnosis).toMatch(/[✔!✖] home GitOps: /)
    expect(await site.stepsLeft(spec)).toEqual([])
  })

  test('with two approvals the worker is drained, removed and destroyed, and can return as a new machine', async () => {
    await site.runner.stop()
    site.allow({ destroys: 1, impact: 'data-loss' })
    await site.startRunner()
    const spec = site.spec(2)
    const pull = await site.openPullRequest({ [FILE]: spec })
    expect(await site.plan(pull)).toContain('1 leaves and is destroyed')
    await site.forge.merge(REPOSITORY, pull.number, 'ada')
    await site.run(pull, (body) => body.includes('waiting'))
    const before = await lives(spec, 'cp-1', 'w-1', 'w-2')
    for (const person of ['ada', 'grace']) await site.forge.comment(REPOSITORY, pull.number, person, '/slipway apply')
    const run = await site.run(pull, (body) => /: (done|failed)/.test(body))
    expect(run).toContain('### `home`: done')
    expect(await site.kubectl(spec, 'get', 'nodes', '-o', 'name')).toBe('node/cp-1\nnode/w-1\nnode/w-2')
    expect(
      site.proxmox.control
        .vms()
        .map(({ vmid }) => vmid)
        .toSorted((a, b) => a - b),
    ).toEqual([401, 402, 403])
    expect(await lives(spec, 'cp-1', 'w-1', 'w-2')).toEqual(before)
    expect(await site.stepsLeft(spec)).toEqual([])

    const again = await change(grown(site))
    expect(again.run).toContain('### `home`: done')
    expect(await traffic((script) => site.on(spec, 'cp-1', script))).toEqual(allTraffic('cp-1', 'w-1', 'w-2', 'w-3'))
    expect(await site.stepsLeft(grown(site))).toEqual([])
    console.log(`All of it:\n${stepTimings(site)}`)
  })

  test('a machine with a different host key is rejected', async () => {
    // Adding a registry changes a file on every machine.
    const wanted = withRegistry(grown(site))
    const machine = site.machine('w-1')
    await machine.run(
      'cp -a /etc/ssh /root/ssh.kept && rm /etc/ssh/ssh_host_* && ssh-keygen -A && systemctl restart ssh',
    )
    const pull = await site.openPullRequest({ [FILE]: wanted })
    await site.plan(pull)
    await site.forge.merge(REPOSITORY, pull.number, 'ada')
    await site.run(pull, (body) => body.includes('waiting') && body.includes('runs as root'))
    await site.forge.comment(REPOSITORY, pull.number, 'ada', '/slipway apply')
    const stopped = await site.run(pull)
    console.log(stopped)
    expect(stopped).toContain('### `home`: failed')
    expect(stopped).toContain('host key')
    expect(stopped).toContain('**Next:**')
    await machine.run('rm -r /etc/ssh && mv /root/ssh.kept /etc/ssh && systemctl restart ssh')
    await site.forge.comment(REPOSITORY, pull.number, 'ada', '/slipway apply')
    await site.run(pull, (body) => body.includes('### `home`: done'))
    expect(await site.stepsLeft(wanted)).toEqual([])
  })

  test(
    'a component provisions local volumes, which are deleted with their claims',
    skipWithout(missingVolumes),
    async () => {
      const spec = `${withRegistry(grown(site))}  components: { local-path: { default: true } }\n`
      const { plan, run } = await change(spec)
      expect(plan).toContain('objects/local-path/objects.yaml')
      expect(run).toContain('### `home`: done')
      const kubectl = 'kubectl --kubeconfig /etc/kubernetes/admin.conf'
      const start = performance.now()
      await site.until('the class', () => site.kubectl(spec, 'get', 'storageclass', '-o', 'name'))
      await site.on(
        spec,
        'cp-1',
        `${kubectl} apply -f - <<'EOF'\n${DIARY}EOF\n${kubectl} wait --for=condition=Ready pod/diary --timeout=100s`,
      )
      console.log(`A volume in ${((performance.now() - start) / 1_000).toFixed(0)} s`)
      const path = await site.kubectl(spec, 'get', 'pv', '-o', 'jsonpath={.items[0].spec.local.path}')
      const on = await site.kubectl(spec, 'get', 'pod', 'diary', '-o', 'jsonpath={.spec.nodeName}')
      expect(path).toMatch(/^\/var\/lib\/local-path\/pvc-/)
      expect(await site.on(spec, on, `cat ${path}/today`)).toBe('dear diary')
      await site.kubectl(spec, 'delete', 'pod/diary', 'pvc/diary')
      await site.until('no volume', async () =>
        (await site.kubectl(spec, 'get', 'pv', '-o', 'name')) === '' ? true : undefined,
      )
      expect(await site.on(spec, on, `ls ${path} 2>&1 || true`)).toContain('No such file')
    },
  )

  // Four drains take a minute or two. debian.test.ts covers apt and the reboot in every run.
  test.for(ALL ? ['exhaustive sweep'] : [])(
    'a node that needs a reboot is drained first and is back before the run continues',
    async () => {
      const spec = withRegistry(grown(site)).replace('spec:\n', 'spec:\n  upgrades: { osPackages: all }\n')
      const onEach = (script: string) =>
        Promise.all(['cp-1', 'w-1', 'w-2', 'w-3'].map((name) => site.on(spec, name, script)))
      const started = () => onEach('cut -d" " -f22 /proc/1/stat')
      // Updates that Debian released after the lab was built are not under test.
      await onEach('mv /etc/apt/sources.list /root/')
      await site.on(spec, 'w-2', 'touch /run/reboot-required')
      const before = await started()
      const { plan, run } = await change(spec)
      expect(plan).toContain('drained for pending updates, if any')
      expect(run).toContain('### `home`: done')
      const after = await started()
      expect(after.map((time, at) => time !== before[at])).toEqual([false, false, true, false])
      expect(await site.stepsLeft(spec)).toEqual([])
      expect(await traffic((script) => site.on(spec, 'cp-1', script))).toEqual(allTraffic('cp-1', 'w-1', 'w-2', 'w-3'))
    },
  )

  test('with two approvals, destroying the cluster removes everything that Slipway manages and nothing else', async () => {
    await site.runner.stop()
    site.allow({ destroys: 4, impact: 'data-loss' })
    await site.startRunner()
    site.proxmox.control.addVm({ vmid: 448, node: 'pve1', running: true, config: { name: 'nas' } })
    const spec = grown(site).replace('spec:\n', 'spec:\n  lifecycle: destroy\n')
    const pull = await site.openPullRequest({ [FILE]: spec })
    expect(await site.plan(pull)).toContain('everything in it and on its volumes, 4 nodes')
    await site.forge.merge(REPOSITORY, pull.number, 'ada')
    await site.run(pull, (body) => body.includes('waiting'))
    for (const person of ['ada', 'grace'])
      await site.forge.comment(REPOSITORY, pull.number, person, '/slipway destroy home')
    const run = await site.run(pull, (body) => /: (done|failed)/.test(body))
    expect(run).toContain('### `home`: done')
    expect(site.proxmox.control.vms().map(({ vmid }) => vmid)).toEqual([448])
    expect((await site.forge.deployKeys(REPOSITORY)).filter(({ title }) => title.includes('slipway/home'))).toEqual([])
  })

  interface Node {
    readonly metadata: { readonly labels: Readonly<Record<string, string>> }
    readonly spec: { readonly taints?: readonly object[] }
  }
  const node = async (spec: string, name: string): Promise<Node> =>
    JSON.parse(await site.kubectl(spec, 'get', 'node', name, '-o', 'json')) as Node
})
