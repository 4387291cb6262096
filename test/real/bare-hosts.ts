import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { DebianVersion } from '../../lab/debian-release.ts'
import { openMachine, type Machine } from '../../lab/machine.ts'
import { machinesDirectory } from '../../lab/machines-directory.ts'
import { rootFilesystem } from '../../lab/root-filesystem.ts'
import { ARTIFACT_CACHE } from './artifact-cache.ts'
import type { RealEnvironment } from './environment.ts'

const ROOT = join(import.meta.dirname, '../..')
/** Above the numbers of the machines that the hypervisor creates. */
const FIRST_NUMBER = 31

/** Pre-installed machines. */
export interface BareHosts extends AsyncDisposable {
  host(name: string): Machine
  /** A spec with these machines instead of VMs: the first as the control plane, and this many of the others. */
  spec(workers?: number): string
  /** Sets up a node manually: packages, container runtime and kernel settings. */
  prepareByHand(name: string): Promise<void>
}

interface HostOptions {
  /** Defaults to the runner's key. */
  readonly authorizedKeys?: readonly string[]
  readonly debian?: DebianVersion | undefined
}

export async function openBareHosts(
  site: RealEnvironment,
  names: readonly string[],
  { authorizedKeys = [readFileSync(join(site.folder, 'state/site/key.pub'), 'utf8').trim()], debian }: HostOptions = {},
): Promise<BareHosts> {
  const parts = new AsyncDisposableStack()
  try {
    const disks = parts.use(machinesDirectory(ARTIFACT_CACHE, site.network, 'hosts')).path
    const root = await rootFilesystem(ARTIFACT_CACHE, debian)
    const hosts = new Map<string, Machine>()
    for (const [n, name] of names.entries()) {
      const machine = await openMachine({
        name,
        number: FIRST_NUMBER + n,
        network: site.network,
        root,
        folder: join(disks, name),
        authorizedKeys,
        debian: site.lab.debian,
      })
      hosts.set(name, parts.use(machine))
    }
    const host = (name: string): Machine => {
      const found = hosts.get(name)
      if (found === undefined) throw new Error(`there is no host ${name}`)
      return found
    }
    await Promise.all([...hosts.values()].map((machine) => machine.waitForSsh()))
    return {
      host,
      spec(workers = Infinity) {
        const lines = [...hosts]
          .slice(0, workers + 1)
          .map(
            ([name, { address, user, hostKey }], n) =>
              `    - { name: ${name}, role: ${n === 0 ? 'control-plane' : 'worker'}, host: ${address}, user: ${user}, hostKey: ${hostKey} }\n`,
          )
        return site
          .spec(0)
          .replace(/^ {2}providers:\n( {4}.*\n)+/m, '')
          .replace(/^( {2}machines:\n)( {4}- .*\n)+/m, `$1${lines.join('')}`)
      },
      async prepareByHand(name) {
        const script = readFileSync(join(ROOT, 'bench/real/prepare.sh'), 'utf8')
        const settings = `NAME=${name} MIRROR=${site.lab.files} REGISTRY=${site.lab.registry}`
        await host(name).run(
          `cloud-init status --wait > /dev/null; cat > /root/prepare.sh <<'PREPARE'\n${script}\nPREPARE\n${settings} bash /root/prepare.sh`,
        )
      },
      [Symbol.asyncDispose]: () => parts.disposeAsync(),
    }
  } catch (error) {
    await parts.disposeAsync()
    throw error
  }
}
