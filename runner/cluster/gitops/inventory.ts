import type { KubeObject } from '../../../src/core/model/component.ts'
import { Problem } from '../../../src/core/model/problem.ts'
import type { ActionContext } from '../../executor/action.ts'
import { FIELD_MANAGER, type KubeApi, type ObjectRef } from '../../clients/kube-api.ts'
import { readRecord, writeRecord } from './record.ts'

/** What others keep in them would go with them. */
const KEPT_KINDS: ReadonlySet<string> = new Set(['Namespace', 'CustomResourceDefinition', 'PersistentVolumeClaim'])
/** Kinds that only parts of a component have, which may be off now. */
const KINDS_OF_PARTS = ['networking.k8s.io/v1 IngressClass', 'gateway.networking.k8s.io/v1 GatewayClass']

/** A component by its name, with the namespace of objects that name none. */
interface Named {
  readonly name: string
  readonly namespace?: string
}

/**
 * Notes on the cluster what a component is about to have, beside what it has had: an apply that is cut off leaves nothing
 * that nobody knows of.
 */
export async function recordInventory(component: Named, objects: readonly KubeObject[], kube: KubeApi): Promise<void> {
  const noted = (await readRecord(kube)).get(keyOf(component))
  const before = noted === undefined ? await unnoted(component, objects, kube) : linesOf(noted)
  const lines = new Set([...before, ...objects.map((object) => lineOf(object, component.namespace))])
  await writeRecord(kube, { [keyOf(component)]: [...lines].join('\n') })
}

/**
 * Deletes what earlier applies of a component made and `objects` no longer has, the newest first. Left as they are:
 * kinds that hold what others made, and whatever somebody else applies by now, such as the GitOps engine.
 */
export async function pruneInventory(
  component: Named,
  objects: readonly KubeObject[],
  kube: KubeApi,
  context: ActionContext,
): Promise<void> {
  const record = await readRecord(kube)
  const key = keyOf(component)
  const wanted = objects.map((object) => lineOf(object, component.namespace))
  const ofOthers = [...record].flatMap(([other, text]) =>
    other.startsWith(PREFIX) && other !== key ? linesOf(text) : [],
  )
  const needed = [...wanted, ...ofOthers].map(refOf)
  const removed: string[] = []
  const left: string[] = []
  for (const line of linesOf(record.get(key) ?? '').toReversed()) {
    if (wanted.includes(line)) continue
    context.signal.throwIfAborted()
    const ref = refOf(line)
    const live = await kube.get(ref)
    if (live === undefined || needed.some((other) => isSame(live, other))) continue
    const stays = KEPT_KINDS.has(ref.kind) || !isOnlyOurs(live)
    if (!stays) await kube.delete(ref)
    const names = stays ? left : removed
    names.push(`${ref.kind} ${ref.name}`)
  }
  if (removed.length + left.length > 0)
    context.progress(
      [
        ...(left.length === 0 ? [] : [`no longer needed, but left as it is: ${left.join(', ')}`]),
        ...(removed.length === 0 ? [] : [`removed: ${removed.join(', ')}`]),
      ].join('; '),
    )
  await writeRecord(kube, { [key]: wanted.length === 0 ? null : wanted.join('\n') })
}

/** What versions that noted nothing have applied, as far as the labels of its chart tell. */
async function unnoted({ name, namespace }: Named, objects: readonly KubeObject[], kube: KubeApi) {
  const kinds = new Set([...objects.map(({ apiVersion, kind }) => `${apiVersion} ${kind}`), ...KINDS_OF_PARTS])
  const found: string[] = []
  for (const [apiVersion = '', kind = ''] of [...kinds].map((text) => text.split(' '))) {
    const labelled = await kube
      .list(apiVersion, kind, { labelSelector: `app.kubernetes.io/part-of=${name}` })
      .catch((error: unknown) => {
        if (error instanceof Problem && error.code === 'kube.no-kind') return []
        throw error
      })
    found.push(...labelled.filter(isOnlyOurs).map((object) => lineOf(object, namespace)))
  }
  return found
}

/** Applied by us and by nobody else; Helm, which applies in another way, leaves its annotation. */
function isOnlyOurs({ metadata }: KubeObject): boolean {
  const { managedFields = [] } = metadata as {
    readonly managedFields?: readonly {
      readonly manager?: string
      readonly operation?: string
      readonly subresource?: string
    }[]
  }
  const appliers = managedFields.filter(
    ({ operation, subresource }) => operation === 'Apply' && subresource === undefined,
  )
  return (
    appliers.length > 0 &&
    appliers.every(({ manager }) => manager === FIELD_MANAGER) &&
    metadata.annotations?.['meta.helm.sh/release-name'] === undefined
  )
}

/** An object is the same in every version of its group; one of the whole cluster has no namespace, whatever a chart says. */
function isSame({ apiVersion, kind, metadata }: KubeObject, ref: ObjectRef): boolean {
  return (
    groupOf(apiVersion) === groupOf(ref.apiVersion) &&
    kind === ref.kind &&
    metadata.name === ref.name &&
    (metadata.namespace === undefined || metadata.namespace === ref.namespace)
  )
}

const groupOf = (apiVersion: string): string => (apiVersion.includes('/') ? (apiVersion.split('/')[0] ?? '') : '')

const PREFIX = 'objects.'
const keyOf = ({ name }: Named): string => `${PREFIX}${name}`
const linesOf = (text: string): readonly string[] => text.split('\n').filter((line) => line !== '')

/** `apps/v1 Deployment kube-system hubble-ui` */
function lineOf({ apiVersion, kind, metadata }: KubeObject, namespace = ''): string {
  return [apiVersion, kind, metadata.namespace ?? namespace, metadata.name].join(' ')
}

function refOf(line: string): ObjectRef {
  const [apiVersion = '', kind = '', namespace = '', ...name] = line.split(' ')
  return { apiVersion, kind, namespace, name: name.join(' ') }
}
