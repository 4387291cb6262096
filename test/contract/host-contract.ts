import { createHash } from 'node:crypto'
import { beforeAll, describe, expect, test } from 'vitest'

/** A host on which scripts run as root over SSH. */
export interface HostUnderTest extends AsyncDisposable {
  run(script: string): Promise<{ readonly exit: number; readonly stdout: string; readonly stderr: string }>
}

/**
 * The exit statuses and output that the runner's scripts expect from a Debian host prepared for Kubernetes 1.36.3. Runs
 * against the simulator and a real machine. If they disagree, the simulator is wrong.
 * @param open - Opens a prepared machine that is not in a cluster.
 */
export function hostContract(name: string, open: () => Promise<HostUnderTest>): void {
  describe(`a prepared host: ${name}`, () => {
    let host: HostUnderTest
    const sh = async (script: string): Promise<string> => {
      const { exit, stdout, stderr } = await host.run(script)
      if (exit !== 0) throw new Error(`${script}: ${exit} ${stderr}`)
      return stdout.trim()
    }
    const exit = async (script: string): Promise<number> => (await host.run(script)).exit
    beforeAll(async () => {
      host = await open()
      return () => host[Symbol.asyncDispose]()
    })

    test('commands: exit statuses, stdout, stderr and missing commands', async () => {
      expect(await host.run('echo out; echo err >&2; exit 3')).toEqual({ exit: 3, stdout: 'out\n', stderr: 'err\n' })
      const missing = await host.run('no-such-program-here')
      expect([missing.exit, missing.stderr.includes('command not found')]).toEqual([127, true])
      expect(await exit('false')).toBe(1)
      expect(await exit('set -o pipefail; false | true')).toBe(1)
      expect(await sh('id -u')).toBe('0')
      expect(await sh('printf %s "a  b" | cat')).toBe('a  b')
      expect(await sh("printf 'ä' | sha256sum | cut -d' ' -f1")).toBe(createHash('sha256').update('ä').digest('hex'))
    })

    test('files: modes, owners, renames, links and missing files', async () => {
      await sh('rm -rf /tmp/contract; mkdir -p /tmp/contract/a/b; cd /tmp/contract; echo one > f')
      expect(await sh('cd /tmp/contract; chmod 0640 f; stat -c "%a %U:%G %s" f')).toBe('640 root:root 4')
      expect(await sh('cd /tmp/contract; umask 077; echo x > g; stat -c %a g')).toBe('600')
      expect(await sh('cd /tmp/contract; mv -f f g; cat g; [ -e f ] || echo gone')).toBe('one\ngone')
      expect(await sh('cd /tmp/contract; ln -s g l; readlink l; cat l')).toBe('g\none')
      const missing = await host.run('cat /tmp/contract/none')
      expect([missing.exit, missing.stderr.includes('No such file or directory')]).toEqual([1, true])
      expect(await exit('rmdir /tmp/contract/a')).toBe(1)
      expect(await sh('cd /tmp/contract; printf "b\\na\\n" | sort > s; cmp -s s s && echo same')).toBe('same')
      expect(await exit('cd /tmp/contract; cmp -s s g')).toBe(1)
      expect(await sh('find /tmp/contract -type f | sort')).toBe('/tmp/contract/g\n/tmp/contract/s')
      await sh('rm -rf /tmp/contract')
    })

    test('packages: dpkg and apt output for installed, held and missing packages', async () => {
      expect(await sh("dpkg-query -W -f '${db:Status-Status} ${Version}\\n' kubeadm")).toBe('installed 1.36.3-1.1')
      const unknown = await host.run("dpkg-query -W -f '${Version}\\n' no-such-package")
      expect([unknown.exit, unknown.stderr.includes('no packages found matching no-such-package')]).toEqual([1, true])
      expect((await sh('apt-mark showhold')).split('\n').sort()).toEqual([
        'containerd.io',
        'kubeadm',
        'kubectl',
        'kubelet',
      ])
      const none = await host.run('apt-get -q -y install no-such-package')
      expect([none.exit, none.stderr.includes('Unable to locate package no-such-package')]).toEqual([100, true])
      const version = await host.run('apt-get -q -y --allow-change-held-packages install kubelet=9.9.9-1.1')
      expect([version.exit, /Version '9\.9\.9-1\.1' for 'kubelet' was not found/.test(version.stderr)]).toEqual([
        100,
        true,
      ])
      expect(await sh('dpkg --print-architecture')).toMatch(/^(amd64|arm64)$/)
      // A missing package does not affect the output for the others.
      const some = await host.run("dpkg-query -W -f='${db:Status-Status}:${Package} ' kubectl no-such-package kubelet")
      expect([some.exit, some.stdout]).toEqual([1, 'installed:kubectl installed:kubelet '])
      // Files that the runner reads directly.
      expect(await sh("sed -n '/^Package: kubelet$/,/^$/s/^Status: //p' /var/lib/dpkg/status")).toBe(
        'hold ok installed',
      )
      expect(await sh('case $HOSTTYPE in x86_64) echo amd64 ;; aarch64) echo arm64 ;; *) echo other ;; esac')).toBe(
        await sh('dpkg --print-architecture'),
      )
      await sh('apt-mark unhold kubectl kubelet')
      expect(await sh('apt-mark hold kubectl kubelet')).toBe('kubectl set on hold.\nkubelet set on hold.')
    })

    test('services: active, enabled, masked and unknown units', async () => {
      expect(await sh('systemctl is-active containerd')).toBe('active')
      expect(await host.run('systemctl is-active no-such.service')).toMatchObject({ exit: 3, stdout: 'inactive\n' })
      expect(await sh('systemctl is-enabled kubelet')).toBe('enabled')
      expect(await host.run('systemctl is-enabled apt-daily.timer')).toMatchObject({ exit: 1, stdout: 'masked\n' })
      // All are masked, though one of them is not installed.
      await host.run('systemctl mask --now no-such-one.service apt-daily-upgrade.timer no-such-two.timer')
      for (const unit of ['no-such-one.service', 'apt-daily-upgrade.timer', 'no-such-two.timer'])
        expect(await host.run(`systemctl is-enabled ${unit}`)).toMatchObject({ exit: 1, stdout: 'masked\n' })
      await host.run('systemctl unmask no-such-one.service no-such-two.timer')
      const target = 'systemctl unmask swap.target; systemctl is-enabled swap.target; systemctl mask --now swap.target'
      expect((await host.run(`${target}; systemctl is-enabled swap.target`)).stdout).toBe('static\nmasked\n')
      expect(await sh('systemctl restart containerd; systemctl is-active containerd')).toBe('active')
      expect(await exit('systemctl restart no-such.service')).toBe(5)
    })

    test('kernel settings and modules', async () => {
      expect(await sh('sysctl -n net.ipv4.ip_forward')).toBe('1')
      expect(await sh('sysctl -qw net.ipv4.ip_forward=0; sysctl -n net.ipv4.ip_forward')).toBe('0')
      expect(await sh('sysctl -qw net.ipv4.ip_forward=1; cat /proc/sys/net/ipv4/ip_forward')).toBe('1')
      expect(await exit('sysctl -n no.such.key')).toBe(255 & (await exit('sysctl -n no.such.other')))
      expect(await exit('modprobe br_netfilter')).toBe(0)
      const unknown = await host.run('modprobe no_such_module')
      expect([unknown.exit, unknown.stderr.includes('Module no_such_module not found')]).toEqual([1, true])
    })

    test('host information', async () => {
      expect(await sh('. /etc/os-release; echo "$ID $VERSION_ID"')).toBe('debian 12')
      expect(await sh('hostname')).toBe(await sh('hostnamectl --static'))
      expect(await sh('cat /proc/sys/kernel/random/boot_id')).toMatch(/^[0-9a-f-]{36}$/)
      expect(await sh('cloud-init status')).toContain('status: done')
      expect(JSON.parse(await sh('cat /run/cloud-init/result.json'))).toMatchObject({ v1: { errors: [] } })
      expect(await sh('cat /run/cloud-init/result.json')).toContain('"errors": []')
      expect(await sh('cloud-init single --name growpart --frequency always')).toContain("running 'single'")
      expect(await sh('kubeadm version -o short')).toBe('v1.36.3')
      expect(await sh('kubelet --version')).toBe('Kubernetes v1.36.3')
    })

    test("lists containers with containerd's own client, because kubeadm does not install crictl", async () => {
      expect(await exit('test -e /usr/bin/crictl')).toBe(1)
      const named = `ctr -n k8s.io containers ls -q 'labels."io.kubernetes.container.name"==kube-vip'`
      expect(await host.run(named)).toMatchObject({ exit: 0, stdout: '' })
      expect(await exit('ctr -n k8s.io tasks kill --signal SIGTERM no-such-container')).toBe(1)
    })

    test('containerd exits and restarts if its CNI directory is removed, but not if it is empty', async () => {
      const after = async (command: string): Promise<string> =>
        (await host.run(`${command}; sleep 2; systemctl is-active containerd`)).stdout.trim()
      expect(await after('rm -rf /etc/cni/net.d/*')).toBe('active')
      expect(await after('rm -rf /etc/cni/net.d')).not.toBe('active')
      expect(await after('for n in $(seq 30); do systemctl is-active -q containerd && break; sleep 1; done')).toBe(
        'active',
      )
    })

    test('kubeadm fails on an invalid configuration, an unsuitable host or an unreachable cluster', async () => {
      await sh(
        "printf 'apiVersion: kubeadm.k8s.io/v1beta4\\nkind: InitConfiguration\\nbogus: true\\n---\\napiVersion: kubeadm.k8s.io/v1beta4\\nkind: ClusterConfiguration\\nkubernetesVersion: v1.36.3\\n' > /tmp/k.yaml",
      )
      const checked = await host.run('kubeadm config validate --config /tmp/k.yaml')
      expect([checked.exit, checked.stderr.includes('unknown field "bogus"')]).toEqual([1, true])
      // Without validation it only warns.
      const warned = await host.run('kubeadm init phase preflight --config /tmp/k.yaml')
      expect([warned.exit, warned.stderr.includes('unknown field "bogus"')]).toEqual([0, true])
      await sh('mkdir -p /etc/kubernetes/manifests; echo x > /etc/kubernetes/manifests/etcd.yaml')
      const dirty = await host.run('kubeadm init phase preflight')
      expect(dirty.exit).toBe(1)
      expect(dirty.stderr).toContain('[ERROR FileAvailable--etc-kubernetes-manifests-etcd.yaml]')
      expect(dirty.stderr).toContain('/etc/kubernetes/manifests/etcd.yaml already exists')
      await sh('rm /etc/kubernetes/manifests/etcd.yaml')
      // By default it would retry for five minutes.
      await sh(
        `printf 'apiVersion: kubeadm.k8s.io/v1beta4\\nkind: JoinConfiguration\\ntimeouts: { discovery: 3s }\\ndiscovery: { bootstrapToken: { token: abcdef.0123456789abcdef, apiServerEndpoint: "127.0.0.1:1", caCertHashes: ["sha256:${'0'.repeat(64)}"] } }\\n' > /tmp/j.yaml`,
      )
      const nobody = await host.run('kubeadm join --config /tmp/j.yaml')
      expect(nobody.exit).toBe(1)
      expect(nobody.stderr).toContain("couldn't validate the identity of the API Server")
    })

    test('kubeadm reset is harmless on a machine that is not in a cluster', async () => {
      expect(await exit('kubeadm reset -f')).toBe(0)
      expect(await exit('test -e /etc/kubernetes/admin.conf')).toBe(1)
      expect(await sh('systemctl is-active containerd')).toBe('active')
    })
  })
}
