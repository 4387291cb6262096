import { getOwn } from '../../../src/core/base/records.ts'
import type { EngineName } from '../../../src/core/spec/cluster-spec.ts'

/** What uninstalling a chart does beyond deleting its workloads. `npm run check-charts` compares this with the real charts. */
interface UninstallEffects {
  /** The kinds whose CRDs are templates, which Helm deletes together with all their objects. */
  readonly kinds?: string
  /** What its delete hooks do. */
  readonly hooks?: string
}

/** By component, for those that the engine uninstalls. */
export const UNINSTALL_EFFECTS: Readonly<Record<string, UninstallEffects>> = {
  metallb: { kinds: 'address pool, advertisement and BGP peer' },
  'tailscale-operator': { kinds: 'Connector, ProxyGroup and other Tailscale resource' },
  'gpu-operator': { hooks: 'delete any GPUCluster, and the node labels of Node Feature Discovery' },
}

/** One sentence without final punctuation. */
export function describeUninstall(component: string, engine: EngineName | 'none'): string {
  const { kinds, hooks } = getOwn(UNINSTALL_EFFECTS, component) ?? {}
  return [
    `The component \`${component}\` is uninstalled on merge`,
    // Argo CD spares CRDs when it deletes an Application (`shouldBeDeleted` in controller/appcontroller.go).
    ...(kinds === undefined || engine === 'argocd' ? [] : [`That deletes its CRDs and every ${kinds}, also your own`]),
    ...(hooks === undefined ? [] : [`Its hooks ${hooks}`]),
  ].join('. ')
}
