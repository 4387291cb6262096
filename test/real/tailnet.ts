import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { newSigningKey, writeRepository } from '../../lab/apt-repository.ts'
import { artifactDirectory, ensureArtifacts } from '../../lab/artifacts/artifact.ts'
import { runCommand } from '../../lab/command.ts'
import { tailscale, tailscaleControl, tailscalePackage } from '../../lab/components/tailscale.ts'
import { type Machine, openMachine } from '../../lab/machine.ts'
import { machinesDirectory } from '../../lab/machines-directory.ts'
import { openNetwork } from '../../lab/network.ts'
import { openPackageServer } from '../../lab/package-server.ts'
import { debianMirror, rootFilesystem } from '../../lab/root-filesystem.ts'
import { ARTIFACT_CACHE } from './artifact-cache.ts'

const FIRST_NUMBER = 11

/** Machines with Tailscale installed and not logged in. The first also runs the control server. */
export interface LabTailnet<Name extends string> extends AsyncDisposable {
  readonly hosts: Readonly<Record<Name, Machine>>
  readonly loginServer: string
  /** The only key that the control server accepts. It wants it at every start, so a restarted tailscaled stays offline. */
  readonly authKey: string
  /** Expires the login of the machine with this Tailscale hostname. The test server can renew each login only once. */
  expire(hostname: string): Promise<void>
}

export async function openTailnet<Name extends string>(
  names: readonly Name[],
  authorizedKeys: readonly string[],
): Promise<LabTailnet<Name>> {
  await ensureArtifacts(ARTIFACT_CACHE, [tailscale, tailscaleControl])
  await using parts = new AsyncDisposableStack()
  const files = mkdtempSync(join(tmpdir(), 'slipway-tailnet-'))
  parts.defer(() => rmSync(files, { recursive: true, force: true }))
  await writePackages(files)
  const network = parts.use(await openNetwork())
  const server = parts.use(
    await openPackageServer(network.gateway, debianMirror(), join(ARTIFACT_CACHE, 'packages'), files),
  )
  const disks = parts.use(machinesDirectory(ARTIFACT_CACHE, network, 'tailnet')).path
  const common = { network, root: await rootFilesystem(ARTIFACT_CACHE), authorizedKeys, debian: `${server.url}/debian` }
  const machines: Machine[] = []
  for (const [n, name] of names.entries())
    machines.push(
      parts.use(await openMachine({ ...common, name, number: FIRST_NUMBER + n, folder: join(disks, name) })),
    )

  const peers = machines.map(({ address }) => address)
  const control = network.address(FIRST_NUMBER)
  const { certificate, key } = await selfSigned(control, disks)
  await Promise.all(
    machines.map(async (machine) => {
      await machine.waitForSsh()
      await machine.run(`set -e
        cloud-init status --wait > /dev/null || true
        echo '${confinement(peers, new URL(server.url))}' | nft -f -
        echo '${certificate}' >> /etc/ssl/certs/ca-certificates.crt
        echo 'deb [trusted=yes] ${server.url}/site/tailscale /' > /etc/apt/sources.list.d/tailscale.list
        apt-get -qq update
        DEBIAN_FRONTEND=noninteractive apt-get -qq install tailscale tailscale-control`)
    }),
  )
  const authKey = `tskey-auth-${crypto.randomUUID()}`
  await machines[0]!.run(`echo '${certificate}${key}' > /root/control.pem
    systemd-run --unit=tailscale-control tailscale-control ${control} ${authKey} /root/control.pem`)
  const kept = parts.move()
  return {
    hosts: Object.fromEntries(machines.map((machine) => [machine.name, machine])) as Record<Name, Machine>,
    loginServer: `https://${control}`,
    authKey,
    async expire(hostname) {
      const response = await fetch(`http://${control}/expire/${hostname}`, { method: 'POST' })
      if (!response.ok) throw new Error(`cannot expire the login of ${hostname}: ${response.status}`)
    },
    [Symbol.asyncDispose]: () => kept.disposeAsync(),
  }
}

async function selfSigned(address: string, folder: string): Promise<{ certificate: string; key: string }> {
  const keyFile = join(folder, 'control.key')
  const request = `req -x509 -newkey rsa:2048 -noenc -days 1 -subj /CN=control -addext subjectAltName=IP:${address}`
  const certificate = await runCommand('openssl', ...request.split(' '), '-keyout', keyFile)
  return { certificate, key: readFileSync(keyFile, 'utf8') }
}

async function writePackages(files: string): Promise<void> {
  const control = {
    name: 'tailscale-control',
    version: tailscaleControl.version,
    description: "Tailscale's test control server",
    programs: { 'usr/bin/tailscale-control': join(artifactDirectory(ARTIFACT_CACHE, tailscaleControl), 'control') },
    files: {},
  }
  const client = tailscalePackage(artifactDirectory(ARTIFACT_CACHE, tailscale))
  await using key = await newSigningKey()
  await writeRepository(join(files, 'tailscale'), undefined, [client, control], key)
}

/** tailscaled has the addresses of Tailscale's servers built in, so a machine may reach only its peers and apt. */
function confinement(peers: readonly string[], apt: URL): string {
  return `table inet lab {
    chain output {
      type filter hook output priority 0
      oifname { "lo", "tailscale0" } accept
      ct direction reply accept
      ip daddr { ${peers.join(', ')} } accept
      ip daddr ${apt.hostname} tcp dport ${apt.port} accept
      drop
    }
  }`
}
