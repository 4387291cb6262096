import * as z from 'zod'
import { CA_EXPIRY_WARNING_DAYS, daysUntil } from '../../src/core/certificates.ts'
import type { HostFacts } from '../../src/core/model/facts.ts'
import { assertFormat, FORMAT_PROBLEMS } from '../../src/core/model/format-version.ts'
import { ownerMark } from '../../src/core/model/owner-mark.ts'
import { Problem } from '../../src/core/model/problem.ts'
import type { ClusterSpec, Machine } from '../../src/core/spec/cluster-spec.ts'
import type { SshTarget } from '../../src/core/model/steps/host.ts'
import { isInTailnet, joinedTailnet } from '../../src/core/distributions/k3s/tailnet.ts'
import { HOST_FORMAT_FILE } from '../host/state-format.ts'
import { targetOf } from '../host/ssh-target.ts'
import { distributionOf } from '../distributions/registry.ts'
import type { Lan } from '../clients/lan.ts'
import { trustsAnotherCa } from './cluster-ca.ts'
import { earliestCaExpiry, earliestCertificateExpiry } from './certificates.ts'
import { shellScript } from '../host/shell-script.ts'

/** A login and a few files; a laptop that is asleep does not answer later either. */
const LOOK_TIMEOUT_MS = 30_000
/** Fetching lists over a slow line, and apt thinking on a small machine. */
const UPDATES_TIMEOUT_MS = 120_000
/** Updates that are named of one machine. */
const MAX_UPDATES = 100

const LOOK = shellScript('facts/scripts/host-facts.sh')
const LIST_UPDATES = shellScript('host/scripts/list-updates.sh')

const UNSEEN: HostFacts = { reachable: false, kubeadm: 'none' }

/** What a machine's operating system tells; `undefined` for one of ours that never booted, so that has no host key. */
export async function hostFacts(spec: ClusterSpec, machine: Machine, lan: Lan): Promise<HostFacts | undefined> {
  const target = targetOf(machine, lan)
  const hostKey = target.hostKey.from === 'spec' ? target.hostKey.key : lan.keys.hostKey(machine.name)
  if (hostKey === undefined) return undefined
  const tailnet = joinedTailnet(spec, machine)
  const { facts } = distributionOf(spec)
  const device = facts.tailnetInterface(spec)
  try {
    const result = await lan.remote.run(target, LOOK, { TAILNET: device ?? '' }, { timeoutMs: LOOK_TIMEOUT_MS })
    // A sick machine says too little, and would pass for one that was installed anew.
    if (result.exit !== 0) return UNSEEN
    const { address, port, user } = target
    // What the spec keeps is reset when it joins; what is to go may be another cluster's by now.
    const goes = !spec.machines.includes(machine) || spec.lifecycle === 'destroy'
    const isTheirs = goes && trustsAnotherCa(result.stdout, lan)
    const disks = mountedDisks(result.stdout)
    const said = readLook(result.stdout, isTheirs ? undefined : ownerMark(spec, machine.name))
    // Another cluster's state is never read or changed, so its format does not matter.
    if (said.kubeadm !== 'another')
      assertFormat('host', /^format=(.*)$/m.exec(result.stdout)?.[1] ?? '1', `${machine.name}:${HOST_FORMAT_FILE}`)
    const given = /^address=([0-9.]{7,15})$/m.exec(result.stdout)?.[1]
    // A machine may say anything, and a day that there is not would make the facts of all others unusable.
    const until = z.iso.date().safeParse(/^until=(.*)$/m.exec(result.stdout)?.[1]).data
    return {
      reachable: true,
      ...(tailnet !== undefined && given !== undefined && isInTailnet(given, tailnet) ? { tailnet: given } : {}),
      ...(until === undefined ? {} : { tailnetUntil: until }),
      hostKey,
      login: { address, port, user },
      ...said,
      ...(Object.keys(disks).length === 0 ? {} : { disks }),
      ...(said.kubeadm === 'this-cluster' && spec.machines.includes(machine)
        ? await updateFacts(spec, target, lan)
        : {}),
      // Those of another cluster are its own people's business.
      ...(said.kubeadm === 'another'
        ? {}
        : certificates(
            result.stdout,
            facts.renewsStoredKubeconfig(spec, machine) ? lan.keys.kubeconfig() : undefined,
            lan.clock.now(),
          )),
    }
  } catch (error) {
    // Why it could not be reached is told by the step that needs it.
    if (error instanceof Problem && !FORMAT_PROBLEMS.has(error.code)) return UNSEEN
    throw error
  }
}

/** Lines of `mounted_disks`. */
function mountedDisks(stdout: string): NonNullable<HostFacts['disks']> {
  const lines = stdout.matchAll(/^disk=([a-z0-9-]{1,20}) (\/\S{1,299}) (\d{1,9})$/gm)
  return Object.fromEntries(
    [...lines].map(([, purpose = '', path = '', size]) => [purpose, { path, sizeGiB: Number(size) }]),
  )
}

function certificates(
  stdout: string,
  kubeconfig: string | undefined,
  now: number,
): Pick<HostFacts, 'certificatesUntil' | 'authoritiesUntil'> {
  // A machine that was installed anew has none of its own; what the runner keeps says nothing about it.
  const until = stdout.includes('\ncert=') ? earliestCertificateExpiry(stdout, kubeconfig) : undefined
  const authorities = earliestCaExpiry(stdout)
  return {
    ...(until === undefined ? {} : { certificatesUntil: until }),
    ...(authorities === undefined || daysUntil(authorities, now) > CA_EXPIRY_WARNING_DAYS
      ? {}
      : { authoritiesUntil: authorities }),
  }
}

/** What waits of its system's updates, where the spec wants them planned. */
async function updateFacts(
  { upgrades }: ClusterSpec,
  target: SshTarget,
  lan: Lan,
): Promise<Pick<HostFacts, 'updates'>> {
  const which = upgrades.osPackages
  if (which === undefined) return {}
  const now = String(Math.round(lan.clock.now() / 1_000))
  const { stdout } = await lan.remote
    .run(target, LIST_UPDATES, { WHICH: which, NOW: now }, { timeoutMs: UPDATES_TIMEOUT_MS })
    .catch((error: unknown) => {
      if (error instanceof Problem) return { stdout: '' }
      throw error
    })
  const listed = /^updates=(.*)$/m.exec(stdout)?.[1]
  const packages = (listed ?? '').split(' ').filter((name) => /^[a-z0-9][a-z0-9+.:-]{1,99}$/.test(name))
  return {
    updates: {
      which,
      packages: packages.slice(0, MAX_UPDATES),
      ...(/^restart=yes$/m.test(stdout) ? { restart: true } : {}),
      ...(listed === undefined ? { unknown: true } : {}),
    },
  }
}

/** @param mark - Absent for a machine that is another cluster's, whatever it says. */
function readLook(stdout: string, mark: string | undefined): Omit<HostFacts, 'reachable' | 'hostKey'> {
  const said = new Map(
    stdout.split('\n').flatMap((line): readonly (readonly [string, string])[] => {
      const at = line.indexOf('=')
      return at < 0 ? [] : [[line.slice(0, at), line.slice(at + 1).trim()]]
    }),
  )
  const text = (name: string): string => (said.get(name) ?? '').slice(0, 40)
  const prepared = said.get('prepared') ?? ''
  const owner = said.get('mark') ?? ''
  const kubeVip = /^[0-9a-f]{64}/.exec(said.get('vip') ?? '')?.[0]
  return {
    ...(text('os') === '' ? {} : { os: { id: text('os'), version: text('version'), arch: text('arch').slice(0, 20) } }),
    ...(/^[0-9a-f]{64}$/.test(prepared) ? { recipeDigest: prepared } : {}),
    kubeadm:
      owner !== '' && owner !== mark
        ? 'another'
        : said.get('kubeadm') !== 'yes'
          ? 'none'
          : owner === mark
            ? 'this-cluster'
            : 'another',
    ...(owner === mark && kubeVip !== undefined ? { kubeVip } : {}),
    ...datastore(text('datastore')),
    ...(/^(true|false)$/.test(text('encrypted')) ? { secretsEncryption: text('encrypted') === 'true' } : {}),
    ...(owner === mark && said.get('shared-token') === 'yes' ? { sharedK3sToken: true } : {}),
    ...(owner === mark && said.get('joining') === 'yes' ? { joining: true } : {}),
    ...(text('upgrading') === '' ? {} : { upgrading: text('upgrading') }),
  }
}

function datastore(said: string): Pick<HostFacts, 'datastore'> {
  return said === 'etcd' || said === 'sqlite' ? { datastore: said } : {}
}
