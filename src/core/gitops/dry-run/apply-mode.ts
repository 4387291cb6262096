// How each engine applies an object. A dry run that applies it in another way reports failures that would not happen.
import { type Fields, getOwn, isRecord, textAt, textsAt, valueAt } from '../../base/records.ts'
import type { ChangedObject } from '../../model/previews/dry-run.ts'
import type { EngineName } from '../../spec/cluster-spec.ts'

export interface ApplyMode {
  readonly manager: string
  /**
   * True for server-side apply. With client-side apply, a field that was removed from Git is removed from the object,
   * even if another field manager has set it too.
   */
  readonly serverSide: boolean
  /** It deletes and creates an object whose update is invalid. */
  readonly recreates: boolean
}

/**
 * Helm applies server-side only the releases that Helm 4 installed, which Git does not show; a patch is the more
 * lenient of the two. Its `force` replaces an object with a PUT, which cannot change an immutable field either.
 */
const helmMode = (manager: string): ApplyMode => ({ manager, serverSide: false, recreates: false })

const MODES: Readonly<Record<EngineName, (object: ChangedObject) => ApplyMode>> = {
  /** @see fluxcd/pkg, ssa/manager_apply.go */
  flux({ head, applier: { helm, unit } }) {
    if (helm) return helmMode('helm-controller')
    const recreates = valueAt(unit, 'spec', 'force') === true || fluxSetting(head, 'force') === 'enabled'
    return { manager: 'kustomize-controller', serverSide: true, recreates }
  },
  /** @see argoproj/gitops-engine, pkg/sync/sync_context.go (applyObject) */
  argocd({ head, applier: { helm, unit } }) {
    if (helm) return helmMode('helm')
    const own = textAt(head, 'metadata', 'annotations', 'argocd.argoproj.io/sync-options').split(',')
    const options = new Set([...textsAt(unit, 'spec', 'syncPolicy', 'syncOptions'), ...own].map((one) => one.trim()))
    const serverSide =
      options.has('ServerSideApply=true') && !options.has('ServerSideApply=false') && !options.has('Replace=true')
    // kubectl's server-side apply never deletes an object.
    return { manager: 'argocd-controller', serverSide, recreates: options.has('Force=true') && !serverSide }
  },
  // Every bundle is a Helm release, and Helm names the manager after the binary.
  fleet: () => helmMode('fleetagent'),
}

export function applyMode(object: ChangedObject): ApplyMode {
  const mode = MODES[object.applier.engine](object)
  // A merge patch replaces whole lists, and would drop the volume mounts that admission added to a Pod.
  return object.head['kind'] === 'Pod' ? { ...mode, serverSide: true } : mode
}

/** A per-object setting of kustomize-controller, which reads both annotations and labels, and ignores case. */
export function fluxSetting(object: Fields, name: string): string {
  const at = (field: string): string => textAt(object, 'metadata', field, `kustomize.toolkit.fluxcd.io/${name}`)
  return (at('annotations') || at('labels')).toLowerCase()
}

/** Stands for the patch of a client-side apply, which would need the live object: a JSON merge patch from Git alone. */
export function clientSidePatch(base: Fields, head: Fields): Fields {
  const patch = mergePatch(base, head)
  const spec = patch['spec']
  // A Deployment's strategy is patched with `retainKeys`, which also drops the defaults of a rolling update.
  if (head['kind'] !== 'Deployment' || !isRecord(spec) || textAt(spec, 'strategy', 'type') !== 'Recreate') return patch
  const rollingUpdate = valueAt(head, 'spec', 'strategy', 'rollingUpdate') ?? null
  return { ...patch, spec: { ...spec, strategy: { type: 'Recreate', rollingUpdate } } }
}

/** @see RFC 7386 */
function mergePatch(base: Fields, head: Fields): Fields {
  const keys = new Set([...Object.keys(base), ...Object.keys(head)])
  return Object.fromEntries(
    [...keys].flatMap((key): [string, unknown][] => {
      const [before, after] = [getOwn(base, key) ?? null, getOwn(head, key) ?? null]
      if (JSON.stringify(before) === JSON.stringify(after)) return []
      return [[key, isRecord(before) && isRecord(after) ? mergePatch(before, after) : after]]
    }),
  )
}
