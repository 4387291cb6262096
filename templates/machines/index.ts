import type { Blueprint, EarlierRecipe, NodeFile } from '../../src/core/model/blueprint.ts'
import { KUBE_VIP_MANIFEST } from '../../src/core/distributions/kubeadm/kube-vip.ts'
import { manifest } from '../../src/core/manifest.ts'
import { Problem } from '../../src/core/model/problem.ts'
import type { ClusterSpec, K3s, Kubeadm, Machine } from '../../src/core/spec/cluster-spec.ts'
import type { HostRecipe } from '../../src/core/model/steps/host.ts'
import { ALL_HOST_FIXES, earlierRecipes, type HostFixes } from './host-fixes.ts'
import { k3sMembership, k3sRecipe } from './k3s/recipe.ts'
import { kubeVipPod } from './common/kube-vip.ts'
import { initDocuments, joinDocuments } from './kubeadm/config.ts'
import { hostRecipe } from './kubeadm/recipe.ts'

type Machines = Pick<Blueprint, 'recipes' | 'earlierRecipes' | 'kubeadm' | 'k3s'>

/**
 * What the machines of a spec need: a recipe for each, and what kubeadm or K3s is given there.
 * @throws Problem `spec.not-yet-supported` for another distribution than these two.
 */
export function machinesOf(spec: ClusterSpec): Machines {
  const { kubernetes } = spec
  switch (kubernetes.distribution) {
    case 'kubeadm':
      return kubeadmMachines(spec, kubernetes)
    case 'k3s':
      return k3sMachines(spec, kubernetes)
    case 'kubespray':
      throw new Problem({
        code: 'spec.not-yet-supported',
        what: 'kubernetes.distribution "kubespray" cannot be planned yet',
        remedy: 'Use "kubeadm" or "k3s".',
        retry: 'never',
      })
    default:
      return kubernetes satisfies never
  }
}

function kubeadmMachines(spec: ClusterSpec, kubernetes: Kubeadm): Machines {
  const first = spec.machines.find(({ role }) => role === 'control-plane')
  return {
    ...recipesOf(spec, (machine, fixes) => hostRecipe(spec, kubernetes, machine, fixes)),
    kubeadm: byName(spec, (machine) => ({
      config: machine === first ? initDocuments(spec, kubernetes, machine) : joinDocuments(spec, kubernetes, machine),
      ...(machine === first ? { join: joinDocuments(spec, kubernetes, machine) } : {}),
      files: staticPods(spec, machine),
    })),
  }
}

function k3sMachines(spec: ClusterSpec, kubernetes: K3s): Machines {
  return {
    ...recipesOf(spec, (machine, fixes) => k3sRecipe(spec, kubernetes, machine, fixes)),
    kubeadm: {},
    k3s: k3sMembership(spec, kubernetes),
  }
}

function recipesOf(
  spec: ClusterSpec,
  build: (machine: Machine, fixes: HostFixes) => HostRecipe,
): Pick<Blueprint, 'recipes' | 'earlierRecipes'> {
  const machines = new Map(spec.machines.map((machine) => [machine.name, machine]))
  const cache = new Map<string, readonly EarlierRecipe[]>()
  return {
    recipes: byName(spec, (machine) => build(machine, ALL_HOST_FIXES)),
    earlierRecipes(name) {
      const machine = machines.get(name)
      if (machine === undefined) return []
      const recipes = cache.get(name) ?? earlierRecipes((fixes) => build(machine, fixes))
      cache.set(name, recipes)
      return recipes
    },
  }
}

function staticPods({ endpoint }: ClusterSpec, machine: Machine): readonly NodeFile[] {
  if (machine.role !== 'control-plane' || endpoint.keptBy !== 'kube-vip') return []
  return [{ path: KUBE_VIP_MANIFEST, mode: '0600', content: manifest([kubeVipPod(endpoint)]) }]
}

function byName<T>({ machines }: ClusterSpec, of: (machine: Machine) => T): Readonly<Record<string, T>> {
  return Object.fromEntries(machines.map((machine) => [machine.name, of(machine)]))
}
