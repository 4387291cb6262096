import { engineOf } from '../../../src/blueprint/engines.ts'
import { isProblem, Problem } from '../../../src/core/base/problem.ts'
import {
  type EngineUnit,
  failingUnits,
  statusFromFault,
  summarizeEngine,
} from '../../../src/core/health/engine-status.ts'
import type { KubeObject } from '../../../src/core/model/component.ts'
import { shortMessage } from '../../../src/core/model/conditions.ts'
import type { EngineStatus } from '../../../src/core/model/facts.ts'
import { type Fault, objectKey } from '../../../src/core/model/rollout.ts'
import type { NamedUnit } from '../../../src/core/model/unit.ts'
import type { ExistingEngine } from '../../../src/core/spec/cluster-spec.ts'
import { componentsOf } from '../../../templates/components/index.ts'
import type { KubeApi } from '../../clients/kube-api.ts'
import type { ClusterLan } from '../../lan/lan.ts'
import { undeliveredSopsSecrets } from '../read-sops-secrets.ts'
import { rootObjects } from './existing-engine.ts'
import { listAllUnits, namedUnits, readExisting, withComponents } from './read-units.ts'

type EngineLan = Pick<ClusterLan, 'engine' | 'spec'>

interface AllUnits {
  /** The root unit and its source, as far as they exist. */
  readonly roots: readonly KubeObject[]
  readonly root: NamedUnit | undefined
  readonly others: readonly EngineUnit[]
}

/** The status of the GitOps engine with all its units. It is not ready while a SopsSecret is undelivered. */
export async function engineStatus(lan: EngineLan, kube: KubeApi): Promise<EngineStatus> {
  const { existing } = lan.spec.gitops
  const status = await (existing === undefined ? ownStatus(lan, kube) : existingStatus(existing, lan, kube))
  return status.state === 'ready' ? { ...status, ...(await sopsSecretStatus(kube)) } : status
}

/** Every unit that has failed, of which {@link engineStatus} names one. A message can quote a Secret. */
export async function readFailingUnits(lan: EngineLan, kube: KubeApi): Promise<readonly EngineStatus[]> {
  const { root, others } = await readAllUnits(lan, kube)
  return failingUnits(root, others).filter(({ state }) => state === 'failed')
}

/** The status of the engine and of Slipway's components. The user's manifests and charts get their results as rollouts. */
export function statusWithoutApps({ engine, spec }: EngineLan, kube: KubeApi): Promise<EngineStatus> {
  const ignored = new Set(['apps', ...Object.keys(spec.charts ?? {})])
  const components = componentsOf(spec)
  const counted = components.filter(({ name }) => !ignored.has(name))
  return unlessIncomplete({ engine, spec }, kube, async (tolerant) => {
    const roots = await readExisting(tolerant, engine.watched(spec))
    const { root, others } = namedUnits(engine, roots, await readExisting(tolerant, engine.watchedComponents(counted)))
    // A GitRepo also lists the bundles that were not read.
    const units = withComponents(engine, components, others).filter(({ component = '' }) => !ignored.has(component))
    return { roots, status: root && summarizeEngine(root, units) }
  })
}

function ownStatus(lan: EngineLan, kube: KubeApi): Promise<EngineStatus> {
  return unlessIncomplete(lan, kube, async (tolerant) => {
    const { roots, root, others } = await readAllUnits(lan, tolerant)
    return { roots, status: root && summarizeEngine(root, others) }
  })
}

async function existingStatus(existing: ExistingEngine, lan: EngineLan, kube: KubeApi): Promise<EngineStatus> {
  const { root, others } = await readAllUnits(lan, kube)
  const object = objectKey(rootObjects(existing)[0])
  if (root === undefined)
    return { state: 'unknown', object, reason: 'NotFound', message: `${object} of gitops.existing does not exist` }
  const status = summarizeEngine(root, others)
  if (root.status.paused !== 'Suspended') return status
  return { ...status, state: 'unknown', object, reason: 'Suspended', message: `${object} or its source is suspended` }
}

async function readAllUnits({ engine: own, spec }: EngineLan, kube: KubeApi): Promise<AllUnits> {
  const { existing } = spec.gitops
  const engine = existing === undefined ? own : engineOf(existing.engine)
  const roots = await readExisting(kube, existing === undefined ? engine.watched(spec) : rootObjects(existing))
  const all = (await listAllUnits(engine, roots, kube)).flat()
  const root = roots.some(({ kind }) => kind === engine.units.root.kind) ? all[0] : undefined
  const others = all.filter((unit) => unit !== root)
  return { roots, root, others: withComponents(engine, existing === undefined ? componentsOf(spec) : [], others) }
}

/** A failure is certain whatever else could not be read. Any other status is unknown unless every read has succeeded. */
async function unlessIncomplete(
  { engine, spec }: EngineLan,
  kube: KubeApi,
  read: (tolerant: KubeApi) => Promise<{ roots: readonly KubeObject[]; status: EngineStatus | undefined }>,
): Promise<EngineStatus> {
  const unreadable: Fault[] = []
  const record = (object: string, error: unknown): undefined => {
    if (!(error instanceof Problem)) throw error
    unreadable.push({ object, reason: 'Unreadable', message: error.what })
  }
  const { roots, status } = await read({
    ...kube,
    get: (ref) => kube.get(ref).catch((error: unknown) => record(`${ref.kind} ${ref.name}`, error)),
    list: (apiVersion, kind, options) =>
      kube.list(apiVersion, kind, options).catch((error: unknown) => {
        const isDetail = !Object.hasOwn(engine.units.kinds, kind)
        if (isProblem(error, 'kube.no-kind') || (isDetail && isProblem(error, 'kube.forbidden'))) return []
        return record(kind, error) ?? []
      }),
  })
  if (status?.state === 'failed') return status
  const unknown = (fault: Fault): EngineStatus => ({ ...status, ...statusFromFault('unknown', fault), quotable: false })
  const [first] = unreadable.toSorted((a, b) => (a.object < b.object ? -1 : 1))
  if (first !== undefined) return unknown(first)
  if (roots.length === 0) return { state: 'unknown' }
  const missing = engine.watched(spec).find(({ kind }) => !roots.some((root) => root.kind === kind))
  if (missing === undefined || status?.state === 'progressing') return status ?? { state: 'unknown' }
  return { ...unknown({ object: objectKey(missing), reason: 'NotFound' }), quotable: true }
}

/** An engine applies a SopsSecret like any other object, whether or not the operator can turn it into Secrets. */
async function sopsSecretStatus(kube: KubeApi): Promise<EngineStatus | undefined> {
  try {
    const symptoms = await undeliveredSopsSecrets(kube)
    const failed = symptoms.find(({ reason }) => reason !== 'NotDecrypted')
    const symptom = failed ?? symptoms[0]
    return symptom && statusFromFault(failed === undefined ? 'progressing' : 'failed', symptom)
  } catch (error) {
    if (!(error instanceof Problem)) throw error
    return { state: 'unknown', message: shortMessage(`cannot read the SopsSecrets: ${error.what}`) }
  }
}
