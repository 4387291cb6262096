import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { openMachine } from '../../lab/machine.ts'
import { machinesDirectory } from '../../lab/machines-directory.ts'
import { openNetwork } from '../../lab/network.ts'
import { missingForLab, missingForArtifacts } from '../../lab/requirements.ts'
import { rootFilesystem } from '../../lab/root-filesystem.ts'
import { openSite } from '../../lab/site.ts'
import { awaitHost } from '../../runner/host/await-host.ts'
import { prepareHost } from '../../runner/host/prepare-host.ts'
import { readRunnerConfig } from '../../runner/config.ts'
import { fileKeystore } from '../../runner/state/keystore.ts'
import { fileLanKeys } from '../../runner/state/file-keys.ts'
import { openLan } from '../../runner/workflows/open-lan.ts'
import { systemClock } from '../../runner/clients/system-clock.ts'
import { blueprint } from '../../src/blueprint/blueprint.ts'
import { noFacts } from '../../src/core/model/facts.ts'
import { planCluster } from '../../src/core/planner/plan-cluster.ts'
import { parseClusterSpec } from '../../src/blueprint/spec.ts'
import { hostContract, type HostUnderTest } from '../contract/host-contract.ts'
import { ARTIFACT_CACHE } from './artifact-cache.ts'
import { builtSpec } from '../../src/core/spec/built-spec.ts'
import { skipWithout } from './prerequisites.ts'

const missing = missingForLab() ?? missingForArtifacts()
const TIMEOUT_MS = 300_000
const REPOSITORY = {
  sshUrl: 'ssh://git@git.example/jane/homelab.git',
  branch: 'main',
  knownHosts: ['git.example ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIHalvLsOM8VYTNhEtfZLFoCg19AkdOiAURTTC9DR7VVh'],
}

describe('a real machine', skipWithout(missing), () => {
  hostContract('real Debian 12', preparedMachine)

  test('the next preparation repairs a package that was being unpacked during a power loss', async () => {
    await using host = await preparedMachine()
    await host.run(CUT_OFF)
    await host.prepare()
    const seen = await host.run("dpkg-query -W -f='${Status}' kubernetes-cni && test -x /opt/cni/bin/bridge")
    expect(seen).toMatchObject({ exit: 0, stdout: 'install ok installed' })
  })
})

/** The state in which dpkg leaves a half-unpacked package. apt treats it as installed. */
const CUT_OFF = `
sed -i '/^Package: kubernetes-cni$/,/^$/ s/^Status: .*/Status: install reinstreq half-installed/' /var/lib/dpkg/status
rm /opt/cni/bin/bridge
`

/** A lab machine that Slipway has prepared and can prepare again. */
async function preparedMachine(): Promise<HostUnderTest & { prepare(): Promise<void> }> {
  const parts = new AsyncDisposableStack()
  try {
    const folder = parts.adopt(mkdtempSync(join(tmpdir(), 'slipway-host-')), (path) =>
      rmSync(path, { recursive: true, force: true }),
    )
    const network = parts.use(await openNetwork())
    const site = parts.use(await openSite({ network, cacheDir: ARTIFACT_CACHE, kubernetes: ['1.36.3'] }))
    writeFileSync(join(folder, 'runner.yaml'), 'connections: {}\n', { mode: 0o600 })
    const keystore = fileKeystore(join(folder, 'state'))
    const { publicKey } = await fileLanKeys(keystore, 'local', 'any', systemClock).site()
    const disks = parts.use(machinesDirectory(ARTIFACT_CACHE, network, 'host')).path
    const machine = parts.use(
      await openMachine({
        name: 'cp-1',
        number: 11,
        network,
        root: await rootFilesystem(ARTIFACT_CACHE),
        folder: join(disks, 'cp-1'),
        authorizedKeys: [publicKey],
        debian: site.debian,
      }),
    )
    await machine.waitForSsh()
    const { spec: parsed, problems } = parseClusterSpec(
      `apiVersion: slipway.dev/v1alpha1
kind: Cluster
metadata: { name: home }
spec:
  kubernetes: { distribution: kubeadm, version: 1.36.3 }
  network: { pods: 10.244.0.0/16, services: 10.96.0.0/12, cni: { kind: flannel } }
  gitops: { engine: flux }
  machines:
    - { name: cp-1, role: control-plane, host: ${machine.address}, user: ${machine.user}, hostKey: ${machine.hostKey} }
  mirrors:
    packages: { 'https://pkgs.k8s.io': '${site.files}/pkgs.k8s.io', 'https://download.docker.com': '${site.files}/download.docker.com' }
    containerImages: { registry.k8s.io: '${site.registry}' }
`,
      'clusters/home/cluster.yaml',
      { repository: REPOSITORY },
    )
    if (parsed === undefined) throw new Error(problems.map(({ what, line }) => `${line}: ${what}`).join('\n'))
    const spec = builtSpec(parsed)
    const lan = parts.use(
      await openLan(readRunnerConfig(join(folder, 'runner.yaml')), keystore, {
        repository: 'local',
        spec,
        fence: 1,
        registerDeployKey: async () => undefined,
      }),
    )
    const step = planCluster(spec, blueprint(spec), noFacts('home')).plan?.steps.find(
      ({ step: { kind } }) => kind === 'prepare-host',
    )?.step
    if (step?.kind !== 'prepare-host') throw new Error('nothing is to be prepared')
    const context = {
      progress: () => undefined,
      signal: new AbortController().signal,
      deadline: Date.now() + TIMEOUT_MS,
    }
    await awaitHost.apply({ kind: 'await-host', target: step.target }, lan, context)
    await prepareHost.apply(step, lan, context)
    return {
      prepare: () => prepareHost.apply(step, lan, context),
      run: (script) => lan.remote.run(step.target, script, {}, { timeoutMs: TIMEOUT_MS }),
      [Symbol.asyncDispose]: () => parts.disposeAsync(),
    }
  } catch (error) {
    await parts.disposeAsync()
    throw error
  }
}
