import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { detectAccelerator } from '../../lab/accelerator.ts'
import { diskImage } from '../../lab/disk-image.ts'
import { machinesDirectory } from '../../lab/machines-directory.ts'
import { openNetwork } from '../../lab/network.ts'
import { openPackageServer } from '../../lab/package-server.ts'
import { missingForLab, missingForVirtualMachines } from '../../lab/requirements.ts'
import { debianMirror } from '../../lab/root-filesystem.ts'
import type { VirtualMachine } from '../../lab/virtual-machine.ts'
import { actions } from '../../runner/workflows/actions.ts'
import { readRunnerConfig } from '../../runner/config.ts'
import type { ActionContext, CheckResult } from '../../runner/executor/action.ts'
import { fileKeystore } from '../../runner/state/keystore.ts'
import type { Lan } from '../../runner/lan/lan.ts'
import { openLan } from '../../runner/workflows/open-lan.ts'
import { scaledClock } from '../../sim/clock.ts'
import { simProxmox } from '../../sim/proxmox/proxmox.ts'
import { qemuMachines } from '../../sim/proxmox/qemu-machines.ts'
import { blueprint } from '../../src/blueprint/blueprint.ts'
import { noFacts } from '../../src/core/model/facts.ts'
import { yamlDocument } from '../../src/core/gitops/manifest.ts'
import { planCluster } from '../../src/core/planner/plan-cluster.ts'
import { parseClusterSpec } from '../../src/blueprint/spec.ts'
import type { Step, StepKind } from '../../src/core/model/step.ts'
import { caller } from '../unit/sim/proxmox-call.ts'
import { ARTIFACT_CACHE } from './artifact-cache.ts'
import { builtSpec } from '../../src/core/spec/built-spec.ts'
import { skipWithout } from './prerequisites.ts'
import { ALL } from '../support/wide-run.ts'

const missing = missingForLab() ?? missingForVirtualMachines()
/** The timeout for one emulated boot, which takes 30 s on an idle machine and ten times that on a busy one. */
const BOOT_MS = 15 * 60_000
const POLL_MS = 1_000
const SCRIPT_MS = 120_000
const REPOSITORY = {
  sshUrl: 'ssh://git@git.example/jane/homelab.git',
  branch: 'main',
  knownHosts: ['git.example ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIHalvLsOM8VYTNhEtfZLFoCg19AkdOiAURTTC9DR7VVh'],
}
const BOOT_ID = 'cat /proc/sys/kernel/random/boot_id'

/** A simulated Proxmox VE backed by one real VM, and the runner's clients for both. */
async function site() {
  const parts = new AsyncDisposableStack()
  try {
    const folder = parts.adopt(mkdtempSync(join(tmpdir(), 'slipway-qemu-')), (path) =>
      rmSync(path, { recursive: true, force: true }),
    )
    const image = await diskImage(ARTIFACT_CACHE)
    const network = parts.use(await openNetwork())
    const disks = parts.use(machinesDirectory(ARTIFACT_CACHE, network, 'qemu')).path
    const server = parts.use(await openPackageServer(network.gateway, debianMirror(), join(ARTIFACT_CACHE, 'packages')))
    const debian = `${server.url}/debian`
    const machines = parts.use(qemuMachines({ network, image, folder: disks, debian }))
    const proxmox = parts.use(await simProxmox({ machines, clock: scaledClock(60) }))
    const secret = (name: string, text: string): void => writeFileSync(join(folder, name), text, { mode: 0o600 })
    secret('proxmox-token', proxmox.authorization.replace(/^PVEAPIToken=/, ''))
    const tls = { check: 'fingerprint', sha256: proxmox.fingerprint }
    const lab = { kind: 'proxmox', url: proxmox.url, tokenFile: 'proxmox-token', tls }
    secret('runner.yaml', yamlDocument({ connections: { lab } }))
    const { spec: parsed, problems } = parseClusterSpec(
      `apiVersion: slipway.dev/v1alpha1
kind: Cluster
metadata: { name: home }
spec:
  kubernetes: { distribution: kubeadm, version: 1.36.3 }
  network: { pods: 10.244.0.0/16, services: 10.96.0.0/16, cni: { kind: flannel } }
  gitops: { engine: flux }
  providers:
    pve:
      kind: proxmox
      connection: lab
      image: debian-12
      storage: local-lvm
      bridge: vmbr0
      gateway: ${network.gateway}
      nameservers: [${network.gateway}]
  machines:
    - { name: cp-1, role: control-plane, provider: pve, node: pve1, id: 401, address: ${network.address(11)}/24, cores: 2, memory: 2GiB, disk: 20GiB }
`,
      'clusters/home/cluster.yaml',
      { repository: REPOSITORY },
    )
    if (parsed === undefined) throw new Error(problems.map(({ what, line }) => `${line}: ${what}`).join('\n'))
    const spec = builtSpec(parsed)
    const lan: Lan = parts.use(
      await openLan(readRunnerConfig(join(folder, 'runner.yaml')), fileKeystore(join(folder, 'state')), {
        repository: 'local',
        spec,
        fence: 1,
        registerDeployKey: async () => undefined,
      }),
    )
    const { plan } = planCluster(spec, blueprint(spec), noFacts('home'))
    const step = <K extends StepKind>(kind: K): Step<K> => {
      const isIt = (one: Step): one is Step & Step<K> => one.kind === kind
      const found = plan?.steps.map((one): Step => one.step).find(isIt)
      if (found === undefined) throw new Error(`the plan has no ${kind}`)
      return found
    }
    const context = (): ActionContext => ({
      progress: () => undefined,
      signal: new AbortController().signal,
      deadline: Date.now() + BOOT_MS,
    })
    return {
      address: network.address(11),
      debian,
      disks,
      image,
      machine: (): VirtualMachine => machines.machine('cp-1'),
      proxmox,
      call: caller(proxmox),
      /** Performs a step as the runner does, and asserts that it was needed before and is done afterwards. */
      async perform<K extends StepKind>(kind: K, of: Step<K> = step(kind)): Promise<readonly CheckResult[]> {
        const before = await actions[kind].check(of, lan, context())
        await actions[kind].apply(of, lan, context())
        return [before, await actions[kind].check(of, lan, context())]
      },
      step,
      /** Runs as root through sudo, with the runner's key and the recorded host key. */
      async on(script: string): Promise<string> {
        const { exit, stdout, stderr } = await lan.remote.run(
          step('await-host').target,
          script,
          {},
          { timeoutMs: SCRIPT_MS },
        )
        if (exit !== 0) throw new Error(`${script}: ${exit} ${stderr}`)
        return stdout.trim()
      },
      [Symbol.asyncDispose]: () => parts.disposeAsync(),
    }
  } catch (error) {
    await parts.disposeAsync()
    throw error
  }
}

describe("a virtual machine behind Proxmox VE's API", skipWithout(missing), () => {
  let place: Awaited<ReturnType<typeof site>>
  let firstBoot = ''
  const says = (what: string, since: number): void =>
    console.log(`  ${what.padEnd(48)} ${((performance.now() - since) / 1_000).toFixed(1).padStart(6)} s`)
  const AGENT = '/nodes/pve1/qemu/401/agent'
  const bootedAgain = async (before: string): Promise<void> => {
    const until = Date.now() + BOOT_MS
    while ([before, ''].includes(await place.on(BOOT_ID).catch(() => ''))) {
      if (Date.now() > until) throw new Error(`it did not boot again:\n${place.machine().console()}`)
      await sleep(POLL_MS)
    }
  }
  beforeAll(async () => {
    place = await site()
    console.log(
      `Real: QEMU (${await detectAccelerator(place.image)}), Debian 12 with its own kernel. Simulated: Proxmox VE's API.`,
    )
  }, BOOT_MS)
  afterAll(() => place?.[Symbol.asyncDispose](), SCRIPT_MS)

  test(
    'is created and started by plan steps, with the configured user, key and address',
    async () => {
      await place.perform('fetch-image')
      expect(await place.perform('create-vm')).toEqual(['needed', 'done'])
      expect((await place.call('POST', `${AGENT}/ping`)).reason).toBe('VM 401 is not running')
      const start = performance.now()
      expect(await place.perform('start-vm')).toEqual(['needed', 'done'])
      expect((await place.call('POST', `${AGENT}/ping`)).reason).toBe('QEMU guest agent is not running')
      expect(await place.perform('await-host')).toEqual(['needed', 'done'])
      says('power on to the end of cloud-init', start)

      expect(await place.on('id -un; hostname; nproc')).toBe('root\ncp-1\n2')
      expect(await place.on('ip -4 -brief address show eth0')).toContain(`${place.address}/24`)
      expect(Number(await place.on("df --output=size -BG / | tr -dc '0-9'"))).toBeGreaterThan(17)
      expect(
        await place.on(
          `/usr/lib/apt/apt-helper download-file ${place.debian}/dists/bookworm/Release /root/Release >&2; cat /etc/apt/sources.list`,
        ),
      ).toBe(`deb [trusted=yes] ${place.debian} bookworm main`)
      // A lab container cannot load a kernel module, but a VM can.
      expect(await place.on('modprobe dummy && lsmod | grep -c ^dummy')).toBe('1')
    },
    BOOT_MS,
  )

  test('has a guest agent that responds through the API', async () => {
    expect((await place.call('GET', `${AGENT}/network-get-interfaces`)).data.result).toContainEqual(
      expect.objectContaining({
        'ip-addresses': expect.arrayContaining([expect.objectContaining({ 'ip-address': place.address })]),
      }),
    )
    expect((await place.call('POST', `${AGENT}/ping`)).data).toEqual({ result: {} })
    expect((await place.call('GET', `${AGENT}/get-osinfo`)).data.result).toMatchObject({
      id: 'debian',
      'version-id': '12',
      'kernel-release': await place.on('uname -r'),
    })
  })

  test(
    'keeps its disk and host key across a power loss and a reboot',
    async () => {
      firstBoot = await place.on(BOOT_ID)
      let start = performance.now()
      await place.machine().save()
      says('memory and disk saved', start)

      // Changing the hypervisor's search domain regenerates the cloud-init drive, so cloud-init sees a new instance.
      const { files } = place.step('prepare-host').recipe
      const { path, content } = files.find((file) => file.path.startsWith('/etc/cloud/'))!
      place.proxmox.control.setConfig(401, { searchdomain: 'home.arpa' })
      await place.on(`printf '${content}' > ${path}; echo kept > /root/file; sync`)
      await place.machine().cutPower()
      place.proxmox.control.setRunning(401, false)
      expect((await place.call('GET', `${AGENT}/network-get-interfaces`)).reason).toBe('VM 401 is not running')
      start = performance.now()
      expect(await place.perform('start-vm')).toEqual(['needed', 'done'])
      await bootedAgain(firstBoot)
      says('power on after it was cut, to SSH', start)
      expect(await place.on('cat /root/file')).toBe('kept')

      // An emulated boot takes 30 s, so this needs KVM or an exhaustive run.
      if (!ALL && (await detectAccelerator(place.image)) !== 'kvm') return
      const second = await place.on(BOOT_ID)
      start = performance.now()
      await place.on('systemctl reboot').catch(() => undefined)
      await bootedAgain(second)
      says('reboot from inside, to SSH', start)
      expect(await place.on('cat /root/file')).toBe('kept')
    },
    3 * BOOT_MS,
  )

  test(
    'returns to its snapshot within seconds, whether it is running or off',
    async () => {
      expect((await place.call('POST', '/nodes/pve1/qemu/401/status/reset')).status).toBe(200)
      await expect
        .poll(async () => (await place.call('POST', `${AGENT}/ping`)).reason, { timeout: SCRIPT_MS })
        .toBe('QEMU guest agent is not running')
      for (const state of ['on', 'off'] as const) {
        if (state === 'off') await place.machine().cutPower()
        const start = performance.now()
        await place.machine().restore()
        await expect.poll(() => place.on(BOOT_ID).catch(() => ''), { timeout: SCRIPT_MS }).toBe(firstBoot)
        says(`restored from ${state}, to SSH`, start)
        expect(await place.on('ls /root; echo changed > /root/other; sync')).toBe('Release')
        expect(Math.abs(Number(await place.on('date +%s')) - Date.now() / 1_000)).toBeLessThan(30)
      }
    },
    BOOT_MS,
  )

  test(
    'leaves nothing behind when it is destroyed',
    async () => {
      const destroy: Step<'destroy-vm'> = { ...place.step('start-vm'), kind: 'destroy-vm' }
      expect(await place.perform('destroy-vm', destroy)).toEqual(['needed', 'done'])
      expect(readdirSync(place.disks)).toEqual([])
      expect(() => place.machine()).toThrow('there is no machine')
    },
    BOOT_MS,
  )
})
