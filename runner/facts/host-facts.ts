import * as z from 'zod'
import { CA_EXPIRY_WARNING_DAYS, daysUntil } from '../../src/core/health/certificates.ts'
import { usesHostToolkit, usesOperatorDriver } from '../../src/core/settings/gpus.ts'
import type { HostFacts } from '../../src/core/model/facts.ts'
import { assertFormat, FORMAT_PROBLEMS } from '../../src/core/model/format-version.ts'
import { ownerMark } from '../../src/core/model/owner-mark.ts'
import { Problem } from '../../src/core/base/problem.ts'
import type { ClusterSpec, Machine } from '../../src/core/spec/cluster-spec.ts'
import type { SshTarget } from '../../src/core/model/steps/host.ts'
import { WIRE_LIMITS } from '../../src/core/protocol/wire.ts'
import { repeatRead } from '../clients/repeat-read.ts'
import { isSudoProblem } from '../clients/ssh/sudo.ts'
import { isEgressOutdated } from '../host/egress/values.ts'
import { inspectGpus } from '../host/gpu/inspect.ts'
import { inspectRequirements } from '../host/requirements/inspect.ts'
import { HOST_FORMAT_FILE } from '../host/state-format.ts'
import { targetOf } from '../host/ssh-target.ts'
import type { Lan } from '../lan/lan.ts'
import { trustsAnotherCa } from '../host/cluster-ca.ts'
import { earliestCaExpiry, earliestCertificateExpiry } from './certificates.ts'
import { nodeSettings } from './node-settings.ts'
import { shellScript } from '../host/shell-script.ts'
import { isConnectionFailure, outputField, readScript } from '../host/run-script.ts'
import { isInAnotherCluster, isInNoCluster, isInThisCluster } from '../../src/core/model/membership.ts'

/** Enough for a login and a few file reads. Waiting longer would not wake a sleeping laptop. */
const INSPECT_TIMEOUT_MS = 30_000
/** Allows for fetching package lists over a slow connection and for apt on a small machine. */
const UPDATES_TIMEOUT_MS = 120_000
/** Maximum number of pending updates listed per machine. */
const MAX_UPDATES = 100

const MAX_UNMANAGED_FILES = 120

const HOST_FACTS = shellScript('facts/scripts/host-facts.sh')
const LIST_UPDATES = shellScript('host/scripts/list-updates.sh')

const UNREACHABLE: HostFacts = { reachable: false, kubeadm: 'none' }
export const LOGIN_REFUSED: HostFacts = { ...UNREACHABLE, loginRefused: true }

/** Inspects a host over SSH. Returns `undefined` for a VM that has never booted and so has no recorded host key. */
export async function hostFacts(spec: ClusterSpec, machine: Machine, lan: Lan): Promise<HostFacts | undefined> {
  const target = targetOf(machine, lan)
  const hostKey = target.hostKey.from === 'spec' ? target.hostKey.key : lan.keys.hostKey(machine.name)
  if (hostKey === undefined) return undefined
  const { facts } = lan.distribution
  const device = facts.tailnetInterface(spec)
  try {
    const stdout = await readScript(lan, target, HOST_FACTS, {
      timeoutMs: INSPECT_TIMEOUT_MS,
      parameters: { TAILNET: device ?? '' },
      // The output holds a digest of the runner's registry logins.
      quotable: () => '',
    })
    const { address, port, user } = target
    // A machine that stays in the spec is reset when it joins. One that is leaving may belong to another cluster by
    // now.
    const isLeaving = !spec.machines.includes(machine) || spec.lifecycle === 'destroy'
    const inOtherCluster = isLeaving && trustsAnotherCa(stdout, lan)
    const disks = mountedDisks(stdout)
    const reported = parseHostFacts(stdout, inOtherCluster ? undefined : ownerMark(spec, machine.name))
    // Another cluster's state is never read or changed, so its format does not matter.
    if (!isInAnotherCluster(reported))
      assertFormat('host', /^format=(.*)$/m.exec(stdout)?.[1] ?? '1', `${machine.name}:${HOST_FORMAT_FILE}`)
    const tailnetAddress = /^address=([0-9.]{7,15})$/m.exec(stdout)?.[1]
    // Host output is untrusted, and one invalid date would make the whole facts document invalid.
    const until = z.iso.date().safeParse(/^until=(.*)$/m.exec(stdout)?.[1]).data
    return {
      reachable: true,
      ...(tailnetAddress !== undefined && facts.isTailnetAddress(lan.spec, machine, tailnetAddress)
        ? { tailnet: tailnetAddress }
        : {}),
      ...(until === undefined ? {} : { tailnetUntil: until }),
      hostKey,
      login: { address, port, user },
      ...reported,
      ...(machine.kind === 'host' && !isLeaving && isInNoCluster(reported) ? await requirementFacts(target, lan) : {}),
      ...(isLeaving || isInAnotherCluster(reported) ? {} : preparationFacts(stdout, reported, lan)),
      ...(Object.keys(disks).length === 0 ? {} : { disks }),
      ...(isInThisCluster(reported) && spec.machines.includes(machine) ? await updateFacts(spec, target, lan) : {}),
      ...(!isInAnotherCluster(reported) &&
      !isLeaving &&
      (machine.gpus?.driver === 'host' || usesOperatorDriver(machine) || usesHostToolkit(spec, machine))
        ? { gpu: (await repeatRead(lan.clock, () => inspectGpus(target, lan), isConnectionFailure)).gpu }
        : {}),
      // Another cluster's certificates are not Slipway's concern.
      ...(isInAnotherCluster(reported)
        ? {}
        : certificates(
            stdout,
            facts.renewsStoredKubeconfig(spec, machine) ? lan.keys.kubeconfig() : undefined,
            lan.clock.now(),
          )),
    }
  } catch (error) {
    if (error instanceof Problem && error.code === 'ssh.login') return LOGIN_REFUSED
    if (isSudoProblem(error)) return { ...UNREACHABLE, sudoProblem: sudoFacts(error) }
    // The step that needs the host reports why it is unreachable.
    if (error instanceof Problem && !FORMAT_PROBLEMS.has(error.code)) return UNREACHABLE
    throw error
  }
}

async function requirementFacts(target: SshTarget, lan: Lan): Promise<Pick<HostFacts, 'requirements'>> {
  // A host that was reset by hand still has this cluster's marker.
  const requirements = await inspectRequirements(target, lan, { members: true })
  return requirements === undefined ? {} : { requirements }
}

/** What the preparation of a host would change, beyond its recipe. */
function preparationFacts(
  stdout: string,
  { recipeDigest }: Pick<HostFacts, 'recipeDigest'>,
  lan: Lan,
): Pick<HostFacts, 'egressOutdated' | 'unmanagedFiles' | 'upgradedFrom'> {
  const files = [...stdout.matchAll(/^unmanaged=(\/[\w./:-]{1,299})$/gm)].map(([, path = '']) => path)
  const isOutdated = recipeDigest !== undefined && isEgressOutdated(outputField(stdout, 'egress'), lan)
  const upgradedFrom = /^earlier-release=([a-z]{1,40})$/m.exec(stdout)?.[1]
  return {
    ...(recipeDigest === undefined || upgradedFrom === undefined ? {} : { upgradedFrom }),
    ...(isOutdated ? { egressOutdated: true } : {}),
    ...(files.length === 0 ? {} : { unmanagedFiles: files.slice(0, MAX_UNMANAGED_FILES) }),
  }
}

function sudoFacts({ code, what, remedy = '' }: Problem): NonNullable<HostFacts['sudoProblem']> {
  return { code, what: what.slice(0, WIRE_LIMITS.text), remedy: remedy.slice(0, WIRE_LIMITS.text) }
}

/** Parses the output of `mounted_disks`. */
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
  // A reinstalled machine has no certificates, and the stored kubeconfig says nothing about it.
  const until = stdout.includes('\ncert=') ? earliestCertificateExpiry(stdout, kubeconfig) : undefined
  const authorities = earliestCaExpiry(stdout)
  return {
    ...(until === undefined ? {} : { certificatesUntil: until }),
    ...(authorities === undefined || daysUntil(authorities, now) > CA_EXPIRY_WARNING_DAYS
      ? {}
      : { authoritiesUntil: authorities }),
  }
}

/** Pending OS updates, if the spec sets `upgrades.osPackages`. */
async function updateFacts(
  { upgrades }: ClusterSpec,
  target: SshTarget,
  lan: Lan,
): Promise<Pick<HostFacts, 'updates'>> {
  const which = upgrades.osPackages
  if (which === undefined) return {}
  const now = String(Math.round(lan.clock.now() / 1_000))
  const options = { timeoutMs: UPDATES_TIMEOUT_MS, parameters: { WHICH: which, NOW: now } }
  const stdout = await readScript(lan, target, LIST_UPDATES, options).catch((error: unknown) => {
    if (error instanceof Problem) return ''
    throw error
  })
  const listed = /^updates=(.*)$/m.exec(stdout)?.[1]
  const packages = (listed ?? '').split(' ').filter((name) => /^[a-z0-9][a-z0-9+.:-]{1,99}$/.test(name))
  return {
    updates: {
      which,
      packages: packages.slice(0, MAX_UPDATES),
      ...(/^restart=yes$/m.test(stdout) ? { restart: true } : {}),
      ...(listed === undefined || /^incomplete=yes$/m.test(stdout) ? { unknown: true } : {}),
    },
  }
}

/** @param mark - The expected ownership marker, or `undefined` for a node of another cluster. */
function parseHostFacts(stdout: string, mark: string | undefined): Omit<HostFacts, 'reachable' | 'hostKey'> {
  const reported = new Map(
    stdout.split('\n').flatMap((line): readonly (readonly [string, string])[] => {
      const at = line.indexOf('=')
      return at < 0 ? [] : [[line.slice(0, at), line.slice(at + 1).trim()]]
    }),
  )
  const text = (name: string): string => (reported.get(name) ?? '').slice(0, 40)
  const prepared = reported.get('prepared') ?? ''
  const owner = reported.get('mark') ?? ''
  const cloudInitName = (reported.get('cloud-init-name') ?? '').slice(0, 63)
  const k3sServer = (reported.get('k3s-server') ?? '').toLowerCase().slice(0, 260)
  const kubeVip = /^[0-9a-f]{64}/.exec(reported.get('vip') ?? '')?.[0]
  return {
    ...(text('os') === '' ? {} : { os: { id: text('os'), version: text('version'), arch: text('arch').slice(0, 20) } }),
    ...(/^[0-9a-f]{64}$/.test(prepared) ? { recipeDigest: prepared } : {}),
    kubeadm:
      owner !== '' && owner !== mark
        ? 'another'
        : reported.get('kubeadm') !== 'yes'
          ? 'none'
          : owner === mark
            ? 'this-cluster'
            : 'another',
    ...(owner === mark && kubeVip !== undefined ? { kubeVip } : {}),
    ...(owner === mark ? nodeSettings(stdout) : {}),
    ...datastore(text('datastore')),
    ...(/^(true|false)$/.test(text('encrypted')) ? { secretsEncryption: text('encrypted') === 'true' } : {}),
    ...(owner === mark && reported.get('shared-token') === 'yes' ? { sharedK3sToken: true } : {}),
    ...(owner === mark && reported.get('k3s-stopped') === 'yes' ? { k3sStopped: true } : {}),
    ...(owner === mark && k3sServer !== '' ? { k3sServer } : {}),
    ...(owner === mark && reported.get('swap') === 'yes' ? { swap: true } : {}),
    ...(owner === mark && cloudInitName !== '' ? { cloudInitName } : {}),
    ...(owner === mark && reported.get('joining') === 'yes' ? { joining: true } : {}),
    ...(text('upgrading') === '' ? {} : { upgrading: text('upgrading') }),
  }
}

function datastore(reported: string): Pick<HostFacts, 'datastore'> {
  return reported === 'etcd' || reported === 'sqlite' ? { datastore: reported } : {}
}
