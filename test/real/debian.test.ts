import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { newSigningKey, writeRepository, type SmallPackage } from '../../lab/apt-repository.ts'
import { openMachine, type Machine } from '../../lab/machine.ts'
import { machinesDirectory } from '../../lab/machines-directory.ts'
import { openNetwork } from '../../lab/network.ts'
import { openPackageServer } from '../../lab/package-server.ts'
import { missingForLab } from '../../lab/requirements.ts'
import { debianMirror, rootFilesystem } from '../../lab/root-filesystem.ts'
import { containerd, kubernetes, STAND_INS } from '../../lab/stub-packages.ts'
import { awaitHost } from '../../runner/host/await-host.ts'
import { prepareHost } from '../../runner/host/prepare-host.ts'
import { updatePackages } from '../../runner/host/update-packages.ts'
import { readRunnerConfig } from '../../runner/config.ts'
import type { ActionContext } from '../../runner/executor/action.ts'
import { gatherFacts } from '../../runner/facts/gather.ts'
import { fileKeystore } from '../../runner/state/keystore.ts'
import { fileLanKeys } from '../../runner/state/file-keys.ts'
import type { Lan } from '../../runner/lan/lan.ts'
import { openLan } from '../../runner/workflows/open-lan.ts'
import { systemClock } from '../../runner/clients/system-clock.ts'
import { blueprint } from '../../src/blueprint/blueprint.ts'
import { digest } from '../../src/core/base/canonical.ts'
import { ownerMark } from '../../src/core/model/owner-mark.ts'
import type { BuiltSpec } from '../../src/core/spec/cluster-spec.ts'
import { parseClusterSpec } from '../../src/blueprint/spec.ts'
import type { Step } from '../../src/core/model/step.ts'
import { ARTIFACT_CACHE } from './artifact-cache.ts'
import { builtSpec } from '../../src/core/spec/built-spec.ts'
import { skipWithout } from './prerequisites.ts'

const WITHIN = { timeoutMs: 60_000 }
const REPOSITORY = {
  sshUrl: 'ssh://git@git.example/jane/homelab.git',
  branch: 'main',
  knownHosts: ['git.example ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIHalvLsOM8VYTNhEtfZLFoCg19AkdOiAURTTC9DR7VVh'],
}
const missing = missingForLab()

/** The two variants: one installs the latest of everything, the other Debian's own containerd. */
const SETUPS = {
  'n-1': {
    kubernetes: '1.36.4',
    runtime: '{ kind: containerd, version: 2.2.5 }',
    firewall: 'managed',
    more: 'nfs-common',
  },
  'n-2': { kubernetes: '1.35.7', runtime: '{ kind: containerd, version: 1.7.29 }', firewall: 'none', more: '' },
} as const
type Name = keyof typeof SETUPS

function specOf(name: Name, machine: Machine, packages: string, network = ''): BuiltSpec {
  const { kubernetes: version, runtime, firewall, more } = SETUPS[name]
  const text = `apiVersion: slipway.dev/v1alpha1
kind: Cluster
metadata: { name: ${name} }
spec:
  kubernetes: { distribution: kubeadm, version: ${version}, runtime: ${runtime}, firewall: ${firewall}, packages: [${more}] }
  network: { pods: 10.244.0.0/16, services: 10.96.0.0/12, cni: { kind: flannel${network} } }
  machines:
    - { name: ${name}, role: control-plane, host: ${machine.address}, user: ${machine.user}, hostKey: ${machine.hostKey} }
  gitops: { engine: flux }
  mirrors:
    packages: { 'https://pkgs.k8s.io': '${packages}/pkgs.k8s.io', 'https://download.docker.com': '${packages}/download.docker.com' }
    containerImages: { docker.io: 'http://registry.site.example:5000' }
`
  const { spec, problems } = parseClusterSpec(text, `clusters/${name}/cluster.yaml`, { repository: REPOSITORY })
  if (spec === undefined) throw new Error(problems.map(({ what, line }) => `${line}: ${what}`).join('\n'))
  return builtSpec(spec)
}

function preparation(spec: BuiltSpec, recipe = blueprint(spec).recipes[spec.name]): Step<'prepare-host'> {
  const machine = spec.machines[0]
  if (recipe === undefined || machine?.kind !== 'host') throw new Error('nothing is to be prepared')
  const { name, address, port, user, hostKey } = machine
  return {
    kind: 'prepare-host',
    target: { machine: name, address, port, user, hostKey: { from: 'spec', key: hostKey } },
    mark: ownerMark(spec, name),
    recipe,
    recipeDigest: digest(recipe),
  }
}

const probe = (name: string, version: string): SmallPackage => ({
  name,
  version,
  description: 'has two versions',
  files: { [`usr/share/doc/${name}/version`]: `${version}\n` },
})

const context = (): ActionContext => ({
  progress: () => undefined,
  signal: new AbortController().signal,
  deadline: Date.now() + 180_000,
})

/** An air-gapped network: two machines that can reach only Debian's packages and a mirror of the rest. */
async function site() {
  const parts = new AsyncDisposableStack()
  try {
    const folder = parts.adopt(mkdtempSync(join(tmpdir(), 'slipway-debian-')), (path) =>
      rmSync(path, { recursive: true, force: true }),
    )
    const root = await rootFilesystem(ARTIFACT_CACHE)
    const network = parts.use(await openNetwork())
    const mirror = join(folder, 'site')
    const server = parts.use(
      await openPackageServer(network.gateway, debianMirror(), join(ARTIFACT_CACHE, 'packages'), mirror),
    )
    const key = parts.use(await newSigningKey())
    for (const { kubernetes: version } of Object.values(SETUPS)) {
      const minor = version.split('.').slice(0, 2).join('.')
      await writeRepository(
        join(mirror, `pkgs.k8s.io/core:/stable:/v${minor}/deb`),
        undefined,
        kubernetes(version),
        key,
      )
    }
    await writeRepository(
      join(mirror, 'download.docker.com/linux/debian'),
      { codename: 'bookworm', component: 'stable' },
      [containerd('1.7.29', 'debian'), containerd('2.2.5', 'script'), containerd('2.2.6', 'script')],
      key,
    )
    await writeRepository(
      join(mirror, 'debian-security'),
      { codename: 'bookworm-security', component: 'main' },
      ['1.0', '2.0'].map((version) => probe('lab-fix', version)),
      key,
    )
    await writeRepository(
      join(mirror, 'other'),
      undefined,
      ['1.0', '2.0'].map((version) => probe('lab-other', version)),
      key,
    )
    writeFileSync(join(folder, 'runner.yaml'), 'connections: {}\n', { mode: 0o600 })
    const config = readRunnerConfig(join(folder, 'runner.yaml'))
    const keystore = fileKeystore(join(folder, 'state'))
    const { publicKey } = await fileLanKeys(keystore, 'local', 'any', systemClock).site()
    const disks = parts.use(machinesDirectory(ARTIFACT_CACHE, network, 'debian')).path
    const machines = new Map<Name, Machine>()
    for (const [index, name] of (['n-1', 'n-2'] as const).entries()) {
      const machine = parts.use(
        await openMachine({
          name,
          number: 11 + index,
          network,
          root,
          folder: join(disks, name),
          authorizedKeys: [publicKey],
          debian: `${server.url}/debian`,
        }),
      )
      machines.set(name, machine)
    }
    const ofName = async (name: Name, fence: number, settings = '') => {
      const machine = machines.get(name)!
      const spec = specOf(name, machine, `${server.url}/site`, settings)
      const lan: Lan = parts.use(
        await openLan(config, keystore, { repository: 'local', spec, fence, registerDeployKey: async () => undefined }),
      )
      const step = preparation(spec)
      const sh = async (script: string): Promise<string> => {
        const { exit, stdout, stderr } = await lan.remote.run(step.target, script, {}, WITHIN)
        if (exit !== 0) throw new Error(`${script}: ${exit} ${stderr}`)
        return stdout.trim()
      }
      return { machine, spec, lan, step, sh }
    }
    return { server, machines, ofName, [Symbol.asyncDispose]: () => parts.disposeAsync() }
  } catch (error) {
    await parts.disposeAsync()
    throw error
  }
}

describe('host preparation on real Debian', skipWithout(missing), () => {
  let place: Awaited<ReturnType<typeof site>>
  beforeAll(async () => {
    console.log(
      `Real: Debian 12 with systemd, OpenSSH, cloud-init, apt, nftables, chrony. Stand-ins:\n  ${STAND_INS.join('\n  ')}`,
    )
    place = await site()
    await Promise.all([...place.machines.values()].map((machine) => machine.waitForSsh()))
  })
  afterAll(() => place?.[Symbol.asyncDispose]())

  test('await-host waits for cloud-init, and then finds nothing to do', async () => {
    for (const name of ['n-1', 'n-2'] as const) {
      const { lan, step, sh } = await place.ofName(name, 1)
      const wait: Step<'await-host'> = { kind: 'await-host', target: step.target }
      await awaitHost.apply(wait, lan, context())
      expect(await awaitHost.check(wait, lan, context())).toBe('done')
      expect(await sh('cloud-init status')).toContain('done')
    }
  })

  test('the check changes nothing, one apply completes the host, and a second apply changes nothing', async () => {
    const { lan, step, spec, sh } = await place.ofName('n-1', 1)
    const fresh = await sh(STATE)
    expect(await prepareHost.check(step, lan, context())).toBe('needed')
    expect(await sh(STATE)).toBe(fresh)
    expect((await gatherFacts(spec, lan)).machines).toEqual({
      'n-1': {
        host: {
          reachable: true,
          hostKey: step.target.hostKey.from === 'spec' ? step.target.hostKey.key : '',
          os: OS,
          kubeadm: 'none',
          requirements: { digest: expect.any(String), unmet: [] },
          login: { address: step.target.address, port: step.target.port, user: step.target.user },
        },
      },
    })

    await prepareHost.apply(step, lan, context())
    expect(await prepareHost.check(step, lan, context())).toBe('done')
    const prepared = await sh(STATE)
    expect(prepared).not.toBe(fresh)
    await prepareHost.apply(step, lan, context())
    expect(await sh(STATE)).toBe(prepared)
    expect((await gatherFacts(spec, lan)).machines['n-1']?.host).toMatchObject({
      os: OS,
      recipeDigest: step.recipeDigest,
      kubeadm: 'none',
    })
  })

  test("the machine's own tools confirm the recipe", async () => {
    const { sh, step } = await place.ofName('n-1', 1)
    expect(await sh('hostname; hostnamectl --static')).toBe('n-1\nn-1')
    expect((await sh('apt-mark showhold')).split('\n').sort()).toEqual([
      'containerd.io',
      'kubeadm',
      'kubectl',
      'kubelet',
    ])
    expect(await sh("dpkg-query -W -f '${Version}\\n' kubeadm containerd.io")).toBe(
      '2.2.5-1~debian.12~bookworm\n1.36.4-1.1',
    )
    expect(
      await sh(
        'systemctl is-enabled apt-daily.timer unattended-upgrades.service swap.target kubelet containerd chrony || true',
      ),
    ).toBe('masked\nmasked\nmasked\nenabled\nenabled\nenabled')
    expect(await sh('systemctl is-active containerd chrony')).toBe('active\nactive')
    expect(await sh('command -v mount.nfs')).toBe('/usr/sbin/mount.nfs')
    for (const [key, value] of Object.entries(step.recipe.sysctls)) expect(await sh(`sysctl -n ${key}`)).toBe(value)
    for (const { path, content, mode } of step.recipe.files)
      expect(await sh(`stat -c %a ${path}; cat ${path}`)).toBe(`${mode.replace(/^0/, '')}\n${content.trim()}`)
    expect(await sh('apt-get check')).toContain('Reading package lists')
    expect(place.server.requested).toContain('/pkgs.k8s.io/core:/stable:/v1.36/deb/Release.key')
  })

  test('the firewall allows the listed traffic, drops the rest and keeps unmanaged rules', async () => {
    const { sh, machine } = await place.ofName('n-1', 1)
    // Avoids the name lookup that Python's HTTP server does before it listens.
    const listening = (unit: string, port: number): string =>
      `systemd-run -q --unit=${unit} python3 -c 'import socket, time; listening = socket.create_server(("", ${port})); time.sleep(600)'`
    await sh(`nft add table ip other; ${listening('lab-open', 30080)}; ${listening('lab-shut', 8080)}`)
    await expect.poll(() => reaches(machine.address, 30080), { timeout: 20_000 }).toBe(true)
    const inside = 'until (: < /dev/tcp/127.0.0.1/8080) 2>/dev/null; do sleep 0.2; done; echo here'
    expect(await sh(`timeout 20 bash -c '${inside}'`)).toBe('here')
    expect(await reaches(machine.address, 8080)).toBe(false)
    expect(await sh('systemctl restart slipway-firewall; nft list tables')).toBe('table ip other\ntable inet slipway')
    await sh('systemctl stop lab-open lab-shut')
  })

  test('SSH ranges must include the runner, and then still admit it', async () => {
    const { lan, step, sh } = await place.ofName('n-1', 1)
    const apply = async (cidr: string): Promise<void> => {
      const spec = { ...lan.spec, access: { sshFrom: [cidr], admins: [] } }
      const { firewall } = blueprint(spec).recipes['n-1']!
      await prepareHost.apply(preparation(spec, { ...step.recipe, firewall }), { ...lan, spec }, context())
    }
    await expect(apply('192.0.2.0/24')).rejects.toMatchObject({ code: 'host.ssh-lockout' })
    const [runner] = (await lan.remote.sshConnection(step.target, { timeoutMs: 30_000 })).split(' ')
    await apply(`${runner}/32`)
    expect(await sh('nft list table inet slipway')).toContain(`ip saddr ${runner} tcp dport 22 accept`)
    expect(await reaches(step.target.address, 22)).toBe(true)
    await prepareHost.apply(step, lan, context())
  })

  test('drift is detected and corrected in one pass', async () => {
    const { lan, step, sh } = await place.ofName('n-1', 1)
    const prepared = await sh(SETTLED)
    const drifts = [
      'hostnamectl set-hostname other',
      'systemctl unmask apt-daily.timer',
      'sysctl -qw net.ipv4.ip_forward=0',
      'echo "net.ipv4.ip_forward = 0" > /etc/sysctl.d/90-slipway.conf',
      'rm /etc/modules-load.d/slipway.conf',
      'chmod 600 /etc/containerd/config.toml',
      'echo "# by hand" >> /etc/containerd/config.toml',
      'apt-mark unhold kubelet',
      'apt-get -q -y purge socat',
      'rm /etc/apt/sources.list.d/slipway-docker.list',
      'rm /etc/apt/keyrings/slipway-kubernetes.asc',
      'nft delete table inet slipway',
      'systemctl stop chrony',
      'systemctl disable containerd',
      'echo "/dev/none none swap sw 0 0" >> /etc/fstab',
    ]
    expect(await prepareHost.check(step, lan, context())).toBe('done')
    for (const drift of drifts) {
      await sh(`${drift} >/dev/null 2>&1`)
      expect([drift, await prepareHost.check(step, lan, context())]).toEqual([drift, 'needed'])
    }
    await prepareHost.apply(step, lan, context())
    expect(await prepareHost.check(step, lan, context())).toBe('done')
    expect(await sh(SETTLED)).toBe(prepared)
  })

  test('a newer containerd replaces a held one whose configuration was changed', async () => {
    const { lan, step, sh } = await place.ofName('n-1', 1)
    const packages = step.recipe.packages.map((one) =>
      one.name === 'containerd.io' ? { ...one, version: '2.2.6-*' } : one,
    )
    const newer = { ...step, recipe: { ...step.recipe, packages }, recipeDigest: 'f'.repeat(64) }
    await prepareHost.apply(newer, lan, context())
    expect(await prepareHost.check(newer, lan, context())).toBe('done')
    expect(
      await sh(
        'containerd --version; apt-mark showhold | grep containerd; grep -c SystemdCgroup /etc/containerd/config.toml',
      ),
    ).toBe('containerd v2.2.6 (stand-in)\ncontainerd.io\n1')
    const none = packages.map((one) => (one.name === 'kubelet' ? { ...one, version: '1.36.99-*' } : one))
    await expect(
      prepareHost.apply({ ...newer, recipe: { ...step.recipe, packages: none } }, lan, context()),
    ).rejects.toMatchObject({ code: 'host.no-version' })
  })

  test('rejects a package that would remove the container runtime, and a virtual package', async () => {
    const { lan, step, sh } = await place.ofName('n-1', 1)
    const apply = (name: string): Promise<unknown> => {
      const packages = [...step.recipe.packages.filter((one) => !one.hold), { name, hold: false }]
      return prepareHost.apply({ ...step, recipe: { ...step.recipe, packages } }, lan, context())
    }
    const runtime = "dpkg-query -W -f '${db:Status-Abbrev}' containerd.io"
    const before = await sh(runtime)
    for (const name of ['docker.io', 'containerd']) await expect(apply(name)).rejects.toThrow(new RegExp(name))
    expect(await sh(runtime)).toBe(before)
    await expect(apply('nfs-client')).rejects.toThrow(/nfs-client is a virtual package/)
  })

  test("rejects a stale run, another cluster's host and a manual kubeadm node before changing anything", async () => {
    const { step, sh } = await place.ofName('n-1', 1)
    const { lan: newer } = await place.ofName('n-1', 5)
    const { lan: older } = await place.ofName('n-1', 4)
    await sh('systemctl unmask apt-daily.timer')
    const before = await sh(SETTLED)
    await sh('echo 5 > /var/lib/slipway/fence')
    await expect(prepareHost.apply(step, older, context())).rejects.toMatchObject({ code: 'host.fenced' })
    await sh('echo slipway:cluster=other > /var/lib/slipway/cluster')
    await expect(prepareHost.apply(step, newer, context())).rejects.toMatchObject({ code: 'host.another-cluster' })
    await sh('rm /var/lib/slipway/cluster; mkdir -p /etc/kubernetes; echo x > /etc/kubernetes/kubelet.conf')
    await expect(prepareHost.apply(step, newer, context())).rejects.toMatchObject({ code: 'host.another-cluster' })
    await expect(prepareHost.check(step, newer, context())).rejects.toMatchObject({ code: 'host.another-cluster' })
    await sh('rm -r /etc/kubernetes; echo 1 > /var/lib/slipway/fence')
    expect(await sh(SETTLED)).toBe(before)
  })

  test('detects and installs security updates, and reboots if they require it', async () => {
    const { lan, spec, step, sh } = await place.ofName('n-1', 1)
    const { target, mark } = step
    const source = (path: string): string => `deb [trusted=yes] ${place.server.url}/site/${path}`
    await sh(`
printf '%s\\n' '${mark}' > /var/lib/slipway/cluster
mkdir -p /etc/kubernetes && touch /etc/kubernetes/kubelet.conf
printf '%s\\n' '${source('debian-security')} bookworm-security main' '${source('other')} /' > /etc/apt/sources.list.d/lab.list
apt-get -q -y update && apt-get -q -y install lab-fix=1.0 lab-other=1.0 && apt-mark auto lab-fix
touch /run/lab-was-here`)
    const waiting = async (osPackages: 'security' | 'all') => {
      const wanted = { ...spec, upgrades: { ...spec.upgrades, osPackages } }
      return (await gatherFacts(wanted, lan)).machines['n-1']?.host?.updates
    }
    expect((await waiting('all'))?.packages).toEqual(expect.arrayContaining(['lab-fix', 'lab-other']))
    expect(await waiting('security')).toEqual({ which: 'security', packages: ['lab-fix'] })

    const update: Step<'update-packages'> = { kind: 'update-packages', target, mark, which: 'security' }
    expect(await updatePackages.check(update, lan, context())).toBe('needed')
    await updatePackages.apply(update, lan, context())
    expect(await updatePackages.check(update, lan, context())).toBe('done')
    expect(
      await sh("dpkg-query -W -f '${Version} ' lab-fix lab-other; apt-mark showauto lab-fix; ls /run/lab-was-here"),
    ).toBe('2.0 1.0 lab-fix\n/run/lab-was-here')

    await sh('touch /run/reboot-required')
    expect(await waiting('security')).toEqual({ which: 'security', packages: [], restart: true })
    await updatePackages.apply(update, lan, context())
    expect(await sh('ls /run/lab-was-here 2>/dev/null || echo restarted')).toBe('restarted')
    expect(await waiting('security')).toEqual({ which: 'security', packages: [] })
  })
})

const OS = { id: 'debian', version: '12', arch: process.arch === 'arm64' ? 'arm64' : 'amd64' }
/** Everything that a pass could change: files, packages, holds, units and their start times, settings and rules. */
const SETTLED = `
find /etc /usr/local /var/lib/slipway /var/lib/dpkg/info -type f -not -path '*/ssl/*' -not -path /etc/fstab -not -name '*.dpkg-old' -exec sha256sum {} + -exec stat -c '%a %n' {} +
dpkg-query -W -f '\${Package} \${Version} \${db:Status-Status}\\n'; apt-mark showhold; hostname
systemctl list-unit-files --no-legend; sysctl -n net.ipv4.ip_forward vm.overcommit_memory; nft list ruleset`
const STATE = `${SETTLED}
find /etc /var/lib/slipway /var/lib/apt /var/lib/dpkg -printf '%p %T@\\n'
for unit in containerd chrony slipway-firewall; do systemctl show -P InvocationID $unit; done`

function reaches(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: 1_500 })
    const done = (answer: boolean): void => {
      socket.destroy()
      resolve(answer)
    }
    socket.once('connect', () => done(true))
    socket.once('error', () => done(false))
    socket.once('timeout', () => done(false))
  })
}
