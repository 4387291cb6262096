import { spawn } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { openMachine, type Machine } from '../../lab/machine.ts'
import { machinesDirectory } from '../../lab/machines-directory.ts'
import { openNetwork } from '../../lab/network.ts'
import { missingForLab, missingForArtifacts } from '../../lab/requirements.ts'
import { rootFilesystem } from '../../lab/root-filesystem.ts'
import { prepareHost } from '../../runner/host/prepare-host.ts'
import { readRunnerConfig } from '../../runner/config.ts'
import { fileKeystore } from '../../runner/state/keystore.ts'
import { fileLanKeys } from '../../runner/state/file-keys.ts'
import { openLan } from '../../runner/workflows/open-lan.ts'
import { systemClock } from '../../runner/clients/system-clock.ts'
import { blueprint } from '../../src/blueprint/blueprint.ts'
import { digest } from '../../src/core/base/canonical.ts'
import { ownerMark } from '../../src/core/model/owner-mark.ts'
import { parseClusterSpec } from '../../src/blueprint/spec.ts'
import type { Step } from '../../src/core/model/step.ts'
import { ARTIFACT_CACHE } from './artifact-cache.ts'
import { openFluxSite } from './flux-site.ts'
import { codeBlocks } from './guide.ts'
import { builtSpec } from '../../src/core/spec/built-spec.ts'
import { skipWithout } from './prerequisites.ts'

const PAGE = 'air-gapped.md'
const missing = missingForLab() ?? missingForArtifacts()

/** Stand-ins for the upstream servers, a mirror machine, and a machine that can reach only the mirror. */
async function site() {
  const parts = new AsyncDisposableStack()
  try {
    const folder = parts.adopt(mkdtempSync(join(tmpdir(), 'slipway-mirrors-')), (path) =>
      rmSync(path, { recursive: true, force: true }),
    )
    const network = parts.use(await openNetwork())
    const disks = parts.use(machinesDirectory(ARTIFACT_CACHE, network, 'mirrors')).path
    const world = parts.use(await openFluxSite(network, join(folder, 'files'), { kubernetes: ['1.36.3'] }))

    writeFileSync(join(folder, 'runner.yaml'), 'connections: {}\n', { mode: 0o600 })
    const config = readRunnerConfig(join(folder, 'runner.yaml'))
    const keystore = fileKeystore(join(folder, 'state'))
    const keys = await fileLanKeys(keystore, 'local', 'any', systemClock).site()
    const keyFile = join(folder, 'key')
    writeFileSync(keyFile, keys.privateKey, { mode: 0o600 })
    const root = await rootFilesystem(ARTIFACT_CACHE)
    const open = async (name: string, number: number): Promise<Machine> =>
      parts.use(
        await openMachine({
          name,
          number,
          network,
          root,
          folder: join(disks, name),
          authorizedKeys: [keys.publicKey],
          debian: world.debian,
        }),
      )
    const mirror = await open('mirror', 11)
    const node = await open('n-1', 12)
    network.names.set('mirror.lan', mirror.address).set('registry.lan', mirror.address)
    await Promise.all([mirror.waitForSsh(), node.waitForSsh()])

    /** Runs a script as root, in a way that stops its commands from reading the script as their input. */
    const on = async (machine: Machine, script: string): Promise<{ readonly exit: number; readonly said: string }> => {
      const child = spawn(
        'ssh',
        // prettier-ignore
        ['-F', 'none', '-i', keyFile, '-o', 'StrictHostKeyChecking=no', '-o', 'UserKnownHostsFile=/dev/null', '-o', 'LogLevel=ERROR',
          `${machine.user}@${machine.address}`, 'cat > script && cloud-init status --wait > /dev/null; sudo bash -euo pipefail ./script < /dev/null 2>&1'],
        { stdio: ['pipe', 'pipe', 'inherit'] },
      )
      child.stdin.end(script)
      const ended = new Promise<number>((resolve) => child.once('close', (code) => resolve(code ?? 1)))
      const said = await text(child.stdout)
      return { exit: await ended, said }
    }
    return { world, mirror, node, on, config, keystore, parts, [Symbol.asyncDispose]: () => parts.disposeAsync() }
  } catch (error) {
    await parts.disposeAsync()
    throw error
  }
}

describe('the air-gap guide', skipWithout(missing), () => {
  let place: Awaited<ReturnType<typeof site>>
  let images = ''
  const [packages = '', manifests = '', web = '', copies = '', look = ''] = codeBlocks(PAGE, 'sh')
  beforeAll(async () => {
    place = await site()
  })
  afterAll(() => place?.[Symbol.asyncDispose]())

  test('its commands fill the mirrors', async () => {
    const { world, mirror, on } = place
    // The upstream servers have other addresses here. Apart from those, the commands run as written in the guide.
    const world_ = `
apt-get update -qq && apt-get install -qq -y curl > /dev/null
curl() { command curl "\${@/https:\\/\\//${world.files.replaceAll('/', '\\/')}\\/}"; }
mkdir -p /etc/containers/registries.conf.d
for host in registry.k8s.io ghcr.io; do
  printf '[[registry]]\\nprefix = "%s"\\nlocation = "%s"\\n[[registry.mirror]]\\nlocation = "${new URL(world.registry).host}"\\ninsecure = true\\n' $host $host
done > /etc/containers/registries.conf.d/lab.conf
`
    const { exit, said } = await on(mirror, [world_, packages, manifests, web, copies, 'cat images'].join('\n'))
    expect([exit, exit === 0 ? '' : said.slice(-2_000)]).toEqual([0, ''])
    images = said.slice(said.lastIndexOf('registry.k8s.io/kube-apiserver'))
    expect(images.trim().split('\n')).toHaveLength(13)
    expect(images.match(/(?<=^ghcr\.io\/fluxcd\/).+/gm)?.toSorted()).toEqual([
      'helm-controller:v1.6.4',
      'kustomize-controller:v1.9.4',
      'notification-controller:v1.9.3',
      'source-controller:v1.9.3',
    ])
  })

  test('its check from a machine passes, and names anything that is missing', async () => {
    const { node, mirror, on } = place
    await on(node, 'apt-get update -qq && apt-get install -qq -y curl gpg gpgv > /dev/null')
    const list = `cat > images <<'LIST'\n${images}LIST\n`
    expect(await on(node, list + look)).toEqual({ exit: 0, said: 'ok\n' })
    await on(mirror, 'systemctl stop docker-registry')
    const { exit, said } = await on(node, list + look)
    expect(exit).toBe(1)
    expect(said).toMatch(/missing: http:\/\/registry\.lan:5000\/v2\/kube-apiserver\/manifests\/v1\.36\.3\n$/)
    await on(mirror, 'systemctl start docker-registry; rm /srv/mirror/pkgs.k8s.io/core:/stable:/v1.36/deb/InRelease')
    expect((await on(node, list + look)).said).toContain('InRelease')
    await on(
      mirror,
      `cd /srv/mirror/pkgs.k8s.io/core:/stable:/v1.36/deb && curl -fsSLO ${place.world.files}/pkgs.k8s.io/core:/stable:/v1.36/deb/InRelease`,
    )
    expect((await on(node, list + look)).said).toBe('ok\n')
  })

  test('a machine is prepared from its mirrors and pulls its images', async () => {
    const { node, on, parts, config, keystore } = place
    const [mirrors = ''] = codeBlocks(PAGE, 'yaml')
    const { spec: parsed, problems } = parseClusterSpec(
      `apiVersion: slipway.dev/v1alpha1
kind: Cluster
metadata: { name: far }
${mirrors}  kubernetes: { distribution: kubeadm, version: 1.36.3 }
  network: { pods: 10.244.0.0/16, services: 10.96.0.0/12, cni: { kind: flannel } }
  machines:
    - { name: n-1, role: control-plane, host: ${node.address}, user: ${node.user}, hostKey: ${node.hostKey} }
  gitops: { engine: flux }
`,
      'clusters/far/cluster.yaml',
      { repository: { sshUrl: 'ssh://git@git.example/jane/homelab.git', branch: 'main', knownHosts: [] } },
    )
    if (parsed === undefined) throw new Error(problems.map(({ what, line }) => `${line}: ${what}`).join('\n'))
    const spec = builtSpec(parsed)
    const recipe = blueprint(spec).recipes['n-1']!
    const step: Step<'prepare-host'> = {
      kind: 'prepare-host',
      target: {
        machine: 'n-1',
        address: node.address,
        port: 22,
        user: node.user,
        hostKey: { from: 'spec', key: node.hostKey },
      },
      mark: ownerMark(spec, 'n-1'),
      recipe,
      recipeDigest: digest(recipe),
    }
    const lan = parts.use(
      await openLan(config, keystore, {
        repository: 'local',
        spec,
        fence: 1,
        registerDeployKey: async () => undefined,
      }),
    )
    const context = {
      progress: () => undefined,
      signal: new AbortController().signal,
      deadline: Date.now() + 300_000,
    }
    await prepareHost.apply(step, lan, context)
    expect(await prepareHost.check(step, lan, context)).toBe('done')
    const pulled = await on(node, 'kubeadm config images pull --kubernetes-version v1.36.3')
    expect(pulled.said.match(/Pulled registry\.k8s\.io\//g)).toHaveLength(7)
    expect(
      (
        await on(
          node,
          'apt-get install -qq -y cri-tools > /dev/null 2>&1; crictl pull ghcr.io/flannel-io/flannel:v0.28.9',
        )
      ).exit,
    ).toBe(0)
  })
})
