import { ownerMark, readMark } from '../../src/core/model/owner-mark.ts'
import { Problem } from '../../src/core/model/problem.ts'
import type { ClusterSpec, Machine } from '../../src/core/spec/cluster-spec.ts'
import { targetOf } from '../host/ssh-target.ts'
import { scriptProblem } from '../host/script-problem.ts'
import { LOOK_FOR_OWNER, markIn, trustsAnotherCa } from '../facts/cluster-ca.ts'
import type { Lan } from '../clients/lan.ts'
import { providerOf } from '../providers/index.ts'
import type { OwnerMarkers } from '../providers/provider.ts'

const LOOK_MS = 30_000

/** Whole or not at all, and only while the mark is the one that was looked at. */
const WRITE = `
[ "$(cat /var/lib/slipway/cluster)" = "$BEFORE" ] || { echo "its mark has changed meanwhile" >&2; exit 1; }
printf '%s\\n' "$MARK" > /var/lib/slipway/cluster.new && mv /var/lib/slipway/cluster.new /var/lib/slipway/cluster`

/** What a machine says of whose it is. */
export interface Claim {
  readonly machine: string
  /** `ours`: nothing to do. `lost`: it is of a cluster with this name, and its mark is to be written again. */
  readonly state: 'ours' | 'lost' | 'other' | 'away'
  /** Repositories that its marks name instead, `git.example/jane/homelab`. */
  readonly repositories: readonly string[]
}

/**
 * Whose the machines of a cluster say they are. The host itself decides, which answers with its recorded key: a VM may have
 * lost the line in its notes.
 */
export async function claims(lan: Lan, signal: AbortSignal): Promise<readonly Claim[]> {
  return Promise.all(
    lan.spec.machines.map(async (machine) => claimOf(machine, await seen(machine, lan, signal), lan.spec)),
  )
}

/** Writes the cluster's mark onto the machines that lost it; what carries any other mark stays as it is. */
export async function adoptMachines(lan: Lan, signal: AbortSignal): Promise<void> {
  for (const machine of lan.spec.machines) {
    const found = await seen(machine, lan, signal)
    if (claimOf(machine, found, lan.spec).state !== 'lost') continue
    const mark = ownerMark(lan.spec, machine.name)
    if (found.host !== '' && found.host !== mark) await markHost(machine, found.host ?? '', lan, signal)
    const { vm } = found
    if (vm !== undefined && !vm.markers.includes(mark)) await vm.replace(mark, signal)
  }
}

async function markHost(machine: Machine, before: string, lan: Lan, signal: AbortSignal): Promise<void> {
  const parameters = { BEFORE: before, MARK: ownerMark(lan.spec, machine.name) }
  const options = { timeoutMs: LOOK_MS, signal }
  const result = await lan.remote.run(targetOf(machine, lan), WRITE, parameters, options)
  if (result.exit !== 0)
    throw scriptProblem(machine.name, `writing the mark of ${machine.name}`, result, {
      code: 'adopt.mark',
      remedy: 'Mend what it names on the machine, then run this again.',
    })
}

interface Seen {
  /** The host's mark, empty when it has none; `undefined` when it did not answer. */
  readonly host: string | undefined
  /** It is a node of another cluster by now, whatever its mark says. */
  readonly isTheirs: boolean
  readonly vm: OwnerMarkers | undefined
}

async function seen(machine: Machine, lan: Lan, signal: AbortSignal): Promise<Seen> {
  const options = { timeoutMs: LOOK_MS, signal }
  const said = await lan.remote.run(targetOf(machine, lan), LOOK_FOR_OWNER, {}, options).then(
    ({ stdout }) => stdout,
    (error: unknown) => {
      if (error instanceof Problem) return undefined
      throw error
    },
  )
  return {
    host: said === undefined ? undefined : markIn(said),
    isTheirs: said !== undefined && trustsAnotherCa(said, lan),
    vm: await providerOf(machine).ownerMarkers(machine, lan),
  }
}

function claimOf({ name }: Machine, { host, isTheirs, vm }: Seen, spec: ClusterSpec): Claim {
  if (host === undefined) return { machine: name, state: 'away', repositories: [] }
  const marks = [host, ...(vm === undefined ? [] : vm.markers)].filter((mark) => mark !== '')
  const read = marks.map(readMark)
  const repositories = [...new Set(read.flatMap((mark) => mark?.repository ?? []))]
  const claim = (state: Claim['state']): Claim => ({ machine: name, state, repositories })
  if (isTheirs || read.some((mark) => mark?.cluster !== spec.name || mark.machine !== name)) return claim('other')
  // An existing machine that has not joined yet is nobody's; a VM that nobody marked is somebody's.
  if (marks.length === 0) return claim(vm === undefined ? 'ours' : 'other')
  const whole = vm === undefined || vm.markers.length > 0
  return claim(whole && marks.every((mark) => mark === ownerMark(spec, name)) ? 'ours' : 'lost')
}
